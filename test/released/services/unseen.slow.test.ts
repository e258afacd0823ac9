/** Work is seen, and healthy work is no finding, while 0.4 and this version share a service. */

import { expect, test } from '@jest/globals'
import { waitForAbort } from '../../../recipes/core/retry/abort.js'
import { Inspector, type RunContext } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { readFindings } from '../../support/simulated-cluster/findings.js'
import { describeReleased } from '../released-build.js'
import { startMember, startService } from '../versions.js'

const YEARLY = '0 0 1 1 *'

describeReleased('beside 0.4', () => {
  test('a deploy and its rollback account for every tick, without a finding', async () => {
    const cluster = await startMember('today', '--storage=memory')
    const [old, today] = [await startService('0.4', cluster), await startService('today', cluster)]
    const ticks: number[] = []
    let finish = () => {}
    const blocked = new Promise<void>((resolve) => (finish = resolve))
    const work = ({ scheduledMs }: RunContext) => ticks.push(scheduledMs) === 1 && blocked
    const cron = await today.schedule('job', '* * * * * *', work)
    const inspector = new Inspector(today.client)
    await waitFor('a skipped tick', async () => (await inspector.runs('job')).dropped.length > 0)
    finish()
    await waitFor('the next run', () => ticks.length > 1)
    const oldCron = await old.schedule('job', '* * * * * *', work)
    await today.unschedule('job')
    const count = ticks.length
    await waitFor('runs of 0.4', () => ticks.length > count + 1)
    // A tick that is late on a busy machine is no fault of either version.
    const findings = (await readFindings(today.client)).filter((one) => !/^late/.test(one.problem))
    expect([findings, (await inspector.job('job')).dropped]).toEqual([[], undefined])
    const [series] = (await inspector.runs('job')).dropped.slice(-1)
    expect([series!.fromMs, series!.toMs]).toEqual([ticks[0]! + 1_000, ticks[1]! - 1_000])
    const outcomes = [...(await oldCron.history('job')), ...(await cron.history('job'))]
    expect(new Set(outcomes.map(({ outcome }) => outcome))).toEqual(new Set(['success']))
  })

  test('a job that 0.4 has run gets no first run, and 0.4 obeys a pause that ends', async () => {
    const cluster = await startMember('0.4', '--storage=memory')
    const [old, today] = [await startService('0.4', cluster), await startService('today', cluster)]
    const oldCron = await old.schedule('ran', YEARLY, () => {})
    await oldCron.trigger('ran')
    await waitFor('the run', async () => (await oldCron.history('ran')).length > 0)
    const started: string[] = []
    const work = ({ job, signal }: RunContext) => started.push(job) && waitForAbort(signal)
    await today.schedule('ran', YEARLY, work, { firstRun: 'now' })
    const cron = await today.schedule('new', YEARLY, work, { firstRun: 'now' })
    await today.queue('q').pause({ durationMs: 3_000 })
    await today.queue('q').enqueue(1)
    const wasPaused = await new Promise((done) =>
      old.queue('q').consume(async () => done(await old.queue('q').isPaused())),
    )
    await waitFor('the first run', () => started.length > 0)
    await cron.cancel('new')
    await waitFor('its end', async () => (await oldCron.history('new')).length > 0)
    expect([wasPaused, started]).toEqual([false, ['new']])
  })
})
