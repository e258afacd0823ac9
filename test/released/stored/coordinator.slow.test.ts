/** The data of the first `Coordinator` opens whole. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { Coordinator } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { OUR_COMMAND, ProcessCluster, waitFor } from '../../support/processes/process-cluster.js'
import { buildRelease, describeReleased } from '../released-build.js'
import { storedKeys } from '../stored-keys.js'
import { listJobs } from './listed-jobs.js'

/** Has the characters that keys escape. */
const NAME = ['a/b,c@%', 7]

async function open(version: string, { endpoints }: ProcessCluster) {
  const released = await (await buildRelease('0.2')).importRecipes()
  const Class = version === 'old' ? released.Coordinator : Coordinator
  const clientOptions = { log: silentLog, timeoutMs: 30_000 }
  const app = new Class({ service: 'orders', instance: version, endpoints, clientOptions })
  cleanups.push(() => app.close())
  await app.ready()
  return app
}

describeReleased('the Coordinator of 0.2', () => {
  test('its keys, jobs and items open whole', async () => {
    const { server } = await buildRelease('0.2')
    const cluster = await ProcessCluster.start(1, { server })
    cleanups.push(() => cluster.stop())
    const declare = (app: Coordinator) =>
      app.schedule('report', '0 3 29 2 *', () => {}, {
        catchUp: 'one',
        timeZone: 'Europe/Berlin',
        data: [1],
      })
    const [old, app] = [await open('old', cluster), await open('new', cluster)]
    const oldCron = await declare(old)
    await oldCron.trigger('report')
    await waitFor('the run', async () => (await oldCron.history('report')).length === 1)
    await oldCron.pause({ job: 'report', note: 'audit' })
    const [[info], history] = [await listJobs(oldCron), await oldCron.history('report')]
    const mails = old.queue<string>(NAME, { attemptsMax: 1 })
    for (const id of ['dead', 'ready']) await mails.enqueue(id, { id })
    await mails.enqueue('delayed', { id: 'delayed', delayMs: 3_600_000 })
    await (await mails.receive()).nack()
    await old.close()
    const written = await storedKeys(app.client)

    await cluster.members[0]!.end('SIGKILL')
    cluster.members[0]!.start({ server: OUR_COMMAND })
    expect(await storedKeys(app.client)).toEqual(written)
    const cron = await declare(app)
    expect(await cron.jobs()).toMatchObject([{ job: info!.job, paused: info!.paused }])
    expect(await cron.history('report')).toEqual(history)
    for (const id of ['dead', 'ready', 'delayed'])
      expect(await app.queue(NAME).get(id)).toMatchObject({ state: id, value: id })
  })
})
