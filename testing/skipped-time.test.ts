/** The test clock moves delays, backoff and rates. */

import { describe, expect, test } from '@jest/globals'
import { silentLog } from '../client/host/log.js'
import { Cron } from '../recipes/index.js'
import { cleanups } from '../test/support/cleanups.js'
import { startTestCoordinator } from './index.js'

const HOUR_MS = 3_600_000
const RETRY = { attemptsMax: 3, backoffMinMs: HOUR_MS, backoffMaxMs: HOUR_MS }

/** Records the calls of a handler. */
function createCalls() {
  const values: unknown[] = []
  let added = Promise.withResolvers<void>()
  return {
    values,
    add(value: unknown) {
      values.push(value)
      added.resolve()
      added = Promise.withResolvers()
    },
    async reach(count: number) {
      while (values.length < count) await added.promise
    },
  }
}

describe.each([1, 3])('with %i members', (size) => {
  async function start() {
    const options = { cluster: { size }, clientOptions: { log: silentLog } }
    const started = await startTestCoordinator(options)
    cleanups.push(started.stop)
    return { ...started, apps: [started.app, started.addReplica()], calls: createCalls() }
  }

  test('delayed items run when their time has been skipped, and locks stay held', async () => {
    const { app, apps, clock, calls } = await start()
    const lock = await app.lock('held')
    await app.queue('mails').enqueue('before', { delayMs: 2 * HOUR_MS })
    for (const one of apps) one.queue('mails').consume(({ value }) => calls.add(value))
    await app.queue('mails').run('now')
    await app.queue('mails').enqueue('long', { delayMs: 3 * HOUR_MS, group: 'a' })
    await app.queue('mails').enqueue('short', { delayMs: 300_000 })
    for (const count of [2, 3, 4]) {
      await clock.advance(HOUR_MS)
      await calls.reach(count)
      expect(calls.values).toEqual(['now', 'short', 'before', 'long'].slice(0, count))
    }
    expect(lock.held).toBe(true)
  })

  test('a consumer that was paused while the clock moved gets its item', async () => {
    const { app, apps, cluster, clock, calls } = await start()
    app.queue('mails').consume(({ value }) => calls.add(value))
    await app.queue('mails').run('now')
    cluster.process(app.instance).pause()
    await apps[1]!.queue('mails').enqueue('later', { delayMs: HOUR_MS })
    await clock.advance(HOUR_MS)
    cluster.process(app.instance).resume()
    await calls.reach(2)
    expect(calls.values).toEqual(['now', 'later'])
  })

  test('an item is retried, also if the clock moves as soon as its handler has run', async () => {
    const { app, apps, clock, calls } = await start()
    for (const one of apps)
      one.queue('mails', RETRY).consume(({ attempt }) => {
        calls.add(attempt)
        throw new Error('try later')
      })
    await app.queue('mails', RETRY).enqueue('welcome')
    for (const count of [1, 2]) {
      await calls.reach(count)
      await clock.advance(HOUR_MS)
    }
    await calls.reach(3)
    expect(calls.values).toEqual([1, 2, 3])
  })

  test('the rate of a queue allows more items in each interval', async () => {
    const { app, apps, clock, calls } = await start()
    await app.queue('mails').setLimits({ rate: { limit: 2, intervalMs: HOUR_MS } })
    for (const one of apps) one.queue('mails').consume(({ value }) => calls.add(value))
    for (let i = 0; i < 6; i++) await app.queue('mails').enqueue(i)
    for (const count of [2, 4, 6]) {
      await calls.reach(count)
      await clock.advance(HOUR_MS / 2)
      expect(calls.values).toHaveLength(count)
      await clock.advance(HOUR_MS / 2)
    }
  })

  test('a limiter refills, and serves the calls that wait', async () => {
    const { apps, clock, calls } = await start()
    const limiters = apps.map((one) => one.limiter('logins', { limit: 1, intervalMs: HOUR_MS }))
    await limiters[0]!.acquire()
    for (const limiter of limiters) void limiter.acquire().then(calls.add)
    for (const count of [1, 2]) {
      await clock.advance(HOUR_MS + 1_000)
      expect(calls.values).toHaveLength(count)
    }
    expect(await limiters[0]!.tryAcquire()).toBe(false)
    await clock.advance(HOUR_MS)
    expect(await limiters[0]!.tryAcquire()).toBe(true)
  })

  test('a job is retried, also on a Cron that the test has created', async () => {
    const { app, clock, calls } = await start()
    await using cron = new Cron(app.client, 'own').handle('report', () => {
      throw new Error('no ink')
    })
    cron.on('retried', ({ record }) => calls.add(record.attempt))
    cron.on('finished', ({ attempt }) => calls.add(attempt))
    await cron.start()
    await cron.put({ name: 'report', ...RETRY })
    await cron.trigger('report')
    for (const count of [1, 2]) {
      await calls.reach(count)
      await clock.advance(HOUR_MS)
    }
    await calls.reach(3)
    expect(calls.values).toEqual([1, 2, 3])
  })
})
