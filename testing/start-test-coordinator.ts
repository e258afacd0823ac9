/** Starts coordinators on a cluster inside a test. */

import { connect } from '../client/client.js'
import { ConclaveError } from '../client/errors.js'
import { nodeClock } from '../client/host/clock-node.js'
import { type Optional, omitUndefined } from '../client/options/optional.js'
import { Coordinator, type CoordinatorOptions, type Cron, type Name } from '../recipes/internal.js'
import { JobClock, type TestClock } from './job-clock.js'
import { MemberClock } from './member-clock.js'
import { startTestCluster, type TestClusterOptions } from './start-test-cluster.js'
import type { TestCluster } from './test-cluster.js'

type ScheduleArguments<Data> = Parameters<typeof Coordinator.prototype.schedule<Data>>

/**
 * Options for a coordinator in a test. Defaults: `service` is `test`, `instance` is `replica-1`,
 * `replica-2` and so on, and `closeTimeoutMs` is 2000.
 */
export type ReplicaOptions = Optional<Omit<CoordinatorOptions, 'client' | 'endpoints'>>

/** Options for {@link startTestCoordinator}. Those of the coordinator apply to all replicas. */
export interface TestCoordinatorOptions extends ReplicaOptions {
  /** Options for the cluster. Default: one member. */
  readonly cluster?: TestClusterOptions | undefined
}

/** A coordinator with its cluster. The properties can be destructured. */
export interface TestCoordinator extends AsyncDisposable {
  /** The first replica. */
  readonly app: Coordinator
  readonly clock: TestClock
  /** Each replica is the process with the name of its instance: `cluster.process(app.instance)`. */
  readonly cluster: TestCluster
  /**
   * Creates another instance of the service or, with the option `service`, of another one.
   *
   * @throws {ConclaveError} `invalid-argument`; `closed`.
   */
  addReplica(options?: ReplicaOptions): Coordinator
  /** Closes all replicas, and stops the cluster. Leaves no timers running. Idempotent. */
  stop(): Promise<void>
}

/** Shorter than the time limit of a hook in Jest and Vitest, in milliseconds. */
const CLOSE_TIMEOUT_MS = 2_000

/**
 * Starts a cluster in this process, without sockets or files, and a coordinator on it.
 *
 * @example
 * const { app, clock, stop } = await startTestCoordinator({ service: 'orders' })
 * await app.schedule('invoices', '0 3 * * *', () => console.log('sending invoices'))
 * console.log((await clock.runNext('invoices')).outcome)
 * await stop()
 *
 * @throws {ConclaveError} `invalid-argument`; `CONFIG_INVALID` for an option of the cluster.
 */
export async function startTestCoordinator(
  options: TestCoordinatorOptions = {},
): Promise<TestCoordinator> {
  const { cluster: clusterOptions, ...common } = options
  const cluster = await startTestCluster({ ...clusterOptions, size: clusterOptions?.size ?? 1 })
  const clock = new JobClock(nodeClock)
  const replicas: { app: Coordinator; timers: MemberClock }[] = []
  let stopping: Promise<void> | undefined

  class Replica extends Coordinator {
    override schedule<Data>(...args: ScheduleArguments<Data>) {
      return this.#addJob(args[0], super.schedule(...args))
    }

    override reschedule<Data>(...args: ScheduleArguments<Data>) {
      return this.#addJob(args[0], super.reschedule(...args))
    }

    #addJob(name: Name, declared: Promise<Cron>) {
      clock.addJob(this, name, declared)
      // A caller that ignores a failure must still get an unhandled rejection.
      return declared.then()
    }
  }

  const addReplica = (own: ReplicaOptions = {}): Coordinator => {
    if (stopping !== undefined)
      throw new ConclaveError('closed', 'The test cluster has been stopped. Start a new one.')
    const given = { ...omitUndefined(common), ...omitUndefined(own) }
    const isFirst = replicas.length === 0
    const instance = (isFirst ? given : own).instance ?? `replica-${replicas.length + 1}`
    const { transport, clock: processClock } = cluster.process(instance)
    const timers = new MemberClock(processClock)
    timers.wall = () => clock.now()
    timers.delays = clock.skipped.createClock(timers)
    const { endpoints } = cluster
    const clientOptions = { env: {}, ...omitUndefined(given.clientOptions ?? {}), endpoints }
    const app = new Replica({
      ...{ service: 'test', closeTimeoutMs: CLOSE_TIMEOUT_MS, ...given, instance },
      clientOptions: { ...clientOptions, transport, clock: timers },
    })
    clock.addReplica(app, () => connect({ ...clientOptions, transport: cluster.transport }))
    replicas.push({ app, timers })
    return app
  }

  const stopAll = async (): Promise<void> => {
    cluster.heal()
    for (const { app } of replicas) cluster.process(app.instance).resume()
    await Promise.all(replicas.map(({ app }) => app.close()))
    for (const { timers } of replicas) timers.end()
    await cluster.stop()
  }
  const stop = (): Promise<void> => {
    stopping ??= stopAll()
    return stopping
  }

  try {
    return { app: addReplica(), clock, cluster, addReplica, stop, [Symbol.asyncDispose]: stop }
  } catch (error) {
    await stop()
    throw error
  }
}
