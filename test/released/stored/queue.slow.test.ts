/** The queues of each release open whole. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { connect, op } from '../../../client/index.js'
import { Queue } from '../../../recipes/index.js'
import { PATIENT_MS } from '../../support/client/patient.js'
import { byDepth, IS_FULL } from '../../support/depth.js'
import { expireLeases } from '../expire-leases.js'
import { buildRelease, describeReleased, LAST_RELEASE } from '../released-build.js'
import { startMember } from '../versions.js'
import { FAR_MS, listReleases, loadMember, type Release } from './stored-data.js'

const connectTo = ({ endpoints }: { endpoints: string[] }, open = connect) =>
  open({ endpoints, log: silentLog, timeoutMs: PATIENT_MS })

/** Acknowledges items, and returns their values in the order of delivery. */
async function take(queue: Queue<string>, count: number): Promise<string[]> {
  const values: string[] = []
  while (values.length < count) {
    const items = await queue.claim({ max: Math.min(100, count - values.length) })
    values.push(...items.map(({ value }) => value))
    await Promise.all(items.map((item) => item.ack()))
  }
  return values
}

describeReleased('a queue', () => {
  const releases = byDepth<Release[]>(['0.2', '0.6', LAST_RELEASE], listReleases('0.1-first'))
  test.each(releases)('that %s has filled is whole and in order', async (release) => {
    const waiting = Array.from({ length: 1_200 }, (_, i) => ({
      value: `${i}`.padEnd(i % 7 ? 0 : 600),
      priority: i % 3,
      ...(i % 2 && { id: `${9_999 - i}` }),
    }))
    const grouped = listReleases('0.3').includes(release) ? ['c', 'b', 'a'] : []
    const { member } = await loadMember(release, 'queues', async (_, cluster) => {
      const build = await buildRelease()
      const [oldApi, released] = [await build.importClient(), await build.importRecipes()]
      const clients: ReturnType<typeof connect>[] = []
      const open = (name: string, options = {}) => {
        clients.push(connectTo(cluster, oldApi.connect))
        return new released.Queue<string>(clients.at(-1)!, name, { ttlSeconds: 60, ...options })
      }
      const letters = open('letters', { attemptsMax: 1 })
      await letters.enqueue('bad', { id: 'x' })
      await (await letters.receive()).nack()
      await letters.close()

      await open('filled').enqueueMany(['dead', 'running'].map((id) => ({ id, value: id })))
      const worker = open('filled', { attemptsMax: 1 })
      await (await worker.receive()).nack({ reason: new Error('bounced') })
      await worker.receive()
      for (const client of clients) client.close()
      await using own = connectTo(cluster)
      await expireLeases(own, 'filled')

      // From 0.3 to 0.6, the first 1,000 of these go to the old keys, and the rest to today's.
      const producer = open('filled')

      await producer.enqueue('delayed', { id: 'delayed', delayMs: FAR_MS })

      await producer.enqueueMany(waiting)
      for (const id of grouped) await producer.enqueue(id, { id, group: 'a/b %', priority: -1 })
      clients.at(-1)!.close()
    })
    await using client = connectTo(await member.open('today'))

    // An enqueue with the id of a dead letter revives it.
    await using letters = new Queue<string>(client, 'letters', { ttlSeconds: 60, dedupSeconds: 0 })
    await letters.enqueue('good', { id: 'x' })
    expect([await take(letters, 1), await letters.dead.count()]).toEqual([['good'], 0])

    await using queue = new Queue<string>(client, 'filled', { ttlSeconds: 60 })
    expect(await queue.length()).toBe(waiting.length + grouped.length + 2)
    expect(await queue.get('9998')).toMatchObject({ state: 'ready', value: '1' })
    expect(await queue.dead.list()).toMatchObject([{ value: 'dead', error: 'Error: bounced' }])
    const [high, middle, low] = [2, 1, 0].map((priority) =>
      waiting.filter((one) => one.priority === priority).map(({ value }) => value),
    )
    const expected = [high!, middle!, 'running', low!, grouped].flat()
    expect(await take(queue, expected.length)).toEqual(expected)
    const delayed = await queue.get('delayed')
    expect(delayed).toMatchObject({ state: 'delayed' })
    // The files of 0.1 have its longest delay, a week, and loadMember has set the clock back.
    expect(delayed!.dueMs).toBeGreaterThan(Date.now() + 6 * 86_400_000)
    await queue.changeDelay('delayed', 0)
    await queue.dead.requeue('dead')
    expect(await take(queue, 2)).toEqual(['delayed', 'dead'])
    const { kvs } = await client.kv.getAll(`filled/`)
    expect(kvs.filter(({ lease }) => lease === 0n).map(({ keyString }) => keyString)).toEqual([])
  })

  if (IS_FULL)
    test('with 450,000 items of 0.2 is whole and in order', async () => {
      const values = Array.from({ length: 450_000 }, (_, i) => `${i}`)
      await using client = connectTo(await startMember('today'))
      // A file would be too large, so these are the keys that 0.2 wrote for each batch.
      for (let i = 0; i < values.length; i += 50) {
        const puts = values.slice(i, i + 50).flatMap((value, place) => {
          const [id, text] = [value.padStart(24, '0'), JSON.stringify(value)]
          const item = { priority: 0, place, attempts: 0, bytes: text.length }
          return [
            op.put(`long/live/item/${id}`, JSON.stringify(item)),
            op.put(`long/value/${id}`, text),
          ]
        })
        await client
          .txn()
          .then(...puts)
          .commit()
      }
      await using queue = new Queue<string>(client, 'long', { ttlSeconds: 60 })
      expect(await queue.length()).toBe(values.length)
      let count = 0
      await new Promise<void>((done, reject) => {
        const handle = ({ value }: { value: string }) => {
          if (value !== values[count++]) reject(new Error(`Item ${value} came as number ${count}`))
          if (count === values.length) done()
        }
        queue.consume(handle, { concurrency: 200 })
      })
    }, 1_200_000)
})
