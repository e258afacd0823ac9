/** Runs the benchmark of watches and leases with the package etcd3. */

import { Etcd3 } from 'etcd3'
import { runInBatches } from '../support/batches.js'
import type { LeaseListener, WatchDriver } from './watch-driver.js'

/** Several etcd3 clients, with their watchers and leases. */
export class Etcd3WatchDriver implements WatchDriver {
  readonly #clients: readonly Etcd3[]

  constructor(endpoints: readonly string[], clients: number) {
    this.#clients = Array.from({ length: clients }, () => new Etcd3({ hosts: [...endpoints] }))
  }

  async watch(keys: readonly string[], onEvent: (value: Uint8Array) => void): Promise<void> {
    await runInBatches(keys.length, async (i) => {
      const client = this.#clients[i % this.#clients.length]!
      const watcher = await client.watch().key(keys[i]!).create()
      watcher.on('put', ({ value }) => onEvent(value))
    })
  }

  async keepAlive(count: number, ttlSeconds: number, received: LeaseListener): Promise<void> {
    await runInBatches(count, async (i) => {
      const lease = this.#clients[i % this.#clients.length]!.lease(ttlSeconds)
      lease.on('keepaliveSucceeded', received.renewed)
      lease.on('lost', received.lost)
      await lease.grant()
    })
  }
}
