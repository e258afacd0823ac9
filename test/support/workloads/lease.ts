/**
 * Short leases that are granted, attached to keys, kept alive in different ways, and then revoked
 * or left to expire. Other processes read, renew and use them, even after they have ended.
 */

import { randomId } from '../../../client/internal.js'
import { put } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import { LeaseRecorder } from './lease-recorder.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

/** Maximum number of concurrent leases per process. */
const LEASES_MAX = 3
const KEYS_MAX = 3

class Leases implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  readonly #recorder: LeaseRecorder
  #activeCount = 0

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
    this.#recorder = new LeaseRecorder(worker)
  }

  async step(): Promise<void> {
    if (this.#activeCount >= LEASES_MAX || this.#random.chance(0.3)) return this.#useForeignLease()
    this.#activeCount++
    this.#worker.trackUntilStop(this.#runLease().finally(() => this.#activeCount--))
  }

  /** Uses a lease that any of the processes has granted. It may already have ended. */
  async #useForeignLease(): Promise<void> {
    const id = this.#worker.known.someLease(this.#random)
    if (id === 0n) return
    const act = this.#random.weighted({ check: 5, renew: 2, put: 3, grant: 1, revoke: 1 })
    if (act === 'check') await this.#recorder.timeToLive(id, this.#random.chance(0.5))
    else if (act === 'renew') await this.#recorder.keepAliveOnce(id)
    else if (act === 'put') await this.#put(id)
    else if (act === 'revoke') await this.#recorder.revoke(id)
    else await this.#recorder.grant(id, this.#ttlSeconds())
  }

  async #runLease(): Promise<void> {
    const id = randomId(this.#random)
    const ttlSeconds = this.#ttlSeconds()
    const granted = await this.#recorder.grant(id, ttlSeconds)
    if (granted.kind !== 'ok' && granted.kind !== 'unknown') return
    const keys = this.#random.between(0, KEYS_MAX)
    for (let i = 0; i < keys; i++) await this.#put(id)
    const renewal = this.#random.weighted({ client: 4, single: 3, not: 2 })
    const lifeMs = ttlSeconds * 1_000 * this.#random.between(1, 4)
    if (renewal === 'client') await this.#keepAlive(id, lifeMs)
    else if (renewal === 'single') await this.#renewNowAndThen(id, lifeMs, ttlSeconds)
    if (this.#random.chance(0.3)) await this.#end(id)
    else await this.#waitForExpiry(id, ttlSeconds)
  }

  /** Renews a lease with the client's automatic keep-alive. */
  async #keepAlive(id: bigint, forMs: number): Promise<void> {
    if (this.#worker.stopping.aborted) return
    const over = new AbortController()
    const onStop = () => over.abort()
    this.#worker.stopping.addEventListener('abort', onStop, { once: true })
    const keepAlive = this.#recorder.keepAlive(id, onStop)
    await this.#worker.sleep(forMs, over.signal)
    keepAlive.close()
    this.#worker.stopping.removeEventListener('abort', onStop)
  }

  /** Renews a lease with single requests, some of them too late. */
  async #renewNowAndThen(id: bigint, forMs: number, ttlSeconds: number): Promise<void> {
    const { recorder, stopping } = this.#worker
    const endMs = recorder.nowMs + forMs
    while (recorder.nowMs < endMs && !stopping.aborted) {
      await this.#worker.sleep(ttlSeconds * 1_000 * (0.2 + 0.9 * this.#random.next()))
      const { kind } = await this.#recorder.keepAliveOnce(id)
      if (kind === 'gone') return
    }
  }

  async #end(id: bigint): Promise<void> {
    const { kind } = await this.#recorder.revoke(id)
    if (kind === 'ok' && this.#random.chance(0.5)) await this.#recorder.keepAliveOnce(id)
  }

  /** Reads the TTL without renewing the lease until it has expired, or for about twice its TTL. */
  async #waitForExpiry(id: bigint, ttlSeconds: number): Promise<void> {
    for (let checks = 0; checks < 8 && !this.#worker.stopping.aborted; checks++) {
      await this.#worker.sleep(ttlSeconds * 250 * (0.5 + this.#random.next()))
      const { kind } = await this.#recorder.timeToLive(id, this.#random.chance(0.5))
      if (kind === 'gone') return
    }
  }

  async #put(lease: bigint): Promise<void> {
    const { process, plan } = this.#worker
    const key = `x/${process}/${this.#random.between(0, plan.keys)}`
    await this.#worker.perform({
      kind: 'put',
      request: put(key, this.#worker.createUniqueValue(), { lease }),
    })
  }

  #ttlSeconds(): number {
    const { leaseTtlSecondsMin, leaseTtlSecondsMax } = this.#worker.plan
    return this.#random.between(leaseTtlSecondsMin, leaseTtlSecondsMax)
  }
}

/** Leases. */
export const lease: WorkloadRow = {
  usualWeight: 8,
  make: (worker, random) => new Leases(worker, random),
}
