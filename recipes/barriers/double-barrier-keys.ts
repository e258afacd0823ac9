/** The keys of a double barrier. */

import {
  compare,
  type GetOpResult,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
} from '../../client/index.js'
import { checkName } from '../core/checks/names.js'

/** A double barrier at one revision. */
export interface DoubleBarrierState {
  readonly revision: number
  /** Create revision of the last admitted participant's key; 0 if there is no round key. */
  readonly round: number
  /** Mod revision of the round key; 0 if there is none. */
  readonly roundRevision: number
  /** The oldest participants, up to the required count, oldest first. */
  readonly oldest: readonly KeyValue[]
}

/** Value of a participant's key. */
export interface ParticipantRecord {
  readonly owner: string
  /** Required number of participants. Undefined if the value is not valid. */
  readonly count: number | undefined
}

/**
 * Keys of a double barrier: `<name>/waiters/<lease id>` for each participant, and `<name>/round`.
 *
 * The value of the round key is the create revision of the last admitted participant's key, in
 * decimal digits. All participants whose keys were created up to that revision are inside. If no
 * such key is left, the round key has no effect.
 */
export class DoubleBarrierKeys {
  readonly name: string
  readonly count: number
  readonly waiters: { readonly prefix: string }
  readonly roundKey: string

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(name: string, count: number) {
    checkName(name)
    this.name = name
    this.count = count
    this.waiters = { prefix: `${name}/waiters/` }
    this.roundKey = `${name}/round`
  }

  /** Returns the operations whose results {@link parseState} decodes. */
  createReadOps(): Op[] {
    const oldest = { sort: 'createRevision', order: 'ascending', limit: this.count } as const
    return [op.get(this.roundKey), op.get(this.waiters, oldest)]
  }

  /** Decodes the results of {@link createReadOps}. */
  parseState(results: readonly OpResult[], revision: number): DoubleBarrierState {
    const [round, oldest] = results as readonly GetOpResult[]
    const kv = round?.kvs[0]
    return {
      revision,
      round: kv === undefined ? 0 : Number(kv.text()),
      roundRevision: kv?.modRevision ?? 0,
      oldest: oldest?.kvs ?? [],
    }
  }

  /** Whether an earlier round still has participants inside. */
  hasEarlierRound({ round, oldest }: DoubleBarrierState, token: number): boolean {
    return oldest[0] !== undefined && oldest[0].createRevision <= round && round < token
  }

  /** Deletes the round key, unless there are participants. Ignores errors: it has no effect then. */
  async deleteUnusedRoundKey(client: Keyspace): Promise<void> {
    await client
      .txn()
      .if(compare(this.waiters).missing())
      .then(op.delete(this.roundKey))
      .commit()
      .catch(() => {})
  }

  encodeParticipant(owner: string): string {
    return JSON.stringify({ owner, count: this.count })
  }
}

/** Decodes the value of a participant's key. */
export function decodeParticipant(kv: KeyValue): ParticipantRecord {
  try {
    const { owner, count } = Object(kv.json()) as { owner?: unknown; count?: unknown }
    return {
      owner: typeof owner === 'string' ? owner : '',
      count: typeof count === 'number' ? count : undefined,
    }
  } catch {
    return { owner: '', count: undefined }
  }
}
