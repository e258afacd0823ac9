/** Tests coordinators on a test cluster, their clock, and fake timers. */

import { once } from 'node:events'
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { silentLog } from '../client/host/log.js'
import { Cron } from '../recipes/index.js'
import { cleanups } from '../test/support/cleanups.js'
import { startTestCoordinator } from './index.js'

const DAY_MS = 86_400_000

async function start() {
  const started = await startTestCoordinator({ clientOptions: { log: silentLog } })
  cleanups.push(started.stop)
  return started
}

describe('the clock', () => {
  test('runs a nightly job once a night on one of the replicas, and locks stay held', async () => {
    const { app, clock, addReplica } = await start()
    const ticks: number[] = []
    for (const replica of [app, addReplica(), addReplica()])
      await replica.schedule('report', '0 3 * * *', (run) => void ticks.push(run.scheduledMs))
    const lock = await app.lock('held')
    const first = await clock.runNext('report')
    await clock.runNext('report')
    expect(first.outcome).toBe('success')
    expect(first.scheduledMs % DAY_MS).toBe(DAY_MS / 8)
    expect(ticks).toEqual([first.scheduledMs, first.scheduledMs + DAY_MS])
    expect(lock.signal.aborted).toBe(false)
  })

  test('skips jitter and the delays of retries, and returns the failure', async () => {
    const { app, clock } = await start()
    const options = { jitterMs: 3_600_000, attemptsMax: 3, backoffMinMs: 60_000 }
    void app.schedule(['report', 1], '@daily', () => Promise.reject(new Error('no ink')), options)
    const { outcome, attempt, error } = await clock.runNext(['report', 1])
    expect({ outcome, attempt }).toEqual({ outcome: 'failure', attempt: 3 })
    expect(error).toContain('no ink')
  })

  test('runs a job that reschedule has declared and changed', async () => {
    const { app, clock } = await start()
    for (const hour of [3, 6]) {
      await app.reschedule('report', `0 ${hour} * * *`, () => {})
      expect((await clock.runNext('report')).scheduledMs % DAY_MS).toBe((hour * DAY_MS) / 24)
    }
  })

  test('runs the dynamic jobs of a service, and of a Cron on its client', async () => {
    const { app, clock } = await start()
    await using own = new Cron(app.client, 'reminders')
    for (const cron of [await app.schedule('report', '@manually', () => {}), own]) {
      await cron.handle('remind', () => {}).start()
      const name = `ann/${cron.group}`
      await cron.put({ name, runInMs: DAY_MS, handler: 'remind', removeWhenDone: true })
      expect(await clock.runNext(name)).toMatchObject({ job: name, outcome: 'success' })
    }
  })

  test('says why a job cannot run', async () => {
    const { app, clock } = await start()
    let started = () => {}
    let finish = () => {}
    const cron = await app.schedule('report', '@daily', () => {
      started()
      return new Promise<void>((resolve) => (finish = resolve))
    })
    await expect(clock.runNext('reprot')).rejects.toThrow("Jobs: 'report'")
    await expect(clock.advance(-1)).rejects.toMatchObject({ code: 'invalid-argument' })
    const running = new Promise<void>((resolve) => (started = resolve))
    await clock.advance(DAY_MS - (clock.now() % DAY_MS))
    await running
    await expect(clock.runNext('report')).rejects.toThrow('an earlier run is active')
    finish()
    await cron.pause({ job: 'report' })
    await expect(clock.runNext('report')).rejects.toThrow('is paused')
  })
})

describe.each(['running', 'isolated', 'paused'])('the lease of a replica that is %s', (state) => {
  test('expires on request, and what it held moves on', async () => {
    const { app, cluster, clock, addReplica } = await start()
    const events: string[] = []
    const [led, moved, ran, reran] = Array.from({ length: 4 }, () => Promise.withResolvers<void>())
    app.lead('indexer', ({ signal }) => {
      signal.addEventListener('abort', () => events.push('aborted'))
      led!.resolve()
    })
    app.queue('mails').consume(async ({ signal }) => {
      ran!.resolve()
      await once(signal, 'abort')
    })
    await app.queue('mails').enqueue('welcome')
    await app.register({ port: 80 })
    const lock = await app.lock('order')
    await Promise.all([led!.promise, ran!.promise])
    const other = addReplica()
    const own = await other.lock('other')
    other.lead('indexer', () => {
      events.push('moved')
      moved!.resolve()
    })
    other.queue('mails').consume(() => reran!.resolve())
    const process = cluster.process(app.instance)
    if (state === 'isolated') cluster.isolate(process)
    if (state === 'paused') process.pause()

    await clock.expireLease(app)

    expect(lock.signal.aborted).toBe(state !== 'paused')
    const next = await other.lock('order', { waitMs: 0 })
    expect(next.fencingToken).toBeGreaterThan(lock.fencingToken)
    await moved!.promise
    if (state !== 'running') await reran!.promise
    process.resume()
    expect(events).toEqual(state === 'paused' ? ['moved', 'aborted'] : ['aborted', 'moved'])
    expect([lock.signal.aborted, own.signal.aborted]).toEqual([true, false])
    cluster.heal()
    expect(await app.lock('again', () => 'held')).toBe('held')
  })
})

test('an option that is undefined has its default', async () => {
  const options = { service: undefined, cluster: { size: undefined }, clientOptions: undefined }
  await using started = await startTestCoordinator(options)
  const replica = started.addReplica({ service: undefined })
  expect([replica.service, started.cluster.members.length]).toEqual(['test', 1])
  const healthOptions = { everyMs: undefined, timeoutMs: undefined }
  await replica.register({ port: 80, health: () => true, healthOptions })
})

test('stop() closes every replica, even one that is cut off', async () => {
  const { app, cluster, addReplica, stop } = await start()
  const other = addReplica({ service: 'billing' })
  await other.lock('a')
  cluster.isolate(cluster.process(other.instance))
  await stop()
  expect([app.closed, other.closed, cluster.members[0]!.isUp]).toEqual([true, true, false])
  expect(addReplica).toThrow('has been stopped')
})

describe('fake timers', () => {
  afterEach(() => void jest.useRealTimers())

  test.each(['before', 'after'])(
    'that begin %s the start stop no lock and no job',
    async (when) => {
      if (when === 'before') jest.useFakeTimers()
      const { app, clock, addReplica, stop } = await start()
      if (when === 'after') jest.useFakeTimers()
      const busy = app.lock('a', () => addReplica().lock('a', { waitMs: 5 }))
      await expect(busy).rejects.toMatchObject({ code: 'busy' })
      await app.schedule('report', '@daily', () => {})
      expect((await clock.runNext('report')).outcome).toBe('success')
      await stop()
      expect(jest.getTimerCount()).toBe(0)
    },
  )
})
