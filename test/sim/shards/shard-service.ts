/** A process that runs a set of shards, and records its callbacks in the model. */

import { sleep } from '../../../client/internal.js'
import { onLoss } from '../../../recipes/core/losses/loss-reports.js'
import { onAbort } from '../../../recipes/core/retry/abort.js'
import { Coordinator, LostError, type ShardTerm } from '../../../recipes/index.js'
import type { ClientProcess } from '../../simulator/simulation.js'
import type { SeededRandom } from '../../support/random.js'
import type { ShardPlan } from '../plans/plan.js'
import type { ServiceEnvironment } from '../runs/services.js'
import { type InstanceRecord, LIMIT_MS, type ShardModel, type TermRecord } from './shard-rules.js'

/** One process of the service. */
export class ShardService {
  readonly process: ClientProcess
  readonly app: Coordinator
  readonly record: InstanceRecord
  readonly #throwers = new Map<TermRecord, () => void>()
  readonly #environment: ServiceEnvironment<ShardPlan>
  readonly #model: ShardModel
  readonly #random: SeededRandom

  constructor(name: string, environment: ServiceEnvironment<ShardPlan>, model: ShardModel) {
    const { simulation, work, endpoints } = environment
    this.#environment = environment
    this.#model = model
    this.#random = simulation.fork(`service ${name}`)
    this.process = environment.createProcess(name)
    this.record = { name, absences: [], isPaused: false, closingMs: undefined, hasExited: false }
    const pipeline = this.#random.chance(work.pipelineShare) ? 'auto' : 'off'
    const client = this.process.connect(endpoints, { pipeline })
    const limits = { ttlSeconds: LIMIT_MS / 1_000, closeTimeoutMs: LIMIT_MS }
    this.app = new Coordinator({ service: 's', instance: name, client, ...limits })
  }

  run(): void {
    this.#model.instances.push(this.record)
    this.app.shards('set').run((term) => this.#work(term))
  }

  /** Shuts down as in a deployment. */
  async close(): Promise<void> {
    this.record.closingMs = this.#nowMs
    await this.app.close()
    this.kill()
  }

  /** Makes a healthy callback throw, if there is one. */
  failOne(): void {
    const [record, fail] = [...this.#throwers].find(([{ isAborted }]) => !isAborted) ?? []
    if (record !== undefined) record.hasThrown = true
    fail?.()
  }

  kill(): void {
    this.record.hasExited = true
    this.process.kill()
  }

  get #nowMs(): number {
    return this.#environment.simulation.clock.now()
  }

  /** Some callbacks return at once, and stop their work when the signal aborts. */
  async #work(term: ShardTerm): Promise<void> {
    const { shard, signal, fencingToken: token } = term
    const record: TermRecord = {
      ...{ instance: this.record, shard, token, startedMs: this.#nowMs },
      ...{ isAborted: false, lostMs: undefined, hasEnded: false, hasThrown: false },
    }
    const { promise: stopped, resolve, reject } = Promise.withResolvers<void>()
    const returnsEarly = this.#random.chance(0.2)
    this.#log(`starts ${shard}, token ${token}`)
    this.#model.recordStart(record)
    this.#checkOwned(term, term)
    onAbort(signal, () => {
      this.#log(`is to stop ${shard}: ${signal.reason.message}`)
      this.#checkOwned(term, undefined)
      record.isAborted = true
      record.hasEnded ||= returnsEarly
      if (signal.reason instanceof LostError) record.lostMs = this.#nowMs
      resolve()
    })
    if (returnsEarly) return
    this.#throwers.set(record, () => reject(new Error('The callback fails on purpose')))
    const removeListener = this.#watchForLoss(record)
    try {
      await stopped
      await sleep(this.process.clock, this.#random.between(0, this.#environment.plan.stopMsMax))
    } finally {
      removeListener()
      this.#throwers.delete(record)
      record.hasEnded = true
      this.#log(`ends ${shard}`)
    }
  }

  /** The signal of a shard that already moves does not show a loss, but its report does. */
  #watchForLoss(record: TermRecord): () => void {
    const { client } = this.app
    return onLoss(client, ({ id }) => {
      if (id === record.shard) record.lostMs ??= this.#nowMs
    })
  }

  #checkOwned({ shard }: ShardTerm, expected: ShardTerm | undefined): void {
    if (this.app.shards('set').owned(shard) !== expected)
      this.#model.report('owned', `owned('${shard}') contradicts the signal on ${this.record.name}`)
  }

  #log(event: string): void {
    this.#environment.simulation.log.add(this.process.name, event)
  }
}
