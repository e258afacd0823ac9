/**
 * Makes producers write the legacy keys while a legacy consumer runs.
 *
 * A write to today's keys requires that there is no such consumer. Once that has failed, the client
 * writes the legacy keys, which is always safe because a dispatcher imports them. It changes back
 * when it finds a dispatcher and no legacy consumer, so a restart of those changes nothing.
 */

import {
  type Compare,
  compare,
  type Keyspace,
  type Op,
  type OpResult,
  op,
} from '../../../client/index.js'
import { messageOf } from '../../../client/internal.js'
import { ClientMap } from '../../core/client-map.js'
import { hasCode } from '../../core/errors.js'
import type { RecipeBacklog } from '../../core/no-room.js'
import type { QueueKeys } from '../store/keys.js'
import { getCount, getNested } from '../store/responses.js'
import { exportItems } from './export-items.js'
import { LegacyKeys, suitsLegacyConsumer } from './layout.js'

/** The queues with legacy consumers, and the export of what was enqueued before these started. */
const handOvers = new ClientMap<Promise<void>>(10_000)

/** The choice of keys for one transaction. */
export class ProducerRoute {
  /** Set if the legacy keys are to be written, once it has resolved. Never rejects. */
  readonly legacy: Promise<void> | undefined
  /** For the transaction. */
  readonly conditions: Compare[]
  /** For its failure, and with {@link legacy} for its success too. */
  readonly probe: Op
  readonly #client: Keyspace
  readonly #keys: QueueKeys

  constructor(client: Keyspace, keys: QueueKeys) {
    this.#client = client
    this.#keys = keys
    const { consumers } = new LegacyKeys(keys)
    this.legacy = handOvers.get(client, keys.name)
    this.conditions = this.legacy ? [] : [compare(consumers).missing()]
    const ranges = [consumers, keys.one('control/dispatcher')]
    this.probe = op.txn({ success: ranges.map((range) => op.get(range, { countOnly: true })) })
  }

  /** The prefix by which servers measure the queue. */
  get backlog(): RecipeBacklog | string {
    return this.legacy ? this.#keys.all('value').prefix : this.#keys.backlog
  }

  /** Reads the response to {@link probe}. Returns whether the conditions have failed. */
  update(probe: OpResult | undefined): boolean {
    const [client, { name }] = [this.#client, this.#keys]
    const [consumers, dispatchers] = getNested(probe).map(getCount)
    if (!consumers && dispatchers) handOvers.delete(client, name)
    if (!consumers || this.legacy) return false
    if (handOvers.get(client, name) === undefined)
      handOvers.set(
        client,
        name,
        dispatchers ? Promise.resolve() : handOverItems(client, this.#keys),
      )
    return true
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
