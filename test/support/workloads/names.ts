/** A recipe for each customer: every step uses a new name once, and finishes with it. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import {
  Cron,
  Mutex,
  Queue,
  RateLimiter,
  Semaphore,
  type WaitOptions,
} from '../../../recipes/index.js'
import { toWaitLimit, type WorkloadRow } from './worker.js'

const WAIT_MS = 5_000

type Use = (client: Keyspace, name: string, options: WaitOptions) => Promise<unknown>

const USES: readonly Use[] = [
  (client, name, options) => new Mutex(client, name).using(() => {}, toWaitLimit(options)),
  (client, name, options) =>
    new Semaphore(client, name, { limit: 2 }).using(() => {}, toWaitLimit(options)),
  (client, name, options) =>
    new RateLimiter(client, name, { limit: 5, intervalMs: 1_000 }).tryAcquire(options),
  async (client, name, options) => {
    const queue = new Queue<string>(client, name)
    try {
      await queue.enqueue('welcome', options)
      await (await queue.receive(toWaitLimit(options))).ack()
    } finally {
      await queue.close({ drainMs: 0 })
    }
  },
  async (client, name, options) => {
    const cron = new Cron(client, 'customers')
    await cron.put({ name, handler: 'digest', schedule: '0 8 * * *' }, options)
    await cron.pause({ job: name, ...options })
    await cron.remove(name, options)
  },
]

/** Names that come and go. */
export const names: WorkloadRow = {
  usualWeight: 2,
  make: (worker, random) => ({
    async step() {
      const name = `customer-${worker.createUniqueName().replace('#', '-')}`
      try {
        await random.pick(USES)(worker.client, name, {
          signal: worker.stopping,
          timeoutMs: WAIT_MS,
        })
        worker.material.applications.finishedNames.push(name)
      } catch (error) {
        if (!(error instanceof ConclaveError)) throw error
      }
    },
  }),
}
