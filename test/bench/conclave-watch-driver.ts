/** Runs the benchmark of watches and leases with our client. */

import { type Client, connect } from '../../client/index.js'
import { runInBatches } from '../support/batches.js'
import type { LeaseListener, WatchDriver } from './watch-driver.js'

/** Several of our clients, with their watchers and leases. */
export class ConclaveWatchDriver implements WatchDriver {
  readonly #clients: readonly Client[]

  constructor(endpoints: readonly string[], clients: number) {
    this.#clients = Array.from({ length: clients }, () => connect({ endpoints, timeoutMs: 20_000 }))
  }

  async watch(keys: readonly string[], onEvent: (value: Uint8Array) => void): Promise<void> {
    await runInBatches(keys.length, async (i) => {
      const watcher = this.#clients[i % this.#clients.length]!.watch(keys[i]!)
      await watcher.created
      void (async () => {
        for await (const { kv } of watcher) onEvent(kv.value)
      })().catch(() => {})
    })
  }

  async keepAlive(count: number, ttlSeconds: number, received: LeaseListener): Promise<void> {
    await runInBatches(count, async (i) => {
      const { lease } = this.#clients[i % this.#clients.length]!
      lease.keepAlive(await lease.grant(ttlSeconds), {
        onRenewed: received.renewed,
        onLost: received.lost,
      })
    })
  }
}
