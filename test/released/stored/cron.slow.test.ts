/** A cron group that 0.1 has stored opens whole. */

import { expect, test } from '@jest/globals'
import { connect, type Logger } from '../../../client/index.js'
import { Cron, type CronJob, type JobInfo } from '../../../recipes/index.js'
import { cleanups } from '../../support/cleanups.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { loadMember } from './stored-data.js'

/** What 0.1 returned for its jobs: the list, and each job's history and next three ticks. */
interface Written {
  readonly jobs: JobInfo[]
  readonly byName: Record<string, { history: unknown; next: number[] }>
}

const waitForRuns = (cron: Cron, job: string, count: number) =>
  waitFor(`${count} runs of ${job}`, async () => (await cron.history(job)).length >= count)

test('jobs, pauses and history open whole, and the same puts change only the defaults', async () => {
  const retry = { attemptsMax: 2, backoffMinMs: 1 }
  const jobs: CronJob[] = [
    {
      name: 'daily',
      schedule: ' 0 0  6 1 1 * 2097-2099 ',
      timeZone: 'Europe/Berlin',
      data: { a: [1] },
    },
    { name: 'abbreviated', schedule: '0 0 9 15 7 * 2097-2099', timeZone: 'BST', handler: 'daily' },
    { name: 'quartz', schedule: '0 15 10 ? 2 6L 2097-2099', nodes: 2, tags: { zone: 'a' } },
    { name: 'done', runInMs: 0, handler: 'daily' },
    { name: 'failed', runInMs: 0, ...retry },
    { name: 'follower', after: { job: 'failed', on: 'failure' }, handler: 'daily' },
  ]
  // The last three jobs have run. 'daily' is paused, and has a trigger that waits.
  const { member, written } = await loadMember<Written>('0.1-second', 'cron')
  const logged: string[] = []
  const warn = (line: string) => logged.push(line)
  const log: Logger = { debug() {}, info() {}, warn, error: warn }
  const { endpoints } = await member.open('today')
  const open = () => {
    const client = connect({ endpoints, log })
    const cron = new Cron(client, 'stored')
    cleanups.push(() => cron.close({ drainMs: 0 }).finally(() => client.close()))
    return cron
  }

  const current = open()
  expect(await current.jobs()).toEqual(written.jobs)
  for (const job of jobs) {
    const { history, next } = written.byName[`${job.name}`]!
    expect(await current.history(job.name)).toEqual(history)
    expect(await current.next(job.name, 3)).toEqual(next)
    expect(await current.put(job)).toBe((job.schedule ?? job.attemptsMax) !== undefined)
  }
  expect(logged.join('\n')).toMatch(/Job 'abbreviated'.*Asia\/Dhaka.*Europe\/London/)

  logged.length = 0
  const ran: string[] = []
  const node = open()
  for (const name of ['daily', 'failed']) node.handle(name, ({ job }) => ran.push(job))
  await node.start()
  await node.trigger('abbreviated')
  for (const name of ['daily', 'abbreviated']) await waitForRuns(node, name, 1)
  expect(ran.sort()).toEqual(['abbreviated', 'daily'])
  expect(logged).toEqual([expect.stringMatching(/'BST' is an abbreviation/)])
  expect(await node.history('failed')).toMatchObject([{ error: 'no paper', attempt: 2 }])
})
