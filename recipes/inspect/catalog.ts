/** Lists the recipes of one kind, a Coordinator's first, and resolves their short names. */

import { ConclaveError } from '../../client/index.js'
import { invalidArgument } from '../../client/internal.js'
import { type CoordinatorKeys, ONCE_SUFFIX, RW_SUFFIX } from '../coordinator/keys.js'
import { decodeName, listSegments } from '../core/name.js'
import { type Reader, toBatches } from './reader.js'
import { type Recognize, recognizeChild, searchPaths } from './search.js'
import { SEMAPHORE_SUFFIX, toSemaphoreName, toSemaphorePath } from './semaphores.js'

/** Which part of a list to read. */
export interface Slice {
  readonly limit: number
  readonly after: string | undefined
  /** Text that a row must contain, in any case. */
  readonly filter?: string | undefined
}

/** Whether one of the texts passes the filter. */
export function passesFilter(
  { filter }: Pick<Slice, 'filter'>,
  ...texts: (string | undefined)[]
): boolean {
  return (
    !filter ||
    texts.some(
      (text) => typeof text === 'string' && text.toLowerCase().includes(filter.toLowerCase()),
    )
  )
}

/** A part of a list, and where the next part starts. */
export interface Listed<T> {
  readonly items: readonly T[]
  readonly next: string | undefined
}

/** How to find the recipes of one kind. */
export interface CatalogSpec {
  /** For messages, such as `queue`. */
  readonly noun: string
  readonly folder: keyof CoordinatorKeys
  /** Set if a Coordinator's paths are `<service>/<name>`. Default: they have one segment. */
  readonly recognizeScoped?: Recognize
  /** Lists the paths `<folder>/<service>` for a short name. Default: those that have keys. */
  readonly listScopes?: () => Promise<string[]>
  /** Yields the paths in `folder`. Default: those that have keys there. */
  readonly searchOwn?: (after: string | undefined) => AsyncIterable<string>
  /** Yields the paths of those that are not in `folder`. */
  readonly searchOthers: (after: string | undefined) => AsyncIterable<string>
  readonly exists: (path: string) => Promise<boolean>
}

/** Upper bound on the paths that one page compares with a filter, or outside `folder` with a short name. */
const CANDIDATES_MAX = 10_000
/** Upper bound on the rows with values that are compared with a filter for one page. */
const FILTERED_ROWS_MAX = 1_000
/** Upper bound on the paths whose existence is tested at the same time. */
const TESTS_AT_ONCE = 500

/** What may follow a name in the last segment of a path. */
const SUFFIXES = ['', ONCE_SUFFIX, RW_SUFFIX]

/** Returns `[<scope>/]<segment>[<suffix>]` with the name as the user wrote it. */
export function spellPath(path: string): string {
  return path.replace(/(?<=^|\/)[^/@]+?(?=(,?@\w+)?$)/, decodeName)
}

/** The recipes of one kind. */
export class Catalog {
  readonly #reader: Reader
  readonly #spec: CatalogSpec
  readonly #root: string

  constructor(reader: Reader, spec: CatalogSpec) {
    this.#reader = reader
    this.#spec = spec
    this.#root = `${reader.coordinatorKeys[spec.folder]}/`
  }

  /** Returns the name under which a path is shown. */
  toName(path: string): string {
    const name = this.isCoordinated(path)
      ? path.slice(this.#root.length)
      : toSemaphoreName(this.#reader.coordinatorKeys, path)
    return name === undefined ? path : this.#isEscaped ? spellPath(name) : name
  }

  isCoordinated(path: string): boolean {
    return path.startsWith(this.#root)
  }

  /** Yields all paths after the given one. */
  async *paths(after?: string): AsyncGenerator<string> {
    const isPast = after !== undefined && !this.isCoordinated(after)
    if (!isPast) yield* this.#searchOwn(after)
    yield* this.#spec.searchOthers(isPast ? after : undefined)
  }

  /** Returns a page of paths. With a filter, it ends early after many that do not pass. */
  async list(slice: Slice): Promise<Listed<string>> {
    const paths: string[] = []
    let compared = 0
    for await (const path of this.paths(slice.after)) {
      if (passesFilter(slice, this.toName(path)) && paths.push(path) > slice.limit) break
      if (++compared === CANDIDATES_MAX) return { items: paths, next: path }
    }
    return toListed(paths, slice.limit, String)
  }

  /** Returns the paths that a short name is compared with. */
  async listCandidates(): Promise<string[]> {
    return [...(await take(this.#searchOwn(undefined))), ...(await this.#listOthers())]
  }

  /**
   * Returns the path for a name as it is shown, a path, `./<path>`, or the last segments of a name.
   * The spelling of the keys counts only if no recipe has that text as its name.
   *
   * @throws {ConclaveError} `not-found`; `invalid-argument`: the name is ambiguous.
   */
  async resolve(name: string): Promise<string> {
    const found = await this.#find(name)
    const spell = (path: string) =>
      path === name ? `./${path}` : this.toName(path) === name ? path : this.toName(path)
    return pickOne(this.#reader, this.#spec.noun, name, found, spell)
  }

  /** Returns the paths that are shown as this whole name, whether or not they exist. */
  listPaths(name: string): string[] {
    const at = this.#spec.recognizeScoped ? name.indexOf('/') + 1 : 0
    return this.#encode(name.slice(at)).map((end) => this.#toPath(name.slice(0, at) + end))
  }

  #searchOwn(after: string | undefined): AsyncIterable<string> {
    const recognize = this.#spec.recognizeScoped ?? recognizeChild(this.#root)
    return this.#spec.searchOwn?.(after) ?? searchPaths(this.#reader, this.#root, recognize, after)
  }

  async #listOthers(): Promise<string[]> {
    const paths = await take(this.#spec.searchOthers(undefined), CANDIDATES_MAX)
    if (paths.length === CANDIDATES_MAX) this.#reader.isPartial = true
    return paths
  }

  #toPath(escaped: string): string {
    return toSemaphorePath(this.#reader.coordinatorKeys, escaped) ?? this.#root + escaped
  }

  /** Services and cron groups have the same name in their keys. */
  get #isEscaped(): boolean {
    return this.#spec.folder !== 'services' && this.#spec.folder !== 'cron'
  }

  async #find(name: string): Promise<string[]> {
    if (name.startsWith('./')) return this.#keepExisting([name.slice(2)])
    const root = this.#root
    const whole = await this.#keepFirst([...this.listPaths(name), name], [this.#toPath(name)])
    if (whole.length > 0) return whole
    const {
      recognizeScoped,
      listScopes = () => take(searchPaths(this.#reader, root, recognizeChild(root))),
    } = this.#spec
    const scopes = recognizeScoped ? await listScopes() : []
    const inScopes = (end: string) =>
      scopes.flatMap((one) => SUFFIXES.map((suffix) => `${one}/${end}${suffix}`))
    const others = await this.#listOthers()
    const ending = others.filter((path) => {
      const shown = this.toName(path)
      const bare = shown === path ? [] : [`/${shown.slice(0, -SEMAPHORE_SUFFIX.length)}`]
      return [path, shown, ...bare].some((one) => one.endsWith(`/${name}`))
    })
    return this.#keepFirst([...this.#encode(name).flatMap(inScopes), ...ending], inScopes(name))
  }

  /** Returns the last segments that are shown as this text. */
  #encode(text: string): string[] {
    if (!this.#isEscaped) return [text]
    return [...SUFFIXES, SEMAPHORE_SUFFIX]
      .filter((suffix) => text.endsWith(suffix))
      .flatMap((suffix) =>
        listSegments(text.slice(0, text.length - suffix.length)).map((one) => one + suffix),
      )
  }

  async #keepFirst(paths: readonly string[], fallbacks: readonly string[]): Promise<string[]> {
    const found = await this.#keepExisting(paths)
    if (found.length > 0) return found
    return this.#keepExisting(fallbacks.filter((path) => !paths.includes(path)))
  }

  async #keepExisting(paths: readonly string[]): Promise<string[]> {
    const valid = [...new Set(paths)].filter((path) => path !== '' && !path.endsWith('/'))
    const results: boolean[] = []
    for (const batch of toBatches(valid, TESTS_AT_ONCE))
      results.push(...(await Promise.all(batch.map(this.#spec.exists))))
    return valid.filter((_, i) => results[i])
  }
}

/**
 * Returns the only match for a name.
 *
 * @param spell returns a name that means only this match.
 * @throws {ConclaveError} `not-found`; `invalid-argument`: there are several.
 */
export function pickOne<T>(
  reader: Reader,
  noun: string,
  name: string,
  matches: readonly T[],
  spell: (match: T) => string,
): T {
  if (matches.length === 1) return matches[0]!
  if (matches.length > 1) {
    const names = matches.slice(0, 10).map((match) => `'${spell(match)}'`)
    throw invalidArgument(`The ${noun} '${name}' is ambiguous. Use one of ${names.join(', ')}.`)
  }
  const when = reader.pastRevision === undefined ? '' : ` at revision ${reader.pastRevision}`
  const where = reader.isPartial ? ' among the keys that could be read' : ''
  throw new ConclaveError(
    'not-found',
    `Found no ${noun} '${name}'${when}${where}. Check the name, and the prefix '${reader.prefix}'.`,
  )
}

/** Cuts a list that was read with one item more than `limit`. */
export function toListed<T>(
  all: readonly T[],
  limit: number,
  toCursor: (last: T) => string,
): Listed<T> {
  const items = all.slice(0, limit)
  return { items, next: all.length > limit ? toCursor(items.at(-1)!) : undefined }
}

/** Returns how many rows to read for {@link toFiltered}. */
export function countRowsToRead({ limit, filter }: Slice): number {
  return (filter ? Math.max(limit, FILTERED_ROWS_MAX) : limit) + 1
}

/** Makes a page of the rows that pass the filter. The next page starts behind those compared. */
export function toFiltered<T>(
  all: readonly T[],
  slice: Slice,
  toCursor: (last: T) => string,
  toText: (row: T) => string,
): Listed<T> {
  const read = toListed(all, countRowsToRead(slice) - 1, toCursor)
  const passed = read.items.filter((row) => passesFilter(slice, toText(row)))
  const { items, next = read.next } = toListed(passed, slice.limit, toCursor)
  return { items, next }
}

/** Returns the first items. @param count default: all. */
export async function take<T>(all: AsyncIterable<T>, count?: number): Promise<T[]> {
  const taken: T[] = []
  for await (const one of all) if (taken.push(one) === count) break
  return taken
}
