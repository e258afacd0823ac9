/**
 * Mutexes with random faults: lost connections and responses, delayed requests, paused processes
 * and leader changes. Invariants for every seed:
 *
 * - Fencing tokens increase with every grant.
 * - Only the latest holder sees its lock as held.
 * - A resource that is protected by `guard()` never accepts a token lower than the previous one.
 * - Once the faults have stopped, every process gets the lock, and live sessions leave no keys.
 *
 * With some seeds, each process takes other locks at the same time, so that its requests are merged.
 */

import { describe, expect, test } from '@jest/globals'
import { op } from '../../client/index.js'
import { listSeeds } from '../../test/support/depth.js'
import { SeededRandom } from '../../test/support/random.js'
import {
  RecipeSimulation,
  type RequestFault,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { type Lock, Mutex, Session } from '../index.js'

const OTHER_LOCKS = 17
/**
 * How long faults are injected. A held request can block the lock for most of the minimum time, so
 * the faults go on until there were enough grants for the test to prove something.
 */
const FAULTS_MS_MIN = 60_000
const FAULTS_MS_MAX = 300_000
const GRANTS_MIN = 11
/**
 * How long the processes have to get the lock once the faults have stopped. Includes the time that
 * leases take to expire.
 */
const RECOVERY_MS = 30_000
const FAULTS: readonly RequestFault[] = ['answerLost', 'arrivesLate', 'held']

class RandomFaultTest {
  readonly #sim: RecipeSimulation
  readonly #random: SeededRandom
  readonly #workers: Worker[] = []
  readonly #sessions: Session[] = []
  /** All granted locks, oldest first. */
  readonly locks: Lock[] = []
  /** Descriptions of the invariants that were violated. */
  readonly violations: string[] = []
  readonly #otherLockCount: number
  #injecting = true
  /** Requests whose delivery is delayed, each with the function that delivers it. */
  #delayedRequests: { readonly fault: RequestFault; readonly deliver: () => Promise<void> }[] = []

  constructor(sim: RecipeSimulation, seed: number) {
    this.#sim = sim
    this.#random = new SeededRandom(seed)
    this.#otherLockCount = seed % 2 === 0 ? OTHER_LOCKS : 0
  }

  async run(): Promise<void> {
    const names = ['a', 'b', 'c', 'd']
    for (const name of names) this.#workers.push(this.#sim.worker(name))
    const working = Promise.all(this.#workers.map((worker) => this.#work(worker)))
    const startMs = this.#sim.now
    const getDurationMs = () => (this.locks.length < GRANTS_MIN ? FAULTS_MS_MAX : FAULTS_MS_MIN)
    while (this.#sim.now - startMs < getDurationMs()) await this.#injectRandomFault()
    this.#injecting = false
    this.#stopFaults()
    await this.#sim.settle(working)
  }

  /** Acquires and releases the lock repeatedly, with a new session after each loss. */
  async #work(worker: Worker): Promise<void> {
    const { client } = worker
    for (;;) {
      try {
        const session = await Session.create(client, { ttlSeconds: 6, timeoutMs: 2_000 })
        this.#sessions.push(session)
        const mutex = new Mutex(session, 'm')
        while (this.#injecting && session.alive) await this.#takeTurn(mutex, worker)
        if (session.alive) return await this.#acquireOnceMore(mutex)
        // Deletes the keys of the lost session, since they would block the other processes.
        await session.close()
      } catch {
        await this.#pause(worker, 200)
      }
    }
  }

  async #takeTurn(mutex: Mutex, worker: Worker): Promise<void> {
    const timeoutMs = 50 + this.#random.next() * 4_000
    const others = Array.from({ length: this.#otherLockCount }, (_, i) =>
      new Mutex(mutex.session, `own/${worker.name}/${i}`)
        .acquire({ waitMs: timeoutMs })
        .catch(() => undefined),
    )
    const lock =
      this.#random.next() < 0.2
        ? await mutex.tryAcquire({ timeoutMs }).catch(() => undefined)
        : await mutex.acquire({ waitMs: timeoutMs }).catch(() => undefined)
    if (lock === undefined) await this.#pause(worker, 100)
    else await this.#use(lock, worker)
    const held = [lock, ...(await Promise.all(others))]
    await Promise.all(held.map((one) => one?.release().catch(() => {})))
  }

  async #use(lock: Lock, worker: Worker): Promise<void> {
    this.#recordGrant(lock)
    await this.#pause(worker, this.#random.next() * 1_000)
    await worker.client
      .txn()
      .if(...lock.guard())
      .then(op.put('resource', String(lock.fencingToken)))
      .commit()
      .catch(() => {})
  }

  #recordGrant(lock: Lock): void {
    const before = this.locks.at(-1)
    this.locks.push(lock)
    if (before !== undefined && before.fencingToken >= lock.fencingToken)
      this.violations.push(`token ${lock.fencingToken} granted after ${before.fencingToken}`)
    const holders = this.locks.filter(({ held }) => held)
    if (holders.length > 1) this.violations.push(`${holders.length} clients hold the lock`)
  }

  /** Acquires the lock one more time, after the faults have stopped. */
  #acquireOnceMore(mutex: Mutex): Promise<void> {
    return mutex.using((lock) => this.#recordGrant(lock), { waitMs: RECOVERY_MS })
  }

  async #injectRandomFault(): Promise<void> {
    const worker = this.#workers[Math.floor(this.#random.next() * this.#workers.length)]!
    const kind = this.#random.next()
    if (kind < 0.5) {
      const fault = FAULTS[Math.floor(this.#random.next() * FAULTS.length)]!
      void worker
        .injectFault('Txn', fault)
        .then((deliver) => this.#delayedRequests.push({ fault, deliver }))
    } else if (kind < 0.65) this.#sim.cut(worker)
    else if (kind < 0.8) this.#sim.heal()
    else if (kind < 0.9) worker.clock.pause()
    else for (const { clock } of this.#workers) clock.resume()
    await this.#sim.run(this.#random.next() * 2_000)
    if (this.#random.next() < 0.4) this.#deliver(this.#delayedRequests.shift())
  }

  #stopFaults(): void {
    this.#sim.heal()
    for (const { clock } of this.#workers) clock.resume()
    for (const worker of this.#workers) worker.clearFaults()
    for (const request of this.#delayedRequests)
      if (request.fault === 'held') this.#deliver(request)
  }

  /** Returns the keys of live sessions. Those of a lost session stay until its lease expires. */
  async readLeftoverKeys(): Promise<string[]> {
    const lost = this.#sessions.filter(({ alive }) => !alive).map(({ id }) => id.toString(16))
    const keys = await this.#sim.keys()
    return keys.filter((key) => key !== 'resource' && !lost.some((id) => key.endsWith(id)))
  }

  /** Delivers the requests that are still delayed. */
  async deliverLate(): Promise<void> {
    for (const request of this.#delayedRequests) this.#deliver(request)
    await this.#sim.run(500)
  }

  #deliver(request: { readonly deliver: () => Promise<void> } | undefined): void {
    void request?.deliver().catch(() => {})
  }

  #pause(worker: Worker, ms: number): Promise<void> {
    return new Promise((resolve) => worker.clock.after(ms, resolve))
  }
}

/** Returns the token of each write to the resource, read from the history of its key. */
async function readWrittenTokens(sim: RecipeSimulation): Promise<number[]> {
  const { client } = sim.worker('reader')
  const watcher = client.watch('resource', { startRevision: 1 })
  const seen: number[] = []
  const last = await sim.settle(client.kv.get('resource'))
  if (last === null) return seen
  const reading = (async () => {
    for await (const { kv } of watcher) {
      seen.push(Number(kv.text()))
      if (kv.modRevision === last.modRevision) return
    }
  })()
  await sim.settle(reading)
  return seen
}

describe('mutexes with random faults', () => {
  test.each(listSeeds(2, 12))('seed %i', async (seed) => {
    const sim = await RecipeSimulation.start()
    try {
      const faults = new RandomFaultTest(sim, seed)
      await faults.run()
      expect(faults.violations).toEqual([])
      const tokens = await readWrittenTokens(sim)
      expect(tokens).toEqual([...tokens].sort((a, b) => a - b))
      expect(new Set(tokens).size).toBe(tokens.length)
      expect(faults.locks.length).toBeGreaterThanOrEqual(GRANTS_MIN)
      await faults.deliverLate()
      expect(await faults.readLeftoverKeys()).toEqual([])
    } finally {
      await sim.stop()
    }
  })
})
