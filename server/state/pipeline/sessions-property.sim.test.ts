/**
 * Tests sessions against a model, with batches that retry calls, leave gaps or belong to a revoked
 * lease, and with restarts, crashes and snapshots.
 */

import { expect, test } from '@jest/globals'
import { encodeBytes } from '../../../client/wire/codec.js'
import { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import fc from '../../../test/support/fast-check.js'
import { CallGenerator } from '../../../test/support/model/generate.js'
import { SeededRandom } from '../../../test/support/random.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import {
  type ModelBatch,
  type SessionCall,
  SessionModel,
} from '../../../test/support/state/session-model.js'

const IDS = [11n, -12n] as const
/** Bytes that are not a call. */
const JUNK = Uint8Array.of(90, 200)

/** A batch, described relative to the calls that have been applied. */
const batch = fc.record({
  kind: fc.constant('batch' as const),
  clientIndex: fc.nat(IDS.length - 1),
  /** Negative: retries calls; positive: leaves a gap. */
  offset: fc.oneof(
    { arbitrary: fc.constant(0), weight: 3 },
    { arbitrary: fc.integer({ min: -6, max: 2 }), weight: 2 },
  ),
  length: fc.nat(6),
  /** Number of calls left unacknowledged; negative: acknowledges more calls than there are. */
  kept: fc.integer({ min: -2, max: 12 }),
  /** Whether the batch belongs to the previous lease with this id. */
  stale: fc.integer({ min: 0, max: 9 }).map((n) => n === 0),
})
const grant = fc.record({
  kind: fc.constant('grant' as const),
  clientIndex: fc.nat(IDS.length - 1),
})
const trouble = fc.constantFrom('restart', 'crash', 'copy', 'commit').map((kind) => ({ kind }))
const step = fc.oneof(
  { arbitrary: batch, weight: 8 },
  { arbitrary: grant, weight: 1 },
  { arbitrary: trouble, weight: 1 },
)
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never
type Batch = typeof batch extends fc.Arbitrary<infer T> ? T : never

/** A client's record of its session. */
interface Client {
  grantedIndex: number
  staleIndex: number
  readonly calls: SessionCall[]
}

class Simulation {
  readonly model = new SessionModel()
  /** Number of events that observers have received, to detect runs in which nothing happens. */
  applied = 0
  readonly #clients = new Map<bigint, Client>()
  readonly #random: SeededRandom
  readonly #generator: CallGenerator

  constructor(
    public bed: MachineBed,
    seed: number,
  ) {
    this.#random = new SeededRandom(seed)
    const weights = { range: 3, leaseGrant: 8, leaseRevoke: 2 }
    this.#generator = new CallGenerator(this.#random, { leases: [1n, ...IDS], weights })
  }

  async runStep(step: Step): Promise<void> {
    const { bed } = this
    if (step.kind === 'batch') this.#batch(step as Batch)
    else if (step.kind === 'grant') this.grant((step as { clientIndex: number }).clientIndex)
    else if (step.kind === 'restart') await bed.restart()
    else if (step.kind === 'crash') await bed.crash(this.#random.between(0, 1))
    else if (step.kind === 'commit') await bed.backend.commit()
    else {
      // Continue as if the member had received a snapshot. The entries are needed if it crashes.
      const entries = bed.entries.slice()
      this.bed = await bed.copy()
      this.bed.entries.push(...entries)
      await this.bed.backend.commit()
    }
  }

  /** Grants a lease for a session that has none. */
  grant(clientIndex: number): void {
    const request = { ID: IDS[clientIndex]!, TTL: 60 }
    const { index } = this.bed.apply({ leaseGrant: request })
    this.model.execute(index, { kind: 'leaseGrant', request })
  }

  #batch({ clientIndex, offset, length, kept, stale }: Batch): void {
    const session = IDS[clientIndex]!
    const client = this.#client(session)
    const applied = this.model.sessions.get(session)?.answers.length ?? 0
    const first = Math.max(0, applied + 1 + offset)
    const calls = this.#calls(client, first, length)
    const acknowledged = Math.max(0, applied - kept)
    const grantedIndex = stale ? client.staleIndex : client.grantedIndex
    const batch: ModelBatch = { session, grantedIndex, acknowledged, first, calls }
    const { events, index } = this.#apply(batch)
    expect(events).toEqual(this.model.batch(index, batch))
    this.applied += events.length
  }

  /** Returns the same call for the same number, whenever it is sent. */
  #calls({ calls }: Client, first: number, length: number): SessionCall[] {
    while (calls.length < first + length)
      calls.push(this.#random.chance(0.05) ? undefined : this.#generator.next(this.model.store))
    return calls.slice(first, first + length)
  }

  #client(id: bigint): Client {
    const granted = this.model.sessions.get(id)?.grantedIndex ?? 0
    const client = this.#clients.get(id)
    if (client && (granted === 0 || client.grantedIndex === granted)) return client
    const fresh = { grantedIndex: granted, staleIndex: client?.grantedIndex ?? 0, calls: [] }
    this.#clients.set(id, fresh)
    return fresh
  }

  #apply(batch: ModelBatch): { events: string[]; index: number } {
    const { sessions } = this.bed.machine
    const events: string[] = []
    const stops = [...this.model.sessions.keys()].map((id) =>
      sessions.observe(id, {
        applied: (sequence) => events.push(`${id}: ${sequence}`),
        lost: () => events.push(`${id}: lost`),
      }),
    )
    const calls = batch.calls.map((call, i) =>
      call
        ? encodeBytes(PipelineCall, { sequence: batch.first + i, [call.kind]: call.request })
        : JUNK,
    )
    const { index } = this.bed.apply({ pipeline: { ...batch, calls } })
    for (const stop of stops) stop()
    return { events, index }
  }

  /** Compares the machine with the model. */
  check(): void {
    const { store, lessor, sessions } = this.bed.machine
    expect(store.revision).toBe(this.model.store.revision)
    expect([...lessor.records()].map(({ ID }) => ID)).toEqual(
      [...this.model.sessions.keys()].sort((a, b) => (a < b ? -1 : 1)),
    )
    for (const id of [...IDS, 1n]) {
      const session = this.model.sessions.get(id)
      expect(sessions.get(id)).toEqual(session && viewOf(session))
      const kept = session?.answers.map((answer, i) =>
        i < session.acknowledged ? undefined : Buffer.from(answer),
      )
      const found = session?.answers.map((_, i) => {
        const answer = sessions.answer(id, i + 1)
        return answer && Buffer.from(answer)
      })
      expect(found).toEqual(kept)
    }
  }
}

function viewOf(session: { grantedIndex: number; answers: Uint8Array[]; acknowledged: number }) {
  const kept = session.answers.slice(session.acknowledged)
  return {
    grantedIndex: session.grantedIndex,
    applied: session.answers.length,
    acknowledged: session.acknowledged,
    answerCount: kept.length,
    answerBytes: kept.reduce((sum, { length }) => sum + length, 0),
  }
}

test('each call is applied at most once, in order, and keeps its first answer', async () => {
  let applied = 0
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), fc.nat(), async (steps, seed) => {
      const sim = new Simulation(await MachineBed.founded(3), seed)
      await sim.bed.backend.commit()
      for (const clientIndex of IDS.keys()) sim.grant(clientIndex)
      for (const step of steps) {
        await sim.runStep(step)
        sim.check()
      }
      applied += sim.applied
      const fingerprint = await sim.bed.machine.fingerprint()
      await sim.bed.restart()
      expect(await sim.bed.machine.fingerprint()).toBe(fingerprint)
      const replay = await MachineBed.founded(3)
      replay.feed(sim.bed.entries)
      expect(await replay.machine.fingerprint()).toBe(fingerprint)
    }),
    { numRuns: 40 },
  )
  expect(applied).toBeGreaterThan(500)
})
