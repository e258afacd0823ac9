/** `conclave locks`, `conclave locks release` and `conclave leaders`. */

import { formatDate } from '../../../client/host/text/format-date.js'
import {
  type Contender,
  countOf,
  formatFailure,
  formatSince,
  formatWhen,
  hasCode,
  type InspectorPage,
  type LockSummary,
} from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { formatLeaseId } from '../../core/output/output.js'
import type { Columns, Inspection, View } from './inspection.js'
import { indentStack, shorten } from './text.js'

/** Lists the locks, shows one, or releases one. */
export async function locks(inspection: Inspection): Promise<void> {
  const { args, inspector, flags } = inspection
  if (args[0] === 'release') return release(inspection)
  if (flags.yes || flags.token) throw badArguments("--token and --yes are for 'locks release'")
  const name = inspection.findName()
  return inspection.show(async (page) =>
    name === undefined
      ? listLocks(inspection, await inspector.locks(page))
      : describe(inspection, await inspector.lock(name, { revision: page.revision })),
  )
}

/** Lists all leaders or those of a service, or shows one with the other candidates. */
export async function leaders(inspection: Inspection): Promise<void> {
  const { inspector } = inspection
  const name = inspection.findName()
  return inspection.show(async (page) => {
    if (name === undefined) return listLeaders(inspection, await inspector.leaders(page))
    try {
      return describe(inspection, await inspector.leader(name, { revision: page.revision }))
    } catch (error) {
      if (!hasCode(error, 'not-found')) throw error
      const all = await inspector.leaders(page)
      const items = all.items.filter((one) => one.name.startsWith(`${name}/`))
      if (items.length === 0) throw error
      return listLeaders(inspection, { ...all, items })
    }
  })
}

function listLocks(inspection: Inspection, page: InspectorPage<LockSummary>): View {
  const columns = { ...toColumns('HOLDER') }
  if (page.items.some(({ kind }) => kind === 'hold'))
    columns['ENDS'] = ({ holders: [first] }, nowMs) => first && formatEnd(first, nowMs)
  return inspection.toView(page, 'locks are held', columns)
}

function formatEnd({ endsMs }: Contender, nowMs: number): string | undefined {
  return endsMs === undefined ? undefined : formatWhen(endsMs, nowMs)
}

function listLeaders(inspection: Inspection, page: InspectorPage<LockSummary>): View {
  const view = inspection.toView(page, 'leaders', toColumns('LEADER'))
  return { ...view, lines: [...view.lines, ...page.items.flatMap(describeFailure)] }
}

/** Formats the last failure of a callback, with its stack. */
export function describeFailure({
  name,
  failing,
}: Pick<LockSummary, 'name' | 'failing'>): string[] {
  if (failing === undefined) return []
  const { count, instance, atMs, failure } = failing
  return [
    '',
    `'${name}' has failed ${countOf(count, 'time')}, last on ${instance} at ${formatDate(atMs)}:`,
    `  ${formatFailure(failure)}`,
    ...indentStack(failure.stack),
  ]
}

async function release(inspection: Inspection): Promise<void> {
  const { args, inspector, flags } = inspection
  if (args.length !== 2) throw badArguments("'locks release' needs the name of one lock")
  if (flags.at !== undefined || flags.rev || flags.watch)
    throw badArguments("'locks release' takes none of --at, --rev and --watch")
  const { name, path, holders: all } = await inspector.lock(args[1]!)
  const holders = all.filter(({ fencingToken }) => fencingToken === (flags.token || fencingToken))
  const unchanged = (reason: string) =>
    new CliError(ExitCode.ERROR, `the lock '${name}' was not released: ${reason}`)
  if (holders.length === 0) throw unchanged('it has no such holder')
  await inspection.confirm(
    `Take the lock '${name}' from ${holders.map(describeHolder).join(', ')}? The holder may still be working.`,
  )
  const released: Contender[] = []
  // The token keeps a holder that took over during the question from losing the lock.
  for (const { fencingToken } of holders)
    released.push(...(await inspector.releaseLock(`./${path}`, { fencingToken })))
  if (released.length === 0) throw unchanged('its holder has changed in the meantime')
  const lines = released.map((one) => `Released '${name}' from ${describeHolder(one)}.`)
  inspection.report({ name, released }, ...lines)
}

function toColumns(title: string): Columns<LockSummary> {
  return {
    NAME: ({ name }) => name,
    KIND: ({ kind }) => kind,
    [title]: ({ holders: [first, ...others] }) =>
      first && `${nameOwner(first)}${others.length > 0 ? ` and ${others.length} more` : ''}`,
    SINCE: ({ holders: [first] }, nowMs) => first && formatSince(first, nowMs),
    TOKEN: ({ holders: [first] }) => first?.fencingToken,
    WAITING: ({ waiting }) => waiting,
  }
}

function describe(inspection: Inspection, lock: LockSummary): View {
  const { name, kind, holders, waiters, waiting } = lock
  const table = inspection.tabulate([...holders, ...waiters], {
    STATE: ({ state, access, permits }) => [state, access ?? permits].join(' ').trim(),
    OWNER: ({ owner }) => shorten(owner),
    SINCE: formatSince,
    TOKEN: ({ fencingToken }) => fencingToken,
    LEASE: ({ leaseId }) => (leaseId === 0n ? 'none' : formatLeaseId(leaseId)),
    ...(kind === 'hold' && { ENDS: formatEnd }),
  })
  const more = waiting > waiters.length ? [`and ${waiting - waiters.length} more waiting`] : []
  return { data: lock, lines: [`${name} (${kind})`, ...table, ...more, ...describeFailure(lock)] }
}

/** etcd's own clients leave the value empty. */
function nameOwner({ owner, leaseId }: Contender): string {
  return shorten(owner) || `lease ${formatLeaseId(leaseId)}`
}

function describeHolder(holder: Contender): string {
  return `${nameOwner(holder)} (token ${holder.fencingToken})`
}
