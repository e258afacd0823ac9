/**
 * Tests random watches against the guarantees of the watch API.
 *
 * Each run mixes writes, compactions, slow clients and store replacements. The limits are so small
 * that the runs reach each of them. A sequential model applies the same writes. At the end, every
 * watcher must have received all its events.
 */

import { describe, expect, test } from '@jest/globals'
import { checkWatch, watchRules } from '../../test/checkers/watch-rules.js'
import { Model } from '../../test/support/model/model.js'
import { op, txn } from '../../test/support/model/requests.js'
import { type TestClient, WatchSimulation } from '../../test/support/mvcc/watch-simulation.js'
import { SeededRandom } from '../../test/support/random.js'
import { decodeKey, toInterval } from './interval.js'

const KEYS = ['a', 'aa', 'b', 'c', 'd', '\xff']
const ENDS = ['', '', 'b', 'c', '\xff', '\0']

/** The store, the model and the clients for one seed. */
class Run {
  readonly random: SeededRandom
  readonly model = new Model()
  readonly clients: TestClient[] = []
  watch!: WatchSimulation
  /**
   * Whether the run includes compactions. Only runs without them have transactions that change a
   * key twice, because a compaction may remove the first of these changes.
   */
  readonly compacts: boolean
  detached = false

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.compacts = this.random.chance(0.6)
  }

  async execute(steps: number): Promise<void> {
    const { random } = this
    this.watch = await WatchSimulation.open({
      fragmentBytes: random.pick([100, 250, 100_000]),
      progressIntervalMs: 50,
      queueResponsesMax: random.pick([1, 2, 5, 20]),
      queueBytesMax: random.pick([1, 200, 100_000]),
      sliceEventsMax: random.pick([1, 2, 5, 100]),
      sliceDeliveriesMax: random.pick([1, 4, 1000]),
      responseBytes: random.pick([1, 100, 10_000]),
    })
    for (let i = 0; i < 3; i++) this.clients.push(this.watch.client(random.chance(0.7)))
    for (let i = 0; i < steps; i++) await this.#step()
    await this.#settle()
  }

  async #step(): Promise<void> {
    const { random, model, watch } = this
    const { store, clock } = watch.sim
    const client = random.pick(this.clients)
    const kind = random.weighted({
      write: 50,
      create: 10,
      cancel: 3,
      drain: 15,
      progress: 6,
      turn: 12,
      time: 3,
      compact: this.compacts ? 4 : 0,
      replace: 2,
    })
    if (kind === 'write') this.#write()
    else if (kind === 'create') this.#create(client)
    else if (kind === 'cancel' && client.recorder.ids.length > 0)
      client.stream.cancel(random.pick(client.recorder.ids))
    else if (kind === 'drain' && client.room <= 0) client.drain(random.between(1, 6))
    else if (kind === 'drain') client.room = random.between(1, 3)
    else if (kind === 'progress') client.stream.sendProgress()
    else if (kind === 'turn') clock.turn()
    else if (kind === 'time') await clock.run(random.between(1, 40))
    else if (kind === 'compact' && store.revision > Math.max(1, store.compactRevision)) {
      const revision = random.between(Math.max(1, store.compactRevision + 1), store.revision)
      store.compact(revision)
      expect(model.compact({ revision, physical: false }).ok).toBe(true)
    } else if (kind === 'replace') this.#replace()
  }

  #replace(): void {
    if (this.detached) this.watch.hub.attach(this.watch.sim.store)
    else this.watch.hub.detach()
    this.detached = !this.detached
  }

  /** Applies a transaction to the store if the model accepts it. */
  #write(): void {
    const { random } = this
    const ops = Array.from({ length: random.pick([1, 1, 2, 4]) }, () => {
      const value = 'v'.repeat(random.pick([1, 1, 40]))
      if (random.chance(0.7)) return op.put(random.pick(KEYS), value)
      return op.del(random.pick(KEYS), random.pick(ENDS))
    })
    // As in etcd, a deletion up to the last key may overlap a put.
    const isOpenEnded = (each: (typeof ops)[number]) => each.requestDeleteRange?.rangeEnd[0] === 0
    if (this.compacts && ops.length > 1 && ops.some(isOpenEnded)) return
    // Nested transactions may put a key and then delete it.
    const nested = !this.compacts && random.chance(0.3)
    const request = txn([], nested ? ops.map((each) => op.txn([], [each])) : ops)
    if (!this.model.txn(request).ok) return
    const transaction = this.watch.sim.store.begin()
    const puts = (each: (typeof ops)[number]) => each.requestPut !== undefined
    // Nesting does not change the order of the operations, so the store runs them one by one.
    for (const each of ops) {
      if (puts(each)) transaction.put(decodeKey(each.requestPut!.key), each.requestPut!.value, 0n)
      else {
        const { key, rangeEnd } = each.requestDeleteRange!
        transaction.deleteRange(toInterval(key, rangeEnd))
      }
    }
    transaction.end()
    expect(this.watch.sim.store.revision).toBe(this.model.revision)
  }

  #create(client: TestClient): void {
    const { random } = this
    const { revision } = this.watch.sim.store
    client.watch(random.pick([...KEYS, '']), random.pick(ENDS), {
      startRevision: random.pick([
        0,
        0,
        random.between(1, revision),
        revision + random.between(0, 4),
      ]),
      prevKv: random.chance(0.5),
      fragment: random.chance(0.5),
      filters: random.pick([[], [], [0], [1]]),
      progressNotify: random.chance(0.3),
      watchId: random.pick([0, 0, 0, random.between(1, 6)]),
    })
  }

  /** Makes all clients read until they have caught up. */
  async #settle(): Promise<void> {
    if (this.detached) this.#replace()
    for (const client of this.clients) client.room = Number.POSITIVE_INFINITY
    for (let i = 0; i < 3; i++) {
      for (const client of this.clients) client.drain()
      this.watch.settle()
    }
    await this.watch.sim.clock.run(0)
    for (const client of this.clients) client.stream.sendProgress()
  }

  /** Returns the violations as text for the failure message. */
  verdicts(): string[] {
    const { model } = this
    const events = model.events(1, model.revision, '\0', '\0')
    const truth = { events, revision: model.revision, compactRevision: model.compactRevision }
    return this.clients.flatMap((client) =>
      client.recorder.traces.flatMap((trace) => {
        if (trace.responses[0]?.canceled) return []
        const violations = checkWatch(trace, truth).map(
          ({ rule, message }) => `${rule}: ${message}`,
        )
        const late = watchRules.level(trace, truth)
        return late === undefined ? violations : [...violations, `level: ${late}`]
      }),
    )
  }
}

describe('random histories', () => {
  test('every watcher gets the events that the watch API guarantees', async () => {
    let events = 0
    let canceled = 0
    let progress = 0
    for (let seed = 1; seed <= 80; seed++) {
      const run = new Run(seed)
      await run.execute(250)
      expect({ seed, verdicts: run.verdicts() }).toEqual({ seed, verdicts: [] })
      expect(run.watch.hub.stats.slowWatchers).toBe(0)
      expect(run.watch.sim.fatal).toEqual([])
      const traces = run.clients.flatMap((client) => client.recorder.traces)
      for (const response of traces.flatMap((trace) => trace.responses)) {
        events += response.events.length
        if (response.compactRevision > 0) canceled++
        if (response.watchId === -1 && !response.created) progress++
      }
      run.watch.hub.close()
      run.watch.sim.store.close()
    }
    // Check that the runs have covered all of these cases.
    expect(events).toBeGreaterThan(10_000)
    expect(canceled).toBeGreaterThan(50)
    expect(progress).toBeGreaterThan(100)
  })
})
