/** Reads the holders and waiters of locks and elections, and deletes a holder's key. */

import { ConclaveError, compare, op } from '../../client/index.js'
import { withToJson } from '../../client/internal.js'
import { ONCE_SUFFIX } from '../coordinator/keys.js'
import { hasCode } from '../core/errors.js'
import { toMarkerRange } from '../core/session/own-key.js'
import { isHold } from '../locks/hold-keys.js'
import { SemaphoreKeys } from '../locks/semaphore-keys.js'
import { Catalog, type Listed, type Slice, take } from './catalog.js'
import { findShape, markContenders, readLimit, type Untimed } from './contenders.js'
import { findGrants } from './grants.js'
import {
  findContenderPath,
  findScopedPath,
  type LeasedKey,
  recognizeContender,
  searchLocks,
} from './lock-search.js'
import { type Found, OLDEST, type Read, type Reader } from './reader.js'
import { searchSemaphores } from './semaphores.js'
import type { Contender, LockSummary } from './summaries.js'

interface LockState {
  readonly path: string
  readonly kind: LockSummary['kind']
  readonly contenders: readonly Untimed[]
  /** Number of all contenders. */
  readonly count: number
}

const LISTED_CONTENDERS_MAX = 100
const SEMAPHORES_MAX = 100
const CONTENDERS_MAX = 1_000
/** Upper bounds on the holders of a lock whose grants are searched for. One that waited costs up to 60 reads. */
const TIMED_HOLDERS_MAX = { list: 10, single: 100 }

/** The locks, or the elections. */
export class LockReader {
  readonly #reader: Reader
  readonly #kind: 'lock' | 'leader'
  readonly #catalog: Catalog

  constructor(reader: Reader, kind: 'lock' | 'leader') {
    this.#reader = reader
    this.#kind = kind
    this.#catalog = new Catalog(reader, {
      noun: kind === 'lock' ? 'held lock' : 'leader',
      folder: `${kind}s`,
      recognizeScoped: recognizeContender(findScopedPath),
      searchOthers: (after) => this.#searchOthers(after),
      exists: async (path) => {
        const { kvs } = await reader.listKeys({ prefix: `${path}/` }, { limit: 16 })
        const leases = await reader.readLeases(kvs)
        return kvs.some(({ keyString }, i) =>
          this.#isContender(path, { keyString, lease: leases[i]! }),
        )
      },
    })
  }

  async list(slice: Slice): Promise<Listed<LockSummary>> {
    const { items: paths, next } = await this.#catalog.list(slice)
    const states = (await this.#readStates(paths, LISTED_CONTENDERS_MAX)).filter(
      ({ kind, count }) => count > 0 && (this.#kind === 'lock' || kind.endsWith('leader')),
    )
    return { items: await this.#summarize(states, TIMED_HOLDERS_MAX.list), next }
  }

  async get(name: string): Promise<LockSummary> {
    const states = await this.#readStates([await this.#catalog.resolve(name)], CONTENDERS_MAX)
    return (await this.#summarize(states, TIMED_HOLDERS_MAX.single))[0]!
  }

  /** Deletes a holder's key, unless it has been replaced. Returns whether it did. */
  async release({ key, leaseId, fencingToken }: Contender): Promise<boolean> {
    if (findContenderPath({ keyString: key, lease: leaseId }) === undefined)
      throw new ConclaveError(
        'failed-precondition',
        `The key '${key}' blocks the lock, but no lock has written it. Check its value, and delete it yourself.`,
      )
    const { client, request } = this.#reader
    const isSame = compare(key).createRevision('=', fencingToken)
    const deletions = [op.delete(key), op.delete(toMarkerRange(key))]
    return (
      await client
        .txn()
        .if(isSame)
        .then(...deletions)
        .commit(request)
    ).succeeded
  }

  /** Lists the holders of the Coordinators' first semaphores in a scope. */
  async listPermitHolders(scope: string): Promise<{ name: string; owner: string }[]> {
    const reader = this.#reader
    const root = `${reader.coordinatorKeys.semaphores}/${scope}/`
    const paths = await take(searchSemaphores(reader, root), SEMAPHORES_MAX)
    if (paths.length === SEMAPHORES_MAX) reader.isPartial = true
    return (await this.#readStates(paths, LISTED_CONTENDERS_MAX)).flatMap(({ path, contenders }) =>
      contenders
        .filter(({ state }) => state === 'holding')
        .map(({ owner }) => ({ name: this.#catalog.toName(path), owner })),
    )
  }

  /** Yields the Coordinators' semaphores, and then what was made without a Coordinator. */
  async *#searchOthers(after: string | undefined): AsyncGenerator<string> {
    const reader = this.#reader
    const root = `${reader.coordinatorKeys.semaphores}/`
    const isPast = after !== undefined && !after.startsWith(root)
    if (this.#kind === 'lock' && !isPast) yield* searchSemaphores(reader, root, after)
    yield* searchLocks(reader, isPast ? after : undefined)
  }

  /** Whether a key contends for this lock itself, and not for one with a longer name. */
  #isContender(path: string, kv: LeasedKey): boolean {
    const found = findScopedPath(kv)
    if (found === path) return true
    if (found === undefined || this.#catalog.isCoordinated(path)) return false
    return /^\/(read|write|permits)$/.test(found.slice(path.length))
  }

  async #readStates(paths: readonly string[], limit: number): Promise<LockState[]> {
    const reads = paths.map((path): Read => [{ prefix: `${path}/` }, { ...OLDEST, limit }])
    const found = await this.#reader.readMany(reads)
    return Promise.all(paths.map((path, i) => this.#toState(path, found[i]!)))
  }

  async #toState(path: string, found: Found): Promise<LockState> {
    const reader = this.#reader
    // A semaphore keeps its limit after its last holder has left.
    const isSemaphore = path.startsWith(`${reader.coordinatorKeys.semaphores}/`)
    const shape = isSemaphore ? 'semaphore' : findShape(path, found.kvs)
    const limit = shape === 'semaphore' ? await readLimit(reader, path) : undefined
    const { kvs, count } =
      shape === 'semaphore'
        ? await reader.read(new SemaphoreKeys(reader.client, path).range, {
            ...OLDEST,
            limit: (limit?.value ?? 1) + LISTED_CONTENDERS_MAX,
          })
        : found
    const contenders = markContenders(reader, { path, shape, limit }, kvs)
    if (shape !== 'exclusive') return { path, kind: shape, contenders, count }
    if (isHold(kvs[0]))
      return {
        path,
        kind: 'hold',
        contenders: contenders.with(0, await this.#addEnd(contenders[0]!)),
        count,
      }
    // etcd's own locks have no value, and its elections have one.
    const other = contenders[0]?.owner ? 'lock-or-leader' : 'lock'
    const own = path.endsWith(ONCE_SUFFIX) ? 'once' : this.#kind
    return { path, kind: this.#catalog.isCoordinated(path) ? own : other, contenders, count }
  }

  async #addEnd(hold: Untimed): Promise<Untimed> {
    const { client, request, pastRevision } = this.#reader
    if (pastRevision !== undefined) return hold
    const { ttlSeconds } = await client.lease.timeToLive(hold.leaseId, request).catch((error) => {
      if (hasCode(error, 'lease-not-found')) return { ttlSeconds: 0 }
      throw error
    })
    return { ...hold, endsMs: client.clock.wall() + 1_000 * ttlSeconds }
  }

  /** @param timedMax upper bound on the holders of each lock whose grants are searched for. */
  async #summarize(states: readonly LockState[], timedMax: number): Promise<LockSummary[]> {
    const reader = this.#reader
    const tokens = states.flatMap(({ contenders }) => contenders.map((one) => one.fencingToken))
    const times = await reader.readTimes(tokens)
    const searches = states.map(async ({ path, kind, contenders }) => {
      const shape = kind === 'rwlock' || kind === 'semaphore' ? kind : 'exclusive'
      const holders = contenders
        .filter(({ state, fencingToken }) => state === 'holding' && times.get(fencingToken))
        .slice(0, timedMax)
      const revisions = await findGrants(reader, { path, shape }, holders)
      return holders.flatMap((one, i) => (revisions[i] ? [[one, revisions[i]] as const] : []))
    })
    const grants = new Map((await Promise.all(searches)).flat())
    const handOvers = await reader.readTimes([...grants.values()].filter((one) => !times.has(one)))
    const addTimes = (one: Untimed): Contender => {
      const [requestedMs, grant = 0] = [times.get(one.fencingToken), grants.get(one)]
      const grantedMs = grant === 0 ? undefined : (times.get(grant) ?? handOvers.get(grant))
      const isGrantUnknown = one.state === 'holding' && requestedMs !== undefined && !grantedMs
      const sinceMs = grantedMs ?? requestedMs
      return withToJson({ ...one, requestedMs, sinceMs, ...(isGrantUnknown && { isGrantUnknown }) })
    }
    return states.map(({ path, kind, contenders, count }) => {
      const timed = contenders.map(addTimes)
      const holders = timed.filter(({ state }) => state === 'holding')
      const waiters = timed.filter(({ state }) => state === 'waiting')
      const name = this.#catalog.toName(path)
      return { name, path, kind, holders, waiters, waiting: count - holders.length }
    })
  }
}
