/** The calls of the table succeed in a healthy cluster, and the facts of their rows are true. */

import { expect, test } from '@jest/globals'
import { countCalls } from '../support/simulated-cluster/session-simulation.js'
import { ROWS } from './calls/index.js'
import { oneByOne, runLaw } from './run-law.js'
import { listChanges } from './snapshot.js'

/** Time in which background work has its effect, in milliseconds. */
const BACKGROUND_MS = 2_000
const CALLERS = 30
const LEASE_CALLS = /^(LeaseClient|Session|Coordinator\.ready)/

test('each call has the effect, the callback and the value that its row declares', () =>
  runLaw({
    rows: ROWS,
    rowsPerBedMax: 1,
    check: oneByOne(async (row, { bed }) => {
      const { call, readBack } = await bed.settle(row.setUp(bed))
      await bed.sim.run(BACKGROUND_MS)
      const isWrite = row.effect === 'writes' || row.effect === 'produces'
      const before = bed.snapshot()
      const requests = countCalls(bed.own.worker)
      const value = { seed: bed.seed, list: [1, 'two', null] }
      let hasRun = false
      const callback = () => {
        hasRun = true
        return value
      }
      const result = await bed.settle(call({ value, callback }), row.effect === 'local' ? 0 : 9_000)
      if (row.effect === 'local') expect(countCalls(bed.own.worker)).toBe(requests)
      // These results say that a call has found nothing to do.
      if (isWrite) expect([false, 0]).not.toContain(result)
      if (row.callback !== 'handler') expect(hasRun).toBe(row.callback !== 'none')
      await bed.sim.run(BACKGROUND_MS)
      expect(hasRun).toBe(row.callback !== 'none')
      const changes = listChanges(before, bed.snapshot())
      // The first write on a pipeline grants a lease, even if it changes nothing.
      const counts = (name: string) => !name.startsWith('lease') || LEASE_CALLS.test(row.method)
      if (isWrite) expect(changes.filter(counts)).not.toEqual([])
      else expect(changes).toEqual([])
      const stored = readBack && (await bed.settle(readBack()))
      expect(stored).toEqual(row.value === 'none' ? undefined : value)
    }),
  }))

test(`${CALLERS} concurrent calls succeed with a limit and a signal, in a shared cluster`, () =>
  runLaw({
    rows: ROWS,
    check: oneByOne(async (row, { bed }) => {
      const length = row.isSingle ? 1 : CALLERS
      const { call } = await bed.settle(row.setUp(bed, length))
      const inputs = { limitMs: 30_000, signal: new AbortController().signal }
      await bed.settle(Promise.all(Array.from({ length }, () => call(inputs))))
    }),
  }))
