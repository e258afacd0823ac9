/** Unknown cron options are rejected, and the error suggests the right name. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { optionPlaces } from '../../../test/support/docs/option-places.js'
import { CronSimulation } from '../../../test/support/simulated-cluster/cron-simulation.js'
import { distribute, scheduleOn } from '../../adapters/node-cron/node-cron.js'
import { Cron, newGoJob, parseSchedule, RunCoordinator } from '../../index.js'

let sim: CronSimulation
let cron: Cron
/** Misspelled options, which the types reject. */
type Wrong = never

beforeAll(async () => {
  sim = await CronSimulation.start()
  cron = sim.createNode('a').cron
})
afterAll(() => sim.stop())

const CASES: [string, string, (options: Wrong) => unknown][] = [
  [
    'timezone',
    'timeZone',
    (o) => cron.put({ ...{ name: 'a', schedule: '* * * * *' }, ...(o as object) }),
  ],
  [
    'handlerTimeout',
    'handlerTimeoutMs',
    (o) => cron.add({ ...{ name: 'a', schedule: '* * * * *' }, ...(o as object) }),
  ],
  ['attemptMax', 'attemptsMax', (o) => cron.put({ name: 'a', ...(o as object) })],
  [
    'jobs',
    'job',
    (o) => cron.put({ name: 'a', after: { ...{ on: 'end' }, ...(o as object) } as never }),
  ],
  ['timeout', 'timeoutMs', (o) => cron.put({ name: 'a' }, o)],
  ['timeout', 'timeoutMs', (o) => cron.add({ name: 'a' }, o)],
  ['timeout', 'timeoutMs', (o) => cron.remove('a', o)],
  ['jobs', 'job', (o) => cron.pause(o)],
  ['jobs', 'job', (o) => cron.resume(o)],
  ['overlaps', 'overlap', (o) => cron.trigger('a', o)],
  ['timeout', 'timeoutMs', (o) => cron.cancel('a', o)],
  ['overlaps', 'overlap', (o) => cron.backfill('a', 1, 2, o)],
  ['timeout', 'timeoutMs', (o) => cron.jobs(o)],
  ['timeout', 'timeoutMs', (o) => cron.next('a', 1, o)],
  ['limits', 'limit', (o) => cron.history('a', o)],
  ['timeout', 'timeoutMs', (o) => cron.start(o)],
  ['drain', 'drainMs', (o) => cron.close(o)],
  ['ttlSecond', 'ttlSeconds', (o) => new Cron(cron.client, 'g', o)],
  ['ttlSecond', 'ttlSeconds', (o) => newGoJob(cron.client, 'g', 'n', o)],
  ['timezone', 'timeZone', (o) => parseSchedule('* * * * *', o)],
  ['timeout', 'timeoutMs', (o) => new RunCoordinator(cron.client, o)],
  ['timeout', 'timeoutMs', (o) => distribute(cron.client, o)],
  [
    'timeZone',
    'timezone',
    (o) => scheduleOn(cron.client, '* * * * *', () => {}, { ...{ name: 'a' }, ...(o as object) }),
  ],
]

test.each(CASES)('%s is rejected, and %s is suggested (%#)', async (name, suggestion, call) => {
  const calling = (async () => call({ [name]: 1 } as Wrong))()
  const { code, message } = await sim.failure(calling)
  expect({ code, message }).toEqual({
    code: 'invalid-argument',
    message: expect.stringMatching(
      new RegExp(`\\b${name}'.* Did you mean '[\\w.]*\\b${suggestion}'`),
    ),
  })
})

test('the cases above cover every call that takes options', () => {
  const source = CASES.map(([, , call]) => String(call)).join('\n')
  const places = optionPlaces(process.cwd(), 'recipes/index.ts').filter((place) =>
    /^(Cron|RunCoordinator|GoJob|newGoJob|parseSchedule)\b/.test(place),
  )
  expect(places.length).toBeGreaterThan(9)
  for (const place of places) expect(source).toContain(place.split('.').at(-1))
})
