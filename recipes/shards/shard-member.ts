/**
 * Takes and gives up shards on one session. This file has the protocol.
 *
 * The copy of the set is the only source of terms: one starts when the copy shows a key on this
 * session's lease. Each write follows from the copy and the terms, so a lost response needs no repair.
 *
 * Invariants:
 *
 * 1. A shard has one key for its owner, which is created only if it is missing. Its create revision is
 *    the token, so tokens rise.
 * 2. The key is deleted only after its callback has ended, or with its lease, before which the signal
 *    aborts. A deletion names the token, so a late one never affects a later term.
 * 3. A key that a late claim creates is a term like any other, or is deleted unused.
 * 4. A healthy shard is given up only by a member that exceeds its quota (quotas.ts).
 */

import { compare, type Op, op, type Timer } from '../../client/index.js'
import { sleep, type WaitingKey } from '../../client/internal.js'
import { commit } from '../core/commits/commit.js'
import type { Session } from '../core/session/session.js'
import { FreeShards } from './free-shards.js'
import { chooseFree, computeQuotas, listSurpluses } from './quotas.js'
import { OwnedShard, type TermDependencies } from './shard-term.js'
import type { ShardView } from './shard-view.js'

/** Upper bound on the shards in one transaction, for which etcd allows 128 operations and 1.5 MiB. */
const BATCH_SIZE = 100
/** How long a surplus must last before shards move, in milliseconds. A burst of changes causes one move. */
const SETTLE_MS = 100
/**
 * Shards are given up in waves, since each waits without an owner for all that move with it. A larger
 * move has more waves and larger ones, which all start within 2 s.
 */
const WAVES = { intervalMs: 50, countMax: 40 }

/** This instance in a set, for as long as one session lasts. */
export class ShardMember {
  readonly session: Session
  /** By shard, from when the copy shows the key until it shows its deletion. */
  readonly owned = new Map<string, OwnedShard>()
  readonly #deps: TermDependencies
  readonly #view: ShardView
  readonly #formerLease: bigint | undefined
  readonly #free: FreeShards
  readonly #ended = new Set<OwnedShard>()
  #changed = Promise.withResolvers<void>()
  #waveTimer: Timer | undefined
  #waitingKey: WaitingKey | undefined
  #isLeaving = false

  /** @param formerLease of this instance's last session. Its place goes to this one, so no share changes. */
  constructor(deps: TermDependencies, view: ShardView, session: Session, formerLease?: bigint) {
    this.session = session
    this.#deps = deps
    this.#view = view
    this.#formerLease = formerLease
    this.#free = new FreeShards(deps.scope, view.free)
    this.#markWaiting()
    session.onLost((error) => {
      this.#waitingKey?.end()
      this.#waveTimer?.cancel()
      this.#free.close()
      for (const owned of this.owned.values()) owned.lose(error.reason, error)
      this.#changed.resolve()
    })
  }

  /**
   * Writes until the session is lost, or the member has left and has no keys. Call it again after a failure.
   *
   * @param onProgress called after each write.
   * @throws {ConclaveError} if the cluster refuses a request.
   */
  async run(onProgress: () => void): Promise<void> {
    const { session } = this
    const { client, signal } = session
    await this.#view.cache.ready({ signal })
    while (session.alive) {
      this.#changed = Promise.withResolvers()
      const writes = this.#listWrites()
      if (writes.length === 0 && this.#isLeaving && this.owned.size === 0) return
      if (writes.length === 0) await this.#changed.promise
      else {
        // After an outage, the writes are chosen again.
        const send = () =>
          client
            .txn()
            .then(...this.#listWrites())
            .commit({ signal })
        const { revision } = await commit(session, send, { session })
        await this.#view.cache.waitFor(revision, { signal })
        onProgress()
      }
    }
  }

  /** Starts and stops terms. Call it with the changed shards, once the copy has a whole revision. */
  update(shards: ReadonlySet<string>): void {
    if (!this.session.alive) return
    for (const shard of shards) this.#updateShard(shard)
    this.#free.update(shards)
    if (this.#waveTimer === undefined && !this.#isLeaving) this.#planMove()
    this.#changed.resolve()
  }

  /** Gives up all shards, and takes no more. Resolves when all signals have aborted, within `spreadMs` milliseconds. */
  async leave(spreadMs: number): Promise<void> {
    const size = toWaveSize(this.owned.size, Math.floor(spreadMs / WAVES.intervalMs) + 1)
    this.#isLeaving = true
    this.#waveTimer?.cancel()
    this.#free.close()
    this.#changed.resolve()
    while (this.#giveUp(size)) await sleep(this.session.client.clock, WAVES.intervalMs)
  }

  /** In a long block of the event loop, the renewal thread deletes the member, so free shards go to others. */
  #markWaiting(): void {
    this.#waitingKey?.end()
    this.#waitingKey = this.session.waitingKeys?.add(this.#toMemberKey(this.session.id))
    if (this.#waitingKey) this.#waitingKey.onWithdrawn = () => this.#markWaiting()
  }

  #toMemberKey(lease: bigint): string {
    return this.#view.keys.toKey('members', lease.toString(16))
  }

  #updateShard(shard: string): void {
    const owner = this.#view.owners.get(shard)
    const known = this.owned.get(shard)
    if (known !== undefined && known.fencingToken !== owner?.fencingToken) {
      this.owned.delete(shard)
      this.#ended.delete(known)
      known.lose('deleted')
    }
    if (owner?.lease !== this.session.id) return
    const isUnwanted = this.#isLeaving && !this.owned.has(shard)
    const owned = this.owned.getOrInsertComputed(shard, () =>
      this.#start(shard, owner.fencingToken),
    )
    if (isUnwanted) owned.stop('closing')
    else if (!this.#view.shards.has(shard)) owned.stop('removed')
  }

  #start(shard: string, token: number): OwnedShard {
    const key = this.#view.keys.toKey('owners', shard)
    const owned = new OwnedShard(this.#deps, this.session, shard, key, token)
    void owned.run().then(() => {
      if (this.owned.get(shard) === owned) this.#ended.add(owned)
      this.#changed.resolve()
    })
    return owned
  }

  /** The members with a surplus take turns. */
  #planMove(): void {
    const surpluses = listSurpluses(this.#view)
    const turn = surpluses.findIndex(([lease]) => lease === this.session.id)
    if (turn < 0) return
    const sum = (end?: number) => surpluses.slice(0, end).reduce((all, [, one]) => all + one, 0)
    const size = toWaveSize(sum())
    const delayMs = SETTLE_MS + (WAVES.intervalMs * sum(turn)) / size
    this.#giveUpLater(size, delayMs)
  }

  #giveUpLater(size: number, delayMs: number): void {
    this.#waveTimer = this.session.client.clock.after(delayMs, () => {
      this.#waveTimer = undefined
      const leftCount = this.#giveUp(size)
      if (leftCount > 0) this.#giveUpLater(Math.max(size, toWaveSize(leftCount)), WAVES.intervalMs)
    })
  }

  /** Stops one wave: shards that do no work, and then the newest. Returns the surplus that is left. */
  #giveUp(size: number): number {
    const works = ({ state }: OwnedShard) => Number(state === 'running')
    const kept = [...this.owned.values()].filter(({ isLeaving }) => !isLeaving)
    kept.sort((a, b) => works(a) - works(b) || b.fencingToken - a.fencingToken)
    const quota = this.#isLeaving ? 0 : computeQuotas(this.#view).get(this.session.id)
    const surplus = kept.slice(0, Math.max(0, kept.length - (quota ?? kept.length)))
    for (const owned of surplus.slice(0, size)) owned.stop(this.#isLeaving ? 'closing' : 'moving')
    return Math.max(0, surplus.length - size)
  }

  /** Deletions go first and alone, since a full store accepts only those. */
  #listWrites(): Op[] {
    const [{ keys, members }, { id: lease, owner }] = [this.#view, this.session]
    const deletions: Op[] = this.#ended
      .values()
      .take(BATCH_SIZE)
      .map((owned) => op.txn({ compare: owned.guard(), success: [op.delete(owned.key)] }))
      .toArray()
    if (this.#isLeaving && members.has(lease)) deletions.push(op.delete(this.#toMemberKey(lease)))
    if (this.#isLeaving || deletions.length > 0) return deletions
    if (!members.has(lease)) {
      const former =
        this.#formerLease === undefined ? [] : [op.delete(this.#toMemberKey(this.#formerLease))]
      return [...former, op.put(this.#toMemberKey(lease), owner, { lease })]
    }
    return chooseFree(this.#view, lease)
      .slice(0, BATCH_SIZE)
      .map((shard) => {
        const key = keys.toKey('owners', shard)
        const isFree = [compare(key).missing(), compare(keys.toKey('shards', shard)).exists()]
        return op.txn({ compare: isFree, success: [op.put(key, owner, { lease })] })
      })
  }
}

function toWaveSize(count: number, wavesMax = WAVES.countMax): number {
  return Math.ceil(count / Math.min(2 * Math.sqrt(count), wavesMax, WAVES.countMax)) || 1
}
