/** Every call with a time limit fails with the same code when the cluster refuses it. */

import { afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import { countCalls } from '../support/simulated-cluster/session-simulation.js'
import { Bed, type BedOptions } from './bed.js'
import { addRoot } from './calls/admin.js'
import { ROWS } from './calls/index.js'
import { ADDRESS } from './calls/registry.js'
import type { Prepared, Row } from './row.js'

/** A raw stream, and a call that needs no login. */
const LEFT_OUT = /^(Client\.stream|AuthClient\.status)$/
const LIMITED = ROWS.filter(
  ({ name, limit, isAlone }) => limit.includes('Ms') && !isAlone && !LEFT_OUT.test(name),
)

/** By code, the rows that can also fail with it. */
const OTHER_CODES: Record<string, RegExp> = {
  // The call needs a session that the refusal has ended.
  lost: /^(DoubleBarrier\.leave|(Election|Mutex|ReadSide|WriteSide|Semaphore)\.resume)$/,
  // Its limit can pass before the refusal of its stream is known.
  'deadline-exceeded': /^LeaseClient\.keepAliveOnce$/,
}

/**
 * The rows whose set-up leaves the client unused, so that they can be its first call. The others,
 * `prepared`, get their own bed: the backoff of their background work can outlast a short limit.
 */
const firstCalls = { coordinator: [] as Row[], standalone: [] as Row[] }
let bed: Bed
afterEach(() => bed.stop())

beforeAll(async () => {
  for (const recipes of ['coordinator', 'standalone'] as const) {
    bed = await Bed.start(1, { recipes, namespace: 'none', pipeline: 'off' })
    for (const row of LIMITED) {
      const before = countCalls(bed.own.worker)
      await bed.settle(row.setUp(bed))
      if (countCalls(bed.own.worker) === before) firstCalls[recipes].push(row)
    }
    await bed.stop()
    expect(firstCalls[recipes].length).toBeGreaterThan(LIMITED.length / 2)
  }
})

async function enableAuth(): Promise<void> {
  const { auth } = bed.other.client
  await bed.settle(addRoot(bed.other))
  await bed.settle(auth.users.add('certified'))
  await bed.settle(auth.enable())
}

const killMember = () => bed.sim.members.kill(bed.sim.members.machines[0]!)

const REFUSALS = [
  ['connection', 'unavailable', undefined, killMember],
  ['password', 'unauthenticated', { username: 'root', password: 'wrong' }, enableAuth],
  [
    'user without a password',
    'unauthenticated',
    { username: 'certified', password: 'x' },
    enableAuth,
  ],
  ['client without a user', 'unauthenticated', undefined, enableAuth],
] as const

/** Returns the code with which a call fails. */
function findCode(row: Row, { call }: Prepared, timeoutMs: number | undefined): Promise<string> {
  const limitMs = timeoutMs ?? (row.limit === 'timeoutMs' ? undefined : 5_000)
  const code = call({ limitMs }).then(
    () => 'no error',
    (error: ConclaveError) => error.code,
  )
  return Promise.race([code, bed.sleep(60_000).then(() => 'no end')])
}

describe.each(REFUSALS)('a refused %s', (_, expected, auth, refuse) => {
  async function open(options: BedOptions) {
    bed = await Bed.start(1, { ...options, namespace: 'none', client: { auth } })
  }

  test.each([
    ['first', 'coordinator', 'auto', undefined],
    ['first', 'coordinator', 'auto', 500],
    ['first', 'standalone', 'auto', undefined],
    ['first', 'standalone', 'auto', 500],
    ['later', 'coordinator', 'auto', undefined],
    ['later', 'coordinator', 'auto', 500],
    ['later', 'standalone', 'auto', 500],
    ['later', 'coordinator', 'off', 500],
    ['later', 'standalone', 'off', 500],
    ['prepared', 'coordinator', 'auto', undefined],
  ] as const)(
    `fails a %s call with ${expected} (%s, pipeline %s, limit %s)`,
    async (when, recipes, pipeline, timeoutMs) => {
      await open({ recipes, pipeline })
      const isPrepared = (row: Row) => !firstCalls[recipes].includes(row)
      const rows = LIMITED.filter((row) => isPrepared(row) === (when === 'prepared'))
      const prepared = await bed.settle(Promise.all(rows.map((row) => row.setUp(bed, 2))))
      const callAll = () =>
        bed.settle(Promise.all(rows.map((row, i) => findCode(row, prepared[i]!, timeoutMs))))
      if (when === 'later') await callAll()
      if (when === 'first') expect(countCalls(bed.own.worker)).toBe(0)
      await refuse()
      if (when !== 'first') await bed.sim.run(1_000)
      const others = (await callAll())
        .map((code, i) => [rows[i]!.name, code] as const)
        .filter(([name, code]) => code !== expected && !OTHER_CODES[code]?.test(name))
      expect(others.map((outcome) => outcome.join(': '))).toEqual([])
    },
  )

  test(`${expected === 'unavailable' ? 'only delays' : 'fails'} register`, async () => {
    await open({ pipeline: 'auto' })
    await refuse()
    const outcome = bed.own.app.register(ADDRESS).then(
      () => 'pending',
      ({ code }) => code,
    )
    expect(await bed.settle(outcome)).toBe(expected === 'unavailable' ? 'pending' : expected)
  })
})
