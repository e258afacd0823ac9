/** The last release and this version share `once`, locks, limits, configurations and topics. */

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased } from '../released-build.js'
import { DEPLOYS, getServer, startService } from '../versions.js'

/** Has the characters that keys escape. */
const NAME = ['a/b,c@%', 7]

describeReleased('a Coordinator', () => {
  describe.each(DEPLOYS)('of %s, with a member and a service of %s', (from, to) => {
    let cluster: ProcessCluster
    beforeAll(async () => {
      cluster = await ProcessCluster.start(1, {
        server: await getServer(to),
        flags: ['--storage=memory'],
      })
    })
    afterAll(() => cluster?.stop())
    const startBoth = () => Promise.all([startService(from, cluster), startService(to, cluster)])

    test.each([{}, { shared: true, keepMs: 3_600_000 }])('runs work once: %j', async (options) => {
      const [first, second] = await startBoth()
      const running = new Promise<(result: unknown) => void>((started, fail) => {
        first.once(NAME, () => new Promise(started), options).catch(fail)
      })
      const finish = await running
      const again = (more = {}) => second.once(NAME, () => 'again', { ...options, ...more })
      const waiting = again()
      const refusal = await again({ waitMs: 0 }).catch(({ code }) => code)
      finish({ paid: true })
      expect([refusal, await waiting, await again()]).toEqual([
        'busy',
        { paid: true },
        { paid: true },
      ])
    })

    test('repeats work that has failed, but not work without a stored result', async () => {
      const [first, second] = await startBoth()
      await expect(first.once('failed', () => Promise.reject(new Error('no')))).rejects.toThrow(
        'no',
      )
      expect(await second.once('failed', () => 'again')).toBe('again')
      await first.once('nothing', () => {})
      expect(await second.once('nothing', () => 'again')).toBeUndefined()
      const invalid = { code: 'invalid-value' }
      await expect(first.once('no JSON', () => 1n)).rejects.toMatchObject(invalid)
      await expect(second.once('no JSON', () => 'again')).rejects.toMatchObject(invalid)
    })

    test('excludes a lock of the other version with lockAll', async () => {
      const apps = await startBoth()
      const [today, other] = from === 'today' ? apps : [apps[1], apps[0]]
      const refusal = today.lockAll(['z', NAME], () => other.lock(NAME, { waitMs: 0 }))
      await expect(refusal).rejects.toMatchObject({ code: 'busy' })
      const call = other.lock('z', () => today.lockAll(['z', NAME], () => {}, { waitMs: 0 }))
      await expect(call).rejects.toMatchObject({ code: 'busy' })
    })

    test('shares the permits and the override of a limiter', async () => {
      const rate = { limit: 4, intervalMs: 3_600_000 }
      const [first, second] = (await startBoth()).map((app) => app.limiter('mails', rate))
      const take = async (one: typeof first) => (await one!.take()).remaining
      expect([await take(first), await take(second), await take(first)]).toEqual([3, 2, 1])
      await first!.setLimit({ ...rate, limit: 7 })
      // The last release adds no permits to a limiter in use.
      expect(await second!.available()).toBe(from === 'today' ? 4 : 1)
      expect(second!.limit).toBe(7)
    })

    test.each([{}, { burst: true }])(
      'shares a limit that one version raises: %j',
      async ({ burst }) => {
        const apps = await startBoth()
        const [today, other] = from === 'today' ? apps : [apps[1], apps[0]]
        const open = (app: typeof today, limit: number) =>
          app.limiter(['plan', `${burst}`], {
            limit,
            intervalMs: 86_400_000,
            ...(burst && { burst: limit }),
          })
        await open(other, 10).take({ permits: 10 })
        expect(await open(today, 30).take({ permits: 4 })).toMatchObject({ remaining: 16 })
        const calls = Array.from({ length: 20 }, (_, i) => open(apps[i % 2]!, 30).tryAcquire())
        expect((await Promise.all(calls)).filter(Boolean)).toHaveLength(16)
        expect(await open(other, 10).tryAcquire()).toBe(false)
      },
    )

    test('follows the retention and the cursor that this version has stored', async () => {
      const apps = await startBoth()
      const [today, other] = from === 'today' ? apps : [apps[1], apps[0]]
      const topic = today.topic('week', { retention: { ageMs: 7 * 86_400_000 } })
      const handled = Promise.withResolvers()
      const listener = await topic.listen(handled.resolve, { from: topic.cursor('c') })
      const revision = await topic.publish('first')
      await handled.promise
      await listener.close()
      expect(await other.topic('week').cursor('c').position()).toBe(revision)
      await other.topic('week').cursor('c').forget()
      await Promise.all(Array.from({ length: 1_100 }, (_, i) => other.topic('week').publish(i)))
      expect(await topic.length()).toBe(1_101)
    })

    test('shares a semaphore, a limiter, a configuration and a topic', async () => {
      const [first, second] = await startBoth()
      const permit = await first.semaphore(NAME, { limit: 1 }).acquire()
      expect(await second.semaphore(NAME, { limit: 1 }).tryAcquire()).toBeUndefined()
      await permit.release()

      const rate = { limit: 1, intervalMs: 3_600_000 }
      await first.limiter(NAME, rate).acquire()
      expect(await second.limiter(NAME, rate).tryAcquire()).toBe(false)

      const config = second.config(NAME, { default: 0 })
      await config.ready()
      await first.config(NAME, { default: 0 }).update(() => 7)
      await waitFor('the configuration', () => config.get() === 7)

      await first.topic(NAME).publish('news')
      const messages = second.topic(NAME).subscribe({ from: 'oldest' })[Symbol.asyncIterator]()
      expect((await messages.next()).value).toMatchObject({ value: 'news' })

      for await (const _ of second.topic(NAME).subscribe({ from: second.topic(NAME).cursor('c') }))
        break
      const cursor = first.topic(NAME).cursor('c')
      for await (const message of first.topic(NAME).subscribe({ from: cursor })) {
        expect(message).toMatchObject({ value: 'news', missed: undefined })
        expect(message.publishedMs).toBeGreaterThan(0)
        await cursor.ack(message)
        break
      }
      expect(await second.topic(NAME).cursor('c').position()).toBeGreaterThan(0)
    })
  })
})
