/**
 * Asking for more never gives less. Each value of a limit, count or duration must give all that it
 * promises, and so at least what a lower one does: beside the defaults of other options, far above
 * its own default, and after a lower value has been used up.
 */

import { ok } from 'node:assert'
import { expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import type { SeededRandom } from '../support/random.js'
import { ROWS } from './calls/index.js'
import { CLIENT_PROBES } from './limits/client.js'
import { CRON_PROBES } from './limits/cron.js'
import { LOCK_PROBES } from './limits/locks.js'
import { MESSAGE_PROBES } from './limits/messages.js'
import { type Probe, RETRY_PAUSE_MS } from './limits/probe.js'
import { QUEUE_PROBES } from './limits/queue.js'
import { REGISTRY_PROBES } from './limits/registry.js'
import { listPublicCalls } from './public-calls.js'
import { nothing, rows } from './row.js'
import { oneByOne, runLaw } from './run-law.js'
import type { Scene } from './scene.js'

const PROBES = {
  ...CLIENT_PROBES,
  ...LOCK_PROBES,
  ...MESSAGE_PROBES,
  ...QUEUE_PROBES,
  ...CRON_PROBES,
  ...REGISTRY_PROBES,
}

/** By reason, patterns for the whole names of numbers that are no limits. */
const NO_LIMITS: Record<string, string[]> = {
  'names a revision, a time, a port or a value': [
    '.+[.(](revision|(min|max)?(Create|Mod|mod|start)Revision|version|port|fencingToken|from|first)\\)?',
    '.+[.(](start|end|runAt|from|to|time|at|after|before)Ms\\)?',
    'Counter\\..+',
  ],
  'ranks things or divides a share, so that more for one is less for another': [
    '.+\\.(priority|weight)',
    'ServiceOptions\\.protectThreshold',
  ],
  'belongs to a result, an error or a port, which a program can also create': [
    '(Delete|Put|Range)Result\\..+|(Header|Lease|Keyspace|FailureCause|StandardIssue|SourceTerms|Clock|Random)\\..+',
    '\\w+Error(Options)?[.(].+',
  ],
}

/** The test of all rows covers these. */
const TIME_LIMITS = ['RequestOptions.timeoutMs', 'WaitOptions.timeoutMs', 'CacheWait.timeoutMs']

/** Longer than the client's own time limit, and shorter than the life of a session. */
const OUTAGE_MS = 8_500

/** Limits without a probe, with the reason. */
const EXEMPT: Record<string, string> = {
  'ConnectOptions.connectTimeoutMs': 'only real sockets have it',
  'ConnectOptions.keepAliveIntervalMs': 'only real sockets have it',
  'ConnectOptions.keepAliveTimeoutMs': 'only real sockets have it',
  'ServiceOptions.blockedMsMax': 'it needs an instance that accepts real connections',
}

test('every number that a program can pass has a probe, or a reason to have none', () => {
  const numbers = new Set<string>()
  listPublicCalls((name) => numbers.add(name))
  const patterns = Object.values(NO_LIMITS).flatMap((all) =>
    all.map((one) => new RegExp(`^(${one})$`)),
  )
  const limits = [...numbers].filter((name) => !patterns.some((pattern) => pattern.test(name)))
  const probed = new Set(Object.keys(PROBES).map((name) => name.split(' ')[0]!))
  expect([...probed, ...TIME_LIMITS, ...Object.keys(EXEMPT)].sort()).toEqual(limits.sort())
})

/** Draws a whole number, with the same chance for each order of magnitude. */
function draw(random: SeededRandom, min: number, max: number): number {
  return Math.round(min * (max / min) ** random.next())
}

async function check({ min, max, demand, share, slack, measure }: Probe, s: Scene): Promise<void> {
  const { random } = s
  const value = random.pick([
    max,
    draw(random, min, max),
    ...Array(2).fill(draw(random, min, Math.min(max, 2 * demand))),
  ])
  const earlier = draw(random, min, Math.max(min, Math.min(value, demand) - 1))
  const got = await measure(s, value, earlier)
  ok(
    got >= Math.min(share * value, share * demand) - slack,
    `${value} gives ${got}, after ${earlier}`,
  )
}

test('each limit, count and duration gives what it promises', () =>
  runLaw({
    rows: Object.entries(PROBES).flatMap(([name, probe]) =>
      rows('', 'writes alone', nothing, { [name]: (_, c) => check(probe, c) }),
    ),
    bed: { namespace: 'none' },
    check: oneByOne(async (row, { bed }) => {
      const { call } = await bed.settle(row.setUp(bed))
      await bed.settle(call(), 600_000)
    }),
  }))

test('no call gives up on a cluster that is away before its timeoutMs', () =>
  runLaw({
    rows: ROWS.filter(({ limit }) => limit.startsWith('timeoutMs')),
    check: async ({ bed, rows, random, convict }) => {
      const prepared = []
      for (const row of rows) prepared.push({ row, ...(await bed.settle(row.setUp(bed))) })
      bed.sim.cut(bed.own.worker)
      const startMs = bed.sim.now
      for (const { row, call } of prepared) {
        const limitMs = random.pick([draw(random, 100, OUTAGE_MS), OUTAGE_MS, 2 ** 32])
        call({ limitMs }).catch((error: ConclaveError) => {
          const elapsedMs = bed.sim.now - startMs
          // A stream, or a call to one member, is never retried.
          if (elapsedMs > 0 && elapsedMs < Math.min(limitMs, OUTAGE_MS) - RETRY_PAUSE_MS)
            convict(row, `${limitMs} gives ${elapsedMs}: ${error}`)
        })
      }
      await bed.sim.run(OUTAGE_MS)
    },
  }))
