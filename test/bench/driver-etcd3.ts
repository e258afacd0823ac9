/** Runs the benchmarks with the package etcd3, used as its documentation recommends. */

import { Etcd3, type Lease } from 'etcd3'
import { runInBatches } from '../support/batches.js'
import { createTimedWorkload, type Workload } from './closed-loop.js'
import { type Driver, formatKey, KEYS, LEASE_SECONDS, VALUE } from './driver.js'
import { FanOut } from './fan-out.js'

/** The benchmark's operations, executed with etcd3. */
export class Etcd3Driver implements Driver {
  readonly #client: Etcd3
  readonly #scope: string

  /** @param scope prefix of the keys that only this driver uses. */
  constructor(endpoints: readonly string[], scope: string) {
    this.#client = new Etcd3({ hosts: [...endpoints] })
    this.#scope = scope
  }

  transport(): undefined {
    return undefined
  }

  async close(): Promise<void> {
    this.#client.close()
  }

  put(callers: number): Workload {
    let next = 0
    return createTimedWorkload(callers, () =>
      this.#client.put(formatKey(next++)).value(VALUE).exec(),
    )
  }

  async get(callers: number): Promise<Workload> {
    await runInBatches(KEYS, (i) => this.#client.put(formatKey(i)).value(VALUE).exec())
    let next = 0
    return createTimedWorkload(callers, () => this.#client.get(formatKey(next++)).buffer())
  }

  txn(callers: number): Workload {
    const values = Array.from({ length: callers }, () => '')
    return createTimedWorkload(callers, async (caller) => {
      const key = `${this.#scope}swap/${caller}`
      const [old, value] = [values[caller]!, `${Number(values[caller]) + 1}`]
      const known =
        old === ''
          ? this.#client.if(key, 'Version', '==', 0)
          : this.#client.if(key, 'Value', '==', old)
      const { succeeded } = await known.then(this.#client.put(key).value(value)).commit()
      values[caller] = succeeded ? value : ((await this.#client.get(key).string()) ?? '')
    })
  }

  lock(callers: number): Workload {
    return createTimedWorkload(callers, async (caller) => {
      const lock = await this.#client.lock(`${this.#scope}lock/${caller}`).acquire()
      await lock.release()
    })
  }

  async 'keep-alive'(callers: number): Promise<Workload> {
    const leases: Lease[] = []
    await runInBatches(callers, async () => {
      const lease = this.#client.lease(LEASE_SECONDS, { autoKeepAlive: false })
      await lease.grant()
      leases.push(lease)
    })
    return createTimedWorkload(callers, (caller) => leases[caller]!.keepaliveOnce())
  }

  async watch(watchers: number): Promise<Workload> {
    const key = `${this.#scope}watched`
    const fanOut = new FanOut(watchers, () => this.#client.put(key).value(VALUE).exec())
    await runInBatches(watchers, async () => {
      const watcher = await this.#client.watch().key(key).create()
      watcher.on('put', () => fanOut.recordEvent())
    })
    return fanOut
  }
}
