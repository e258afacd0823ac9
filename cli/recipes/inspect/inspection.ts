/** What the commands for recipes share: the inspector, output formats, `--watch` and questions. */

import { setTimeout } from 'node:timers/promises'
import { escapeText } from '../../../client/host/text/escape-text.js'
import { formatDate } from '../../../client/host/text/format-date.js'
import { ConclaveError } from '../../../client/index.js'
import {
  DEFAULT_PREFIX,
  type InspectListOptions,
  Inspector,
  type InspectorPage,
} from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import {
  badArguments,
  CliError,
  ExitCode,
  toCliError,
  unsupportedFormat,
} from '../../core/cli-error.js'
import { parseTime, resolveAtFlag } from '../../core/flags/at-flag.js'
import { askToConfirm } from '../../core/input/confirmation.js'
import { createInterruptSignal } from '../../core/interruption.js'
import { formatTable } from '../../core/output/table.js'
import { formatColumns } from './text.js'

/** The flags of all these commands. Each command has only some of them. */
export interface InspectFlags {
  readonly prefix?: string
  readonly at?: string
  readonly rev?: number
  readonly watch?: boolean
  readonly limit?: number
  readonly after?: string
  readonly yes?: boolean
  readonly token?: number
  readonly groups?: boolean
  readonly group?: boolean
  readonly logs?: boolean
  readonly data?: string
  readonly note?: string
  readonly from?: string
  readonly to?: string
  readonly before?: string
  readonly all?: boolean
  readonly dead?: boolean
  readonly ended?: boolean
  readonly filter?: string
  readonly byError?: boolean
  readonly withGroups?: boolean
  readonly byKeys?: boolean
}

/** Runs one of the commands. */
export type InspectAction = (inspection: Inspection) => Promise<void>

/** The cells of a table, by heading. An empty cell is shown as `-`. Ages count from `nowMs`. */
export type Columns<T> = Readonly<
  Record<string, (item: T, nowMs: number) => string | number | undefined>
>

/** An answer, for scripts and for people. */
export interface View {
  readonly data: unknown
  readonly lines: readonly string[]
  /** For standard error. */
  readonly notes?: readonly string[]
}

/** What a command says about a page with `isPartial`. */
export const PARTIAL_NOTE = 'Some keys were not read: the user may not, or there are too many.'

const WATCH_INTERVAL_MS = 1_000
const CLEAR_SCREEN = '\x1b[H\x1b[2J'
/** Errors that `--watch` shows and outlasts. */
const PASSING_CODES: readonly string[] = [
  'not-found',
  'unavailable',
  'deadline-exceeded',
  'no-leader',
]
/** What to do about errors whose text is etcd's. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/user name is empty$/, 'The cluster needs a login: pass --user'],
  [/permission denied$/, "A change needs read and write permission on the recipe's keys"],
  [/is a future revision$/, "'conclave endpoint status -w json' shows the newest revision"],
  [/revision has been compacted$/, 'Ask for a later time or revision'],
]

/** Runs an action. Its errors may quote names from the store, so they are escaped too. */
export async function runInspection(
  action: InspectAction,
  context: CliContext,
  args: readonly string[],
  flags: InspectFlags,
): Promise<undefined> {
  const { writeOut } = context.options
  if (!['simple', 'table', 'json'].includes(writeOut)) throw unsupportedFormat(writeOut)
  try {
    await action(new Inspection(context, args, flags))
  } catch (error) {
    const { exitCode, message } = toCliError(error)
    const remedy = REMEDIES.find(([pattern]) => pattern.test(message))?.[1]
    throw new CliError(exitCode, escapeText(remedy ? `${message}. ${remedy}` : message))
  }
}

/** One run of a command. */
export class Inspection {
  readonly inspector: Inspector
  /** The time that is shown, if it is a known time in the past. */
  #pastMs: number | undefined

  constructor(
    readonly context: CliContext,
    readonly args: readonly string[],
    readonly flags: InspectFlags,
  ) {
    const prefix = flags.prefix ?? DEFAULT_PREFIX
    this.inspector = new Inspector(context.client, { prefix })
  }

  /** Returns the only argument, if there is one. @throws {CliError} if there are more. */
  findName(): string | undefined {
    if (this.args.length <= 1) return this.args[0]
    throw badArguments(`expected one name, not ${this.args.length} arguments`)
  }

  /** Returns the only argument. @throws {CliError} */
  getName(noun: string): string {
    const name = this.findName()
    if (name === undefined) throw badArguments(`the name of a ${noun} is missing`)
    return name
  }

  /** Formats a table. */
  tabulate<T>(items: readonly T[], columns: Columns<T>): string[] {
    const head = Object.keys(columns)
    const nowMs = this.#pastMs ?? Date.now()
    const rows = items.map((item) =>
      Object.values(columns).map((cell) => escapeText(String(cell(item, nowMs) ?? '')) || '-'),
    )
    const { options, style } = this.context
    return options.writeOut === 'table'
      ? formatTable(head, rows, style)
      : formatColumns([head, ...rows])
  }

  /** Formats one object, with a line for each field that is defined. */
  describe<T>(item: T, fields: Columns<T>): string[] {
    const rows = Object.entries(fields).flatMap(([label, cell]) => {
      const value = cell(item, this.#pastMs ?? Date.now())
      return value === undefined ? [] : [[`${label}:`, String(value)]]
    })
    return formatColumns(rows)
  }

  /** Creates the view of a page. @param nouns what it lists, such as `locks`. */
  toView<T>(page: InspectorPage<T>, nouns: string, columns: Columns<T>): View {
    const { items, next, isPartial } = page
    const notes = [
      ...(isPartial ? [PARTIAL_NOTE] : []),
      ...(next === undefined ? [] : [`For the next page, add: --after ${next}`]),
    ]
    const where = isPartial ? ' among the keys that could be read' : ''
    const which = this.flags.filter ? ' for this filter' : ''
    const none = `No ${nouns}${which}${next === undefined ? where : ' on this page'}.`
    return { data: page, lines: items.length > 0 ? this.tabulate(items, columns) : [none], notes }
  }

  /** Prints an answer, as of `--at` or `--rev`; with `--watch`, again after each change. */
  async show(load: (page: InspectListOptions) => Promise<View>): Promise<void> {
    const { at, rev, watch, limit, after, filter } = this.flags
    if ([at !== undefined, rev, watch].filter(Boolean).length > 1)
      throw badArguments('use only one of --at, --rev and --watch')
    const { client } = this.context
    if (at !== undefined) this.#pastMs = parseTime(at, client.clock.wall())
    else if (rev) [this.#pastMs] = await client.maintenance.revisionTimes([rev])
    const revision = at === undefined ? rev || undefined : await resolveAtFlag(client, at)
    const page = { revision, limit, after, filter }
    if (watch) return this.#watch(() => load(page))
    const view = await load(page)
    const past =
      this.#pastMs === undefined
        ? []
        : [`As of ${formatDate(this.#pastMs)}, revision ${revision}. Ages count from then.`]
    this.#print({ ...view, notes: [...past, ...(view.notes ?? [])] })
  }

  /** Prints the result of a change. */
  report(data: unknown, ...lines: string[]): void {
    this.#print({ data, lines })
  }

  /** Asks on standard error, unless `--yes` is set. @throws {CliError} unless the answer is yes. */
  async confirm(question: string): Promise<void> {
    if (this.flags.yes) return
    const { stdin, stderr } = this.context.terminal
    if (!(await askToConfirm(escapeText(question), stdin, stderr)))
      throw new CliError(ExitCode.ERROR, 'nothing was changed: answer y, or pass --yes')
  }

  #print({ data, lines, notes = [] }: View): void {
    const isJson = this.context.options.writeOut === 'json'
    // JSON leaves some control characters as they are, and reads their escapes back.
    const text = isJson ? [JSON.stringify(data, (_, value) => value ?? null)] : lines
    this.context.print(text.map(escapeText))
    if (!isJson) this.context.printError(notes.map(escapeText))
  }

  /** Asks again every second. A watch of the keys would miss what changes with time alone. */
  async #watch(load: () => Promise<View>): Promise<void> {
    const { options, terminal } = this.context
    const isJson = options.writeOut === 'json'
    const isScreen = !isJson && 'isTTY' in terminal.stdout && terminal.stdout.isTTY === true
    const signal = createInterruptSignal()
    signal.addEventListener('abort', () => this.context.close())
    let shown: string | undefined
    while (!signal.aborted) {
      const view = await load().catch((error: unknown) => {
        const isPassing = error instanceof ConclaveError && PASSING_CODES.includes(error.code)
        if (!isPassing && !signal.aborted) throw error
        return isPassing ? toCliError(error).message : ''
      })
      if (signal.aborted) return
      const state = typeof view === 'string' ? view : JSON.stringify(withoutRevision(view.data))
      if (isScreen || state !== shown) {
        if (isScreen) terminal.stdout.write(CLEAR_SCREEN)
        else if (!isJson && shown !== undefined) this.context.print([''])
        if (typeof view === 'string') this.context.printError([escapeText(view)])
        else this.#print(view)
      }
      shown = state
      await setTimeout(WATCH_INTERVAL_MS, undefined, { signal }).catch(() => {})
    }
  }
}

/** The revision of a page changes with every write to the store. */
function withoutRevision(data: unknown): unknown {
  return { ...(data as object), revision: undefined }
}
