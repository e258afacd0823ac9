/**
 * Chooses between today's keys and the legacy keys for new items. Legacy keys are always safe,
 * because a dispatcher imports them, but that costs a move and memory for each item.
 *
 * - `either`: the server writes today's keys if there is a dispatcher. Otherwise the next consumer
 *   may be of any version, and it writes the legacy keys. A rejected guess would instead need a
 *   retry, which changes the order of concurrent calls.
 * - `current`: a smaller request, while the last response is recent and has shown a dispatcher. Also
 *   for the rest of a long backlog, unless the queue has traces of a legacy version. The client
 *   then looks for the next consumer, and hands that rest over if it is a legacy one.
 * - `legacy`: from when the client finds a legacy consumer, which makes the other two fail, until it
 *   finds a dispatcher and no such consumer.
 */

import {
  type Compare,
  compare,
  type Keyspace,
  type Lease,
  type Op,
  type OpResult,
  op,
} from '../../../client/index.js'
import { messageOf } from '../../../client/internal.js'
import { ClientMap } from '../../core/client-map.js'
import { hasCode } from '../../core/errors.js'
import type { RecipeBacklog } from '../../core/no-room.js'
import { waitForAbort } from '../../core/retry/abort.js'
import type { QueueKeys } from '../store/keys.js'
import type { ItemRecord } from '../store/records.js'
import { getCount, getFirstKeyValue, getNested } from '../store/responses.js'
import { exportItems } from './export-items.js'
import { createLegacyPutOps, LegacyKeys, suitsLegacyConsumer } from './layout.js'
import { createTraceOp, hasLegacyTraces } from './traces.js'

/** Number of legacy items from which a queue without traces of a legacy version gets no more. */
const UNTRACED_ITEMS_MAX = 1_000
/**
 * Bytes of the quota for each such item. The limit on backlogs leaves no room for imports, so these
 * must stay a small part of what consumers write.
 */
const QUOTA_BYTES_PER_ITEM = 128 * 1024
/** Time for which a client relies on what it has found, in milliseconds. */
const RECENT_MS = 100
/** Interval at which a client looks for the consumer of a long backlog, in milliseconds. */
const POLL_MS = 3_000

/** What a client has found out about a queue. */
interface Findings {
  /** `long`: no consumer, and no room for more legacy items. */
  state: 'unknown' | 'dispatched' | 'long' | 'legacy'
  /** On the monotonic clock. */
  atMs: number
  /** Lease of the legacy consumer for which items were last handed over. */
  servedLease?: bigint | undefined
  /** The last hand-over or search. All later calls await it, so none overtakes. Never rejects. */
  work?: Promise<void> | undefined
  /** Whether a timer or a request is looking for the consumer of a long backlog. */
  isPolling?: boolean
}

/** For the queues that have had a legacy consumer or a long backlog. */
const lastingFindings = new ClientMap<Findings>(10_000)
/** For the others, whose findings are soon too old, and must not pile up with their names. */
const recentFindings = new ClientMap<Findings>(100)

function getFindings(client: Keyspace, { name }: QueueKeys): Findings {
  const found = lastingFindings.get(client, name) ?? recentFindings.get(client, name)
  return found ?? { state: 'unknown', atMs: 0 }
}

/** The choice of keys for one transaction. */
export class ProducerRoute {
  /** For the transaction. */
  readonly conditions: Compare[]
  /** Whether its success needs {@link createProbe} too, and not only its failure. */
  readonly needsProbe: boolean
  readonly #client: Keyspace
  readonly #keys: QueueKeys
  #found: Findings
  readonly #kind: 'either' | 'current' | 'legacy'

  constructor(client: Keyspace, keys: QueueKeys) {
    this.#client = client
    this.#keys = keys
    this.#found = getFindings(client, keys)
    const { state, atMs } = this.#found
    const isRecent = client.clock.now() - atMs < RECENT_MS
    if (state === 'legacy') this.#kind = 'legacy'
    else
      this.#kind = state === 'long' || (state === 'dispatched' && isRecent) ? 'current' : 'either'
    this.conditions = state === 'legacy' ? [] : [compare(new LegacyKeys(keys).consumers).missing()]
    // A busy producer renews its findings before they are too old.
    this.needsProbe = this.#kind !== 'current' || client.clock.now() - atMs >= RECENT_MS / 2
  }

  /** The prefix by which servers measure the queue. */
  get backlog(): RecipeBacklog | string {
    return this.#kind === 'legacy' ? this.#keys.all('value').prefix : this.#keys.backlog
  }

  /** Returns what to wait for before choosing again; undefined if this route can be used. */
  waitForWork(signal: AbortSignal | undefined): Promise<unknown> | undefined {
    const { work } = this.#found
    return work && Promise.race([work, ...(signal ? [waitForAbort(signal)] : [])])
  }

  /** Returns the operations that add an item. @param current those for today's keys. */
  createAddOps(id: string, record: ItemRecord, current: Op[]): Op[] {
    if (this.#kind === 'current' || !suitsLegacyConsumer(record)) return current
    const legacy = createLegacyPutOps(this.#keys, id, record)
    if (this.#kind === 'legacy') return legacy
    const hasDispatcher = compare(this.#keys.one('control/dispatcher')).exists()
    return [op.txn({ compare: [hasDispatcher], success: current, failure: legacy })]
  }

  /** Returns the operation whose response {@link update} reads. @param lease for markers. */
  createProbe(lease?: Lease): Op {
    const keys = this.#keys
    const { consumers, items } = new LegacyKeys(keys)
    return op.txn({
      success: [
        op.get(consumers, { limit: 1 }),
        op.get(keys.one('control/dispatcher'), { countOnly: true }),
        this.#kind === 'legacy' && lease
          ? createTraceOp(keys, lease)
          : op.get(items, { countOnly: true }),
      ],
    })
  }

  /** Reads the response to a probe. Returns whether the conditions have failed. */
  update(probe: OpResult | undefined): boolean {
    // Another response may have arrived since this route was chosen.
    this.#found = getFindings(this.#client, this.#keys)
    const found = this.#found
    const [consumers, dispatchers, items] = getNested(probe)
    const consumer = getFirstKeyValue(consumers)
    found.atMs = this.#client.clock.now()
    if (getCount(dispatchers) > 0) {
      found.state = consumer ? 'legacy' : 'dispatched'
      found.servedLease = undefined
    } else if (consumer) {
      found.state = 'legacy'
      if (consumer.lease !== found.servedLease)
        this.#startWork(() => handOverItems(this.#client, this.#keys))
      found.servedLease = consumer.lease
    } else if (found.state !== 'legacy') this.#updateLength(getCount(items))
    const findings = found.state === 'dispatched' ? recentFindings : lastingFindings
    if (found.state !== 'unknown') findings.set(this.#client, this.#keys.name, found)
    return consumer !== undefined && this.#kind !== 'legacy'
  }

  #updateLength(count: number): void {
    const found = this.#found
    const wasLong = found.state === 'long'
    const { quotaBytes = Number.POSITIVE_INFINITY } = this.#client
    const countMax = Math.min(UNTRACED_ITEMS_MAX, quotaBytes / QUOTA_BYTES_PER_ITEM)
    found.state = count < countMax ? 'unknown' : 'long'
    this.#pollWhileLong()
    if (wasLong || found.state !== 'long') return
    this.#startWork(async () => {
      const hasTraces = await hasLegacyTraces(this.#client, this.#keys).catch(() => undefined)
      // After a failure, the next response starts another search.
      if (found.state === 'long' && hasTraces !== false)
        found.state = hasTraces ? 'legacy' : 'unknown'
    })
  }

  /** A watch would keep the process of a finished script alive, which this timer does not. */
  #pollWhileLong(): void {
    const [client, found] = [this.#client, this.#found]
    if (found.state !== 'long' || found.isPolling || client.closed) return
    found.isPolling = true
    const poll = async () => {
      const result = await client.txn().then(this.createProbe()).commit()
      found.isPolling = false
      this.update(result.responses[0])
    }
    const onError = (error: unknown) => {
      found.isPolling = false
      if (!hasCode(error, 'permission-denied')) this.#pollWhileLong()
    }
    client.clock.after(POLL_MS, () => poll().catch(onError)).release?.()
  }

  #startWork(run: () => Promise<void>): void {
    this.#found.work = (this.#found.work ?? Promise.resolve()).then(run)
  }
}

/** Moves all suitable items to legacy consumers, unless one of today's runs. Never rejects. */
export async function handOverItems(client: Keyspace, keys: QueueKeys): Promise<void> {
  try {
    await exportItems(client, keys, suitsLegacyConsumer, {})
  } catch (error) {
    if (hasCode(error, 'failed-precondition')) return
    client.log?.warn(
      `The queue '${keys.name}' has items that its consumers of an older version cannot see. Run \`conclave queue rollback\`, or upgrade them. Moving the items failed: ${messageOf(error)}`,
    )
  }
}
