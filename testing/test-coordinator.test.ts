/** Tests coordinators on a test cluster, their clock, and fake timers. */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { silentLog } from '../client/host/log.js'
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
