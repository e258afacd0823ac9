/** A client resumes its pipeline session on other members while members fail or are isolated. */

import { expect, test } from '@jest/globals'
import type { Init } from '../../client/wire/codec.js'
import type { PipelineAnswer, PipelineCall } from '../../client/wire/generated/pipeline.js'
import { Lease } from '../../client/wire/methods.js'
import { listSeeds } from '../support/depth.js'
import { SeededRandom } from '../support/random.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { get, RawPipeline } from './raw-pipeline.js'

const SESSION = 77n
const WRITES = 300

/** Creates a write whose answer contains the value of the previous write. */
function write(sequence: number): Init<PipelineCall> {
  const key = Buffer.from('counter')
  const put = { requestPut: { key, value: Buffer.from(`${sequence}`), prevKv: true } }
  return { sequence, txn: { success: [put] } }
}

/** Sends writes and reads. After its stream breaks, resends unanswered calls to another member. */
class ResumingClient {
  /** Unanswered calls, oldest first. */
  unanswered: Init<PipelineCall>[] = []
  sent = 0
  acknowledged = 0
  breaks = 0
  readonly reads: { readonly after: number; readonly saw: number; readonly isResent: boolean }[] =
    []
  readonly #resentReads = new Set<Init<PipelineCall>>()
  /** The current member. */
  machine: MemberMachine | undefined
  readonly writes = new Map<number, PipelineAnswer>()
  #pipeline: RawPipeline | undefined
  #taken = 0
  #resent = false

  constructor(
    readonly sim: ClusterSimulation,
    readonly random: SeededRandom,
  ) {}

  /** Reads answers and sends more calls. Called at intervals. */
  step(): void {
    this.#readAnswers()
    const up = this.sim.machines.filter(({ member }) => member !== undefined)
    if (this.#pipeline?.closed !== undefined || this.#pipeline === undefined) {
      if (this.#pipeline !== undefined) this.breaks++
      const machine = up[Math.floor(this.random.next() * up.length)]
      if (machine === undefined) return
      this.machine = machine
      this.#pipeline = new RawPipeline(this.sim.client(machine), SESSION)
      this.#taken = 0
      this.#resent = false
    }
    if (this.#pipeline.welcome === undefined) return
    if (!this.#resent && this.unanswered.length > 0) {
      this.#pipeline.send(this.unanswered, this.acknowledged)
      for (const call of this.unanswered) this.#resentReads.add(call)
    }
    this.#resent = true
    const fresh: Init<PipelineCall>[] = []
    while (this.sent < WRITES && this.unanswered.length + fresh.length < 12) {
      fresh.push(write(++this.sent))
      if (this.random.next() < 0.5) fresh.push(get('counter'))
      if (this.random.next() < 0.2) break
    }
    if (fresh.length > 0) this.#pipeline.send(fresh, this.acknowledged)
    this.unanswered.push(...fresh)
  }

  get isDone(): boolean {
    return this.sent === WRITES && this.unanswered.length === 0
  }

  #readAnswers(): void {
    const { answers } = this.#pipeline ?? { answers: [] }
    for (; this.#taken < answers.length; this.#taken++) {
      const answer = answers[this.#taken]!
      const call = this.unanswered.shift()!
      if (call.sequence === undefined) {
        const value = Buffer.from(answer.range!.kvs[0]!.value).toString()
        const isResent = this.#resentReads.has(call)
        this.reads.push({ after: this.acknowledged, saw: Number(value), isResent })
      } else {
        this.writes.set(call.sequence, answer)
        this.acknowledged = call.sequence
      }
    }
  }
}

/** Injects a random fault: kills or isolates a member, or cuts a connection. */
async function injectFault({ sim, random, machine }: ResumingClient): Promise<void> {
  const any = sim.machines[Math.floor(random.next() * sim.machines.length)]!
  const victim = machine !== undefined && random.next() < 0.5 ? machine : any
  const others = sim.machines.filter((machine) => machine !== victim)
  const kind = random.next()
  if (kind < 0.4) {
    await sim.kill(victim, kind < 0.2)
    await sim.run(random.next() * 3000)
    await sim.boot(victim)
  } else if (kind < 0.7) {
    const names = others.map(({ name }: MemberMachine) => name)
    sim.network.isolate(victim.name, names)
    await sim.run(random.next() * 9000)
    sim.network.heal()
  } else if (kind < 0.9) {
    sim.network.cut(victim.name, others[0]!.name)
    await sim.run(random.next() * 5000)
    sim.network.heal()
  } else await sim.run(random.next() * 500)
}

test.each(listSeeds(2, 8))(
  'every write is applied once and in order, and reads see earlier writes (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed)
    const options = seed % 2 === 0 ? { snapshotCount: 20, snapshotCatchupEntries: 5 } : {}
    const sim = await ClusterSimulation.start(3, options, seed)
    try {
      const leader = await sim.leader()
      await sim.runUntilSettled(
        sim.client(leader).call(Lease.leaseGrant, { ID: SESSION, TTL: 3600 }),
      )
      const client = new ResumingClient(sim, random)
      let over = false
      const tick = (): void => {
        client.step()
        if (!over) sim.clock.after(20 + random.next() * 200, tick)
      }
      tick()
      await sim.until('answers', () => client.writes.size > 20)
      await sim.kill(client.machine!)
      await sim.boot(client.machine!)
      for (let i = 0; i < 12 && !client.isDone; i++) await injectFault(client)
      await sim.until('all answers', () => client.isDone, 300_000)
      over = true

      const numbers = Array.from({ length: WRITES }, (_, i) => i + 1)
      expect([...client.writes.keys()]).toEqual(numbers)
      // Each write returned its predecessor's value, so all were applied once and in order.
      for (const [number, { txn }] of client.writes) {
        const before = txn?.responses[0]?.responsePut?.prevKv?.value
        expect(Buffer.from(before ?? '').toString()).toBe(number === 1 ? '' : `${number - 1}`)
      }
      for (const { after, saw, isResent } of client.reads) {
        expect(saw).toBeGreaterThanOrEqual(after)
        if (!isResent) expect(saw).toBe(after)
      }
      const { kvs } = await sim.range(await sim.leader(), { key: Buffer.from('counter') })
      expect(kvs[0]?.version).toBe(WRITES)
      expect(client.breaks).toBeGreaterThan(0)
      expect((await sim.fingerprints()).size).toBe(1)
    } finally {
      await sim.stop()
    }
  },
)
