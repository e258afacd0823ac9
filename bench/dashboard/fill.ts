/** Fills a store with jobs, a long queue, instances, locks and plain keys. */

import { GrpcTransport } from '../../client/host/transport-grpc.js'
import type { Client } from '../../client/index.js'
import { Coordinator, Cron, Registry } from '../../recipes/index.js'
import { fillStore } from '../fill-store.js'

const SERVICES = 50
const CALLERS = 200
const ITEMS_PER_CALL = 500
const LOCKS = 100

/** Writes about `keys` keys: one job and one item for ten of them, and one instance for 1,000. */
export async function fillCluster(client: Client, keys: number): Promise<() => Promise<unknown>> {
  const cron = new Cron(client, 'billing', { prefix: 'conclave/cron' })
  await repeat(keys / 10, (n) =>
    cron.put({ name: `job-${n}`, schedule: '0 6 * * *', handler: 'work' }),
  )
  const app = new Coordinator({ service: 'service-0', instance: 'web-0', client, ttlSeconds: 60 })
  const items = Array.from({ length: ITEMS_PER_CALL }, (_, n) => ({ value: { n } }))
  for (let n = 0; n < keys / 10; n += ITEMS_PER_CALL) await app.queue('mails').enqueueMany(items)
  const channel = new GrpcTransport().connect(client.endpoints[0]!)
  await fillStore([channel], { keys: Math.round(keys * 0.7), value: Buffer.alloc(64, 'v') })
  channel.close()
  const registry = new Registry(client, 'conclave/services', { ttlSeconds: 60 })
  await repeat(keys / 1_000, (n) =>
    registry.register({
      name: `service-${n % SERVICES}`,
      id: `web-${n}`,
      address: '127.0.0.1',
      port: 8080,
    }),
  )
  await repeat(LOCKS, (n) => app.lock(['order', n]))
  return () => Promise.all([cron.close(), registry.close(), app.close()])
}

async function repeat(count: number, call: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const caller = async () => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
}
