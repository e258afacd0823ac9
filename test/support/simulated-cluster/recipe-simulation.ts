/**
 * Fixture for recipe tests: a simulated cluster ({@link ClusterSimulation}) and workers, each with
 * its own client, clock and network link.
 *
 * A worker can be cut off or paused, and individual requests can fail. Calls and events are
 * counted, so that tests can check the documented costs of recipes.
 */

import { sleep } from '../../../client/host/clock.js'
import { type Log, silentLog } from '../../../client/host/log.js'
import type { Channel, Transport } from '../../../client/host/transport.js'
import { type Client, type ConnectOptions, connect } from '../../../client/index.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { WatchResponse } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { SeededRandom } from '../random.js'
import { ClusterSimulation } from './cluster-simulation.js'
import { WorkerClock } from './worker-clock.js'

/**
 * A fault in a request:
 *
 * - `answerLost`: the server executes the request, but the response is lost.
 * - `arrivesLate`: the call fails, but the server executes the request once the test continues it.
 * - `held`: the request is sent only once the test continues it.
 * - `refused`: the call fails as if the database were full.
 * - `denied`: the call fails as if the user lacked the permission.
 */
export type RequestFault = 'answerLost' | 'arrivesLate' | 'held' | 'refused' | 'denied'

type RequestTest = (request: object) => boolean

/** A client process. */
export interface Worker {
  readonly name: string
  readonly client: Client
  readonly clock: WorkerClock
  /** Number of unary calls and streams by method: `Txn`, `Watch`, …. */
  readonly calls: Map<string, number>
  /** Number of events that the worker's watches have received. */
  readonly events: { count: number }
  /**
   * Delay of all responses, whether unary calls lose `TxnRequest.rebase`, as with etcd, and whether
   * streams lose the messages that they receive.
   */
  readonly link: { distanceMs: number; dropsRebase: boolean; dropsMessages: boolean }
  /**
   * Applies a fault to the next call to this method. Resolves once the call has been made, with a
   * function that continues the request.
   *
   * @param matches chooses among the requests. Default: any.
   */
  injectFault(
    method: string,
    fault: RequestFault,
    matches?: RequestTest,
  ): Promise<() => Promise<void>>
  /** Removes injected faults that have not affected a call yet. */
  clearFaults(): void
}

/** A simulated cluster with client processes. */
export class RecipeSimulation {
  readonly members: ClusterSimulation
  readonly workers: Worker[] = []

  constructor(members: ClusterSimulation) {
    this.members = members
  }

  /** Starts the members and waits for a leader. */
  static async start<T extends RecipeSimulation>(
    this: new (
      members: ClusterSimulation,
    ) => T,
    size = 1,
  ): Promise<T> {
    return new this(await ClusterSimulation.start(size))
  }

  /**
   * Creates a worker with a client.
   *
   * @param log receives the client's log lines.
   * @param pipeline `auto` sends the calls together on one stream. Faults then have no effect,
   *   because they apply to individual requests.
   */
  worker(
    name: string,
    log: Log = silentLog,
    pipeline: 'auto' | 'off' = 'off',
    options: ConnectOptions = {},
  ): Worker {
    const clock = new WorkerClock(this.members.clock, this.members.network, name)
    const link = new FaultyTransport(clock.transport, clock)
    const client = connect({
      endpoints: this.members.machines.map(({ clientUrl }) => clientUrl),
      transport: link,
      clock,
      random: new SeededRandom(this.workers.length + 1),
      pipeline,
      log,
      ...options,
    })
    const { calls, events } = link
    const injectFault = link.injectFault.bind(link)
    const clearFaults = link.clearFaults.bind(link)
    const worker = { name, client, clock, calls, events, link, injectFault, clearFaults }
    this.workers.push(worker)
    return worker
  }

  get now(): number {
    return this.members.clock.now()
  }

  /** Advances the time until the promise settles. */
  settle<T>(promise: Promise<T>): Promise<T> {
    return this.members.runUntilSettled(promise)
  }

  /** Advances the time until the promise rejects. @returns the error. */
  failure(promise: Promise<unknown>): Promise<Error & { code?: string; reason?: unknown }> {
    const failed = promise.then(
      () => {
        throw new Error('The promise did not reject')
      },
      (error) => error,
    )
    return this.settle(failed)
  }

  run(ms: number): Promise<void> {
    return this.members.run(ms)
  }

  until(goal: string, condition: () => boolean, maxMs?: number): Promise<void> {
    return this.members.until(goal, condition, maxMs)
  }

  /** Cuts the link between a worker and the members. */
  cut(worker: Worker): void {
    this.members.network.isolate(
      worker.name,
      this.members.machines.map(({ name }) => name),
    )
  }

  heal(): void {
    this.members.network.heal()
  }

  /** Advances the time while a worker's event loop is blocked. Its renewal thread goes on. */
  async block(worker: Worker, ms: number): Promise<void> {
    worker.clock.block()
    await this.run(ms)
    worker.clock.unblock()
  }

  /** Kills a worker's process. */
  kill(worker: Worker): void {
    this.cut(worker)
    worker.clock.end()
  }

  /** Returns all keys on the server. Cut links do not affect this. */
  async keys(): Promise<string[]> {
    const from = Buffer.from([0])
    const machine = await this.members.leader()
    const { kvs } = await this.members.range(machine, { key: from, rangeEnd: from })
    return kvs.map(({ key }) => Buffer.from(key).toString())
  }

  async stop(): Promise<void> {
    for (const { client } of this.workers) client.close()
    await this.members.stop()
  }
}

/** A worker's transport, which counts calls and events and injects faults. */
class FaultyTransport implements Transport {
  readonly calls = new Map<string, number>()
  readonly events = { count: 0 }
  distanceMs = 0
  dropsRebase = false
  dropsMessages = false
  readonly openRenewer: Transport['openRenewer']
  readonly #inner: Transport
  readonly #clock: WorkerClock
  #faults: {
    method: string
    fault: RequestFault
    matches: RequestTest | undefined
    sent: (go: () => Promise<void>) => void
  }[] = []

  constructor(inner: Transport, clock: WorkerClock) {
    this.#clock = clock
    this.#inner = inner
    this.openRenewer = inner.openRenewer
  }

  injectFault(
    method: string,
    fault: RequestFault,
    matches?: RequestTest,
  ): Promise<() => Promise<void>> {
    return new Promise((sent) => this.#faults.push({ method, fault, matches, sent }))
  }

  clearFaults(): void {
    this.#faults = []
  }

  connect(address: string): Channel {
    const inner = this.#inner.connect(address)
    return {
      call: (method, request, options) => {
        const sent = this.dropsRebase ? { ...request, rebase: '' } : request
        const send = () => inner.call(method, sent, options)
        const result = this.#callWithFault(nameOf(method.path), request, send)
        return this.distanceMs ? result.finally(() => sleep(this.#clock, this.distanceMs)) : result
      },
      stream: (method, options) => {
        this.#count(nameOf(method.path))
        const stream = inner.stream(method, options)
        const isWatch = nameOf(method.path) === 'Watch'
        if (!isWatch && !this.distanceMs) return stream
        const receive = stream.receive.bind(stream)
        stream.receive = (receiver) =>
          receive({
            ...receiver,
            message: (message) => {
              if (this.dropsMessages) return
              if (isWatch) this.events.count += (message as WatchResponse).events.length
              this.#deliver(() => receiver.message(message))
            },
            end: () => this.#deliver(() => receiver.end?.()),
            close: (error) => this.#deliver(() => receiver.close(error)),
          })
        return stream
      },
      close: () => inner.close(),
    }
  }

  async #callWithFault<T>(method: string, request: object, send: () => Promise<T>): Promise<T> {
    this.#count(method)
    const injected = this.#faults.find(
      (one) => one.method === method && (one.matches?.(request) ?? true),
    )
    if (injected === undefined) return send()
    this.#faults = this.#faults.filter((one) => one !== injected)
    if (injected.fault === 'held') {
      await new Promise<void>((resolve) => injected.sent(async () => resolve()))
      return send()
    }
    if (injected.fault === 'answerLost') await send()
    injected.sent(async () => {
      if (injected.fault === 'arrivesLate') await send()
    })
    if (injected.fault === 'denied') throw etcdErrors.permissionDenied.error()
    if (injected.fault === 'refused')
      throw new RpcError(Status.RESOURCE_EXHAUSTED, 'etcdserver: mvcc: database space exceeded')
    throw new RpcError(Status.UNAVAILABLE, 'the connection broke before the response arrived')
  }

  #deliver(run: () => void): void {
    if (this.distanceMs) this.#clock.after(this.distanceMs, run)
    else run()
  }

  #count(method: string): void {
    this.calls.set(method, (this.calls.get(method) ?? 0) + 1)
  }
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
