/** Runs a cluster of processes, the example application of shop-worker.ts, and a dashboard. */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { type Client, connect } from '../../client/index.js'
import { Inspector } from '../../recipes/index.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import {
  ProcessCluster,
  type ServerProgram,
  waitFor,
} from '../support/processes/process-cluster.js'
import { type ServedDashboard, serveDashboard } from './serve.js'

const WORKER = resolve('dist/test/dashboard/shop-worker.js')

/** Options for {@link Shop.start}. */
export interface ShopOptions {
  /** Default: 1. */
  readonly members?: number
  /** Default: ours. */
  readonly server?: ServerProgram
  /** Flags for every member. */
  readonly flags?: readonly string[]
  /** Default: true. Without them, the store is empty. */
  readonly hasWorkers?: boolean
}

/** `orders-1` leads `reconciler` and holds `ledger`, and `orders-2` waits for both. */
export class Shop {
  readonly inspector: Inspector
  readonly #workers = new Map<string, ChildProcess>()

  private constructor(
    readonly cluster: ProcessCluster,
    readonly client: Client,
    readonly dashboard: ServedDashboard,
  ) {
    this.inspector = new Inspector(client)
  }

  static async start({
    members = 1,
    server,
    flags = [],
    hasWorkers = true,
  }: ShopOptions = {}): Promise<Shop> {
    const cluster = await ProcessCluster.start(members, { flags, ...(server && { server }) })
    await cluster.leader()
    const client = connect({ endpoints: cluster.endpoints, env: {} })
    const shop = new Shop(cluster, client, await serveDashboard({ client }))
    if (!hasWorkers) return shop
    const first = [
      shop.startWorker('orders', 'orders-1'),
      shop.startWorker('billing', 'billing-1', '1.9.2'),
    ]
    await Promise.all(first)
    await shop.#waitForContenders(1)
    await shop.startWorker('orders', 'orders-2', '2.4.0')
    await shop.#waitForContenders(2)
    return shop
  }

  async startWorker(
    service: 'orders' | 'billing',
    instance: string,
    version = '2.3.1',
  ): Promise<void> {
    const args = [service, instance, version, this.cluster.endpoints.join(',')]
    const child = fork(WORKER, args, { execArgv: ['--no-warnings'] })
    endWithParent(child)
    this.#workers.set(instance, child)
    await once(child, 'message')
  }

  /** Ends an instance with SIGKILL. */
  async killWorker(instance: string): Promise<void> {
    const child = this.#workers.get(instance)!
    this.#workers.delete(instance)
    if (child.kill('SIGKILL')) await once(child, 'exit')
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#workers.keys()].map((instance) => this.killWorker(instance)))
    await this.dashboard.stop()
    this.client.close()
    await this.cluster.stop()
  }

  #waitForContenders(count: number): Promise<void> {
    return waitFor(`${count} contenders`, async () => {
      const reads = [
        this.inspector.lock('orders/ledger'),
        this.inspector.leader('orders/reconciler'),
      ]
      const locks = await Promise.all(reads.map((read) => read.catch(() => undefined)))
      return locks.every((lock) => lock?.waiting === count - 1)
    })
  }
}
