/** The data of the first `Coordinator` opens whole. */

import { expect, test } from '@jest/globals'
import type { Coordinator, JobInfo } from '../../../recipes/index.js'
import { startService } from '../versions.js'
import { FAR_SCHEDULE, loadMember } from './stored-data.js'
import { type StoredKey, storedKeys } from './stored-keys.js'

/** Has the characters that keys escape. */
const NAME = ['a/b,c@%', 7]

test('the keys, jobs and items of the Coordinator of 0.2 open whole', async () => {
  const declare = (app: Coordinator) =>
    app.schedule('report', FAR_SCHEDULE, () => {}, {
      catchUp: 'one',
      timeZone: 'Europe/Berlin',
      data: [1],
    })
  // The job has run once and is paused. The queue has an item in each state, with the state as its id.
  const { member, written } = await loadMember<{
    keys: StoredKey[]
    info: JobInfo
    history: unknown
  }>('0.2', 'coordinator')
  const { keys, info, history } = written
  const app = await startService('today', await member.open('today'))
  expect(await storedKeys(app.client)).toEqual(keys)
  const cron = await declare(app)
  expect(await cron.jobs()).toMatchObject([{ job: info.job, paused: info.paused }])
  expect(await cron.history('report')).toEqual(history)
  for (const id of ['dead', 'ready', 'delayed'])
    expect(await app.queue(NAME).get(id)).toMatchObject({ state: id, value: id })
})
