/**
 * Lists the groups under `status/group/` in the order in which they got there.
 *
 * The keys are hashes, so the server sorts all of them for each page. Pages therefore grow after the
 * first. A pass ends at the revision of its first page, so it ends however fast groups arrive.
 */

import { getEnding } from '../store/keys.js'
import type { DispatcherContext } from './context.js'

/** Size of later pages as a multiple of the first. */
const PAGE_GROWTH = 10
/** Time limit of one read, which may sort a million keys. */
const READ_TIMEOUT_MS = 60_000

interface ListedGroup {
  readonly hash: string
  readonly revision: number
}

/** The groups that a dispatcher does not know from its watch. */
export class GroupList {
  /** Whether another pass must follow the current one. */
  needsPass = true
  readonly #context: DispatcherContext
  #page: ListedGroup[] = []
  /** The part of the pass that is yet to be read. */
  #unread: { minCreateRevision: number; maxCreateRevision: number } | undefined

  constructor(context: DispatcherContext) {
    this.#context = context
  }

  /** Whether the current pass has more groups. */
  get hasMore(): boolean {
    return this.#page.length > 0 || this.#unread !== undefined
  }

  /** Removes the oldest groups, and returns their hashes. */
  async take(countMax: number): Promise<string[]> {
    if (this.#page.length === 0 && (this.needsPass || this.#unread)) await this.#read()
    return this.#page.splice(0, findCut(this.#page, countMax)).map(({ hash }) => hash)
  }

  async #read(): Promise<void> {
    const [{ client, keys, sizes, signal }, unread] = [this.#context, this.#unread]
    if (unread === undefined) this.needsPass = false
    const size = sizes.groupsMax * (unread ? PAGE_GROWTH : 1)
    const { kvs, revision } = await this.#context.retry(() =>
      client.kv.getAll(keys.all('status/group'), {
        ...unread,
        sort: 'createRevision',
        order: 'ascending',
        limit: size + 1,
        signal,
        timeoutMs: READ_TIMEOUT_MS,
      }),
    )
    this.#page = kvs.map((kv) => ({ hash: getEnding(kv.keyString), revision: kv.createRevision }))
    const [next] = this.#page.splice(findCut(this.#page, size))
    const maxCreateRevision = unread?.maxCreateRevision ?? revision
    this.#unread = next && { minCreateRevision: next.revision, maxCreateRevision }
  }
}

/**
 * Returns how many of the first groups to take. Those of one revision stay together if they fit,
 * because only their items show their order.
 */
function findCut(groups: readonly ListedGroup[], countMax: number): number {
  const next = groups[countMax]
  return (next && groups.findIndex(({ revision }) => revision === next.revision)) || countMax
}
