/** Users write without end by every call that they may use, while another service goes on. */

import { afterEach, expect, jest, test } from '@jest/globals'
import { type Client, compare, op } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { Coordinator } from '../../recipes/index.js'
import { SpaceAlarm } from '../../server/member/space/space-alarm.js'
import { listSeeds } from '../support/depth.js'
import { SeededRandom } from '../support/random.js'
import { UsersSimulation } from '../support/simulated-cluster/users-simulation.js'

const SECONDS = 20

interface Write {
  readonly app: Coordinator
  readonly client: Client
  /** The user, and a new name. */
  readonly name: string
  readonly id: string
  readonly value: string
}

const WRITES: readonly ((write: Write) => Promise<unknown>)[] = [
  ({ client, name, id, value }) => client.kv.put(`${name}/${id}`, value),
  ({ client, name }) => client.kv.put(`${name}/same`, 'x'.repeat(40_000)),
  ({ client, name, id, value }) => client.kv.put(`${name}/${id}`, value, { ttlSeconds: 3_600 }),
  ({ client, name, id, value }) =>
    client
      .txn()
      .if(compare(`${name}/${id}`).exists())
      .then(op.delete(`${name}/same`))
      .else(op.txn({ success: [op.put(`${name}/${id}`, value)] }))
      .commit(),
  ({ client }) => Promise.all([3_600, 300].map((seconds) => client.lease.grant(seconds))),
  async ({ client, name, id, value }) =>
    client.kv.put(`${name}/${id}`, value, { lease: await client.lease.grant(300) }),
  ({ app, id, value }) => app.once(id, () => value),
  ({ app, id }) => app.limiter(id, { limit: 1, intervalMs: 3_600_000 }).acquire(),
  async ({ app, id, value }) => {
    const config = app.config(id, { default: { value: '' } })
    await config.ready()
    await config.set({ value })
  },
  ({ app, id, value }) => app.queue(['mails', id]).enqueue(value),
  ({ app, name, value }) => app.topic(name).publish(value),
  ({ app, id }) => app.lock(id),
  ({ app, id }) => app.semaphore(id, { limit: 2 }).acquire(),
  ({ app, id }) => app.schedule(id, '0 0 1 6 *', () => {}),
  ({ client, name, id, value }) => client.kv.put(`conclave/services/${name}/${id}`, value),
]

let sim: UsersSimulation
afterEach(() => {
  jest.restoreAllMocks()
  return sim.stop()
})

test.each(listSeeds(1, 2))('seed %i', async (seed) => {
  const random = new SeededRandom(seed)
  const [memberCount, userCount] = seed % 2 === 0 ? [3, 1] : [1, 5]
  const raise = jest.spyOn(SpaceAlarm.prototype, 'raise')
  sim = await UsersSimulation.startWithRoot(memberCount, { quotaBackendBytes: 2 * 2 ** 20 })
  const billing = (await sim.addService('billing', { queue: ['mails'] })).app
  let ticks = 0
  await sim.settle(billing.schedule('invoices', '* * * * * *', () => void ticks++))
  const users = []
  for (let i = 0; i < userCount; i++) {
    const [name, pipeline] = [`greedy${i}`, random.next() < 0.5 ? 'auto' : 'off'] as const
    const service = await sim.addService(name, { queue: ['mails'], topic: [name], pipeline })
    users.push({ name, ...service })
  }

  const codes = new Set<string>()
  let count = 0
  for (const user of users)
    for (const write of WRITES)
      void (async () => {
        while (!user.client.closed) {
          const value = 'x'.repeat(50_000 ** random.next())
          await write({ ...user, id: `${count++}`, value }).catch(({ code }) => codes.add(code))
          await sleep(user.client.clock, 150 * userCount * random.next())
        }
      })()

  ticks = 0
  const startMs = sim.now
  while (sim.now < startMs + 1_000 * SECONDS) {
    await sim.settle(billing.lock('invoice', () => {}, { waitMs: 500 }))
    await sim.run(500)
  }
  const late = new Coordinator({ service: 'billing', client: sim.logIn('billing') })
  await sim.settle(late.register({ address: 'billing', port: 80 }))
  expect(ticks).toBeGreaterThanOrEqual(SECONDS - 1)
  expect(raise).not.toHaveBeenCalled()
  codes.delete('too-many-requests')
  expect([...codes]).toEqual(['no-space'])
})
