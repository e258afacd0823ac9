/** The bed of a law: a simulated cluster, the process under test, and one that is left alone. */

import { silentLog } from '../../client/host/log.js'
import type { Client, ConnectOptions, Keyspace } from '../../client/index.js'
import { Coordinator, type CoordinatorOptions } from '../../recipes/index.js'
import type { MemberOptions } from '../../server/config/config.js'
import { forkRandom } from '../support/fork-random.js'
import { ClusterSimulation } from '../support/simulated-cluster/cluster-simulation.js'
import { RecipeSimulation, type Worker } from '../support/simulated-cluster/recipe-simulation.js'
import { type Snapshot, takeSnapshot } from './snapshot.js'

/** The seed chooses what these options leave open. */
export interface BedOptions {
  /** Number of members. Default: 1. */
  readonly size?: number
  readonly member?: MemberOptions
  /** Of the process under test. `Worker.injectFault` needs `off`. */
  readonly pipeline?: 'auto' | 'off'
  /** `client`: the client has the option `namespace`. `view`: `keyspace` is a namespace of it. */
  readonly namespace?: 'none' | 'client' | 'view'
  /** Where rows get the recipes that exist in both forms. */
  readonly recipes?: 'coordinator' | 'standalone'
  /** For the client under test. */
  readonly client?: ConnectOptions
  /** For the coordinator under test. */
  readonly coordinator?: Partial<CoordinatorOptions>
}

/** A process with an instance of the service `orders`. */
export interface Process {
  readonly worker: Worker
  readonly client: Client
  /** What standalone recipes and key-value calls use: the client, or a namespace of it. */
  readonly keyspace: Keyspace
  readonly app: Coordinator
  readonly isStandalone: boolean
  /** Its warnings and errors. */
  readonly logged: string[]
}

/** The login of the other process, which has no effect until authentication is enabled. */
export const ROOT = { username: 'root', password: 'root' }

const NAMESPACE = 'shop/'
const SETTLE_MS_MAX = 200_000

export class Bed {
  readonly seed: number
  readonly sim: RecipeSimulation
  /** The options, with the seed's choices. */
  readonly options: BedOptions
  /** The process under test. */
  readonly own: Process
  /** Sets up states and reads values back. Do not disturb it. */
  readonly other: Process
  readonly #steps: (() => Promise<void>)[] = []
  #names = 0

  private constructor(seed: number, members: ClusterSimulation, options: BedOptions) {
    const random = forkRandom(seed, 'bed')
    this.seed = seed
    this.sim = new RecipeSimulation(members)
    this.options = {
      pipeline: random.pick(['auto', 'off'] as const),
      namespace: random.weighted({ none: 2, client: 1, view: 1 }),
      recipes: random.pick(['coordinator', 'standalone'] as const),
      ...options,
    }
    this.own = this.#startProcess('own', this.options)
    this.other = this.#startProcess('other', { pipeline: 'auto', client: { auth: ROOT } })
  }

  /** Starts the members. The processes connect at their first call. */
  static async start(seed: number, options: BedOptions = {}): Promise<Bed> {
    const member = { bcryptCost: 4, ...options.member }
    return new Bed(seed, await ClusterSimulation.start(options.size ?? 1, member, seed), options)
  }

  /** Returns a name that is not a part of any other name in this bed. */
  createName(): string {
    return `row${++this.#names}x`
  }

  /** Resolves once others have advanced the time by this much. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.sim.members.clock.after(ms, resolve))
  }

  /**
   * Advances the time until the promise settles, and no further. Only one caller at a time may
   * advance the time. @throws if the promise is still pending after `maxMs`.
   */
  async settle<T>(promise: Promise<T>, maxMs = SETTLE_MS_MAX): Promise<T> {
    const { clock } = this.sim.members
    const endMs = clock.now() + maxMs
    let isSettled = false
    const end = () => {
      isSettled = true
    }
    promise.then(end, end)
    await clock.run(0)
    while (!isSettled) {
      if (clock.now() >= endMs) throw new Error(`Still pending after ${maxMs} ms of virtual time`)
      const step = this.#steps.shift()
      await (step?.() ?? clock.run(Math.min(clock.nextDueMs ?? endMs, endMs) - clock.now()))
    }
    return promise
  }

  /** Within {@link settle}, runs a step that advances the time itself, such as a member's boot. */
  takeOverTime(step: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => this.#steps.push(() => step().then(resolve, reject)))
  }

  /** Returns the leader's state, without a request. */
  snapshot(): Snapshot {
    return takeSnapshot(this.sim.members)
  }

  stop(): Promise<void> {
    return this.sim.stop()
  }

  #startProcess(instance: string, options: BedOptions): Process {
    const { namespace, recipes } = this.options
    const logged: string[] = []
    const warn = (line: string) => logged.push(line)
    const worker = this.sim.worker(
      instance,
      { ...silentLog, warn, error: warn },
      options.pipeline,
      {
        random: forkRandom(this.seed, instance),
        ...(namespace === 'client' && { namespace: NAMESPACE }),
        ...options.client,
      },
    )
    const { client } = worker
    const keyspace = namespace === 'view' ? client.namespace(NAMESPACE) : client
    const app = new Coordinator({ service: 'orders', instance, client, ...options.coordinator })
    return { worker, client, keyspace, app, isStandalone: recipes === 'standalone', logged }
  }
}
