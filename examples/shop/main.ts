/**
 * Takes a ticket shop through a deploy and a `kill -9` while buyers compete for seats, and checks
 * its invariants. The shop itself is in services.ts.
 */

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Coordinator } from 'conclave/recipes'
import { type Instances, runExample } from '../instances.js'
import { Database } from './database.js'
import { startPricing, startShop, startWorker } from './services.js'

const SERVICES = { shop: startShop, pricing: startPricing, worker: startWorker }
const TENANTS = ['arena', 'cinema', 'circus', 'club', 'opera', 'theatre']

await runExample<object>(import.meta.url, {
  async instance(instance, report) {
    const [service, version] = instance.split('-') as [keyof typeof SERVICES, string]
    const app = new Coordinator({ service, instance, version, prefix: 'example' }).closeOnSignals()
    await SERVICES[service](app)
    await report({})
  },

  async main(instances) {
    await using admin = new Coordinator({ service: 'worker', prefix: 'example' })
    await using host = new Coordinator({ service: 'database', prefix: 'example' })
    const database = new Database()
    await database.start(host)
    await admin.shards('tenants').add(TENANTS)
    await runTrial(admin, database, instances)
  },
})

async function runTrial(app: Coordinator, database: Database, instances: Instances<object>) {
  /** The price of each seat whose buyer got a confirmation. */
  const bought = new Map<string, string>()
  const failures: unknown[] = []
  let seats = 0

  const post = async (path: string) => {
    const response = await app.fetch(`http://shop/${path}`, { method: 'POST' })
    return { status: response.status, body: await response.text() }
  }
  const buy = async (seat: string, id: string) => {
    const { status, body } = await post(`buy/${seat}/${id}`)
    if (status !== 200) throw new Error(`Could not buy ${seat}: ${status} ${body}`)
    bought.set(seat, body)
  }
  /** Two buyers want one seat, and the one that gets the hold buys it. */
  const compete = async () => {
    const seat = `${TENANTS[seats % TENANTS.length]}/${process.pid}-${seats++}`
    const replies = await Promise.all([post(`hold/${seat}`), post(`hold/${seat}`)])
    const holds = replies.filter(({ status }) => status === 200)
    assert.ok(holds.length < 2, `${seat} has two holds`)
    if (holds.length === 0) throw new Error(`Could not hold ${seat}: ${replies[0].body}`)
    await buy(seat, holds[0]!.body)
  }
  const sellDuring = async (change: () => Promise<void>) => {
    let isDone = false
    const sell = async () => {
      while (!isDone)
        await compete().catch((error) => {
          if (error instanceof assert.AssertionError) throw error
          failures.push(error)
        })
    }
    await Promise.all([sell(), sell(), change().finally(() => (isDone = true))])
  }
  const start = async (...names: string[]) => {
    instances.start(...names)
    for (const _ of names) await instances.next()
  }
  const waitForShares = async (...workers: string[]) => {
    const share = TENANTS.length / workers.length
    await waitUntil(`even shares for ${workers}`, async () => {
      const shards = await app.shards('tenants').list()
      return workers.every((one) => shards.filter(({ owner }) => owner === one).length === share)
    })
    console.log(`Tenants: ${workers.map((one) => `${one} has ${share}`).join(', ')}`)
  }

  await start(
    'pricing-stable',
    'pricing-canary',
    'shop-v1-a',
    'shop-v1-b',
    'worker-v1-a',
    'worker-v1-b',
  )
  await waitForShares('worker-v1-a', 'worker-v1-b')
  const boxSeat = `opera/${process.pid}-box`
  const boxHold = await post(`hold/${boxSeat}`)

  await sellDuring(async () => {
    for (const replica of ['a', 'b']) {
      await start(`shop-v2-${replica}`, `worker-v2-${replica}`)
      for (const service of ['shop', 'worker'])
        instances.signal(`${service}-v1-${replica}`, 'SIGTERM')
    }
    await waitForShares('worker-v2-a', 'worker-v2-b')
    await waitUntil('the old shops to leave', () => app.instances('shop').instances().length === 2)
  })
  assert.deepEqual(failures, [])
  assert.equal(database.overlaps, 0)
  console.log(`Deployed during ${bought.size} sales: no request failed, no tenant had two owners`)

  await sellDuring(async () => {
    for (const name of ['shop-v2-a', 'worker-v2-a']) instances.signal(name, 'SIGKILL')
    console.log('shop-v2-a and worker-v2-a are killed')
    await waitForShares('worker-v2-b')
    const goal = Math.max(200, bought.size + 2 * TENANTS.length)
    await waitUntil('more sales', () => bought.size >= goal)
  })
  console.log(`${failures.length} purchases were cut off by the kill`)

  assert.equal((await post(`hold/${boxSeat}`)).status, 409)
  assert.equal((await post(`buy/${boxSeat}/guess`)).status, 410)
  await buy(boxSeat, boxHold.body)
  console.log('A hold from before the deploy has outlived its process, and its seat is sold')

  await waitUntil('all tickets to be sent', () => database.outbox.length === 0)
  const sold = new Set(database.sales)
  assert.equal(sold.size, database.sales.length, 'A seat was sold twice')
  assert.ok(sold.isSupersetOf(bought), 'A confirmed sale is missing')
  console.log(`${sold.size} seats sold, none twice, and all tickets sent`)

  const share = [...bought.values()].filter((price) => price === '55').length / bought.size
  assert.ok(share > 0.01 && share < 0.25, `The canary has a share of ${share}`)
  console.log(`The canary priced ${Math.round(share * 100)}% of the sales`)
  // The worker needs the database until it has stopped.
  instances.signal('worker-v2-b', 'SIGTERM')
}

async function waitUntil(goal: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
  const timeout = AbortSignal.timeout(40_000)
  while (!(await isReached())) {
    assert.ok(!timeout.aborted, `Waited 40 s for ${goal}`)
    await sleep(50)
  }
}
