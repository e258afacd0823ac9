/** Tests for the totals, reports and progress of batches. */

import { describe, expect, test } from '@jest/globals'
import { paintFor } from '../../support/paint.js'
import { createFailedResult, type JobOutcome } from './job.js'
import { formatDuration, Progress } from './progress.js'
import { formatBrokenRules, formatFailure, formatReport, getRerunCommand } from './report.js'
import { Tally } from './tally.js'

const plain = paintFor({})

const material = { material: { reads: 700 }, lockOverlap: { grants: 1, longestMs: 2_500 } }

function outcome(seed: number, fields: Partial<JobOutcome['result']> = {}): JobOutcome {
  const { violation: _, ...result } = createFailedResult(seed, '', '')
  const seeds = { simulatedMs: 1_800_000, operations: 1_000, faults: { kill: 3, rot: 1 } }
  return {
    result: { ...result, ...seeds, ...material, leasesExpired: 4, ...fields },
    cost: { cpuMs: 90_000, memoryBytes: seed * 2 ** 20 },
  }
}

const broken = { rule: 'stale-read', message: 'a read\nwas stale' }

describe('a tally', () => {
  test('adds up the results, but only time and cost for the second run of a seed', () => {
    const tally = new Tally()
    tally.add(outcome(1), false)
    tally.add(outcome(2, { violation: broken, longestUnavailableMs: 1_500 }), false)
    tally.add(outcome(1), true)
    expect(tally.totals()).toMatchObject({
      passed: 1,
      failed: 1,
      repeated: 1,
      simulatedMs: 5_400_000,
      cpuMs: 270_000,
      operations: 2_000,
      leasesExpired: 8,
      faults: { kill: 6, rot: 2 },
      longestUnavailableMs: 1_500,
      longestUnavailableSeed: 2,
      memoryBytesMax: 2 * 2 ** 20,
    })
    expect(tally.failures).toEqual([{ seed: 2, ...broken, lastEvents: [] }])
  })

  test('counts a seed as failed if its second run differs', () => {
    const tally = new Tally()
    tally.add(outcome(10), false)
    tally.add(outcome(10, { violation: { rule: 'determinism', message: '' } }), true)
    expect(tally.totals()).toMatchObject({ passed: 0, failed: 1 })
  })
})

describe('a report', () => {
  test('shows the number of runs, their speed and the faults', () => {
    const tally = new Tally()
    tally.add(outcome(1), false)
    tally.add(outcome(2, { longestUnavailableMs: 12_340 }), false)
    const text = formatReport(tally.totals(), 30_000, plain)
    expect(text).toMatch(/^passed\n/)
    expect(text).toMatch(/seeds +2 passed, 0 failed, 0 run twice/)
    expect(text).toMatch(/simulated +1.00 h in 0.050 CPU h/)
    expect(text).toMatch(/20.0 simulated hours per CPU hour, 4.0 seeds per minute/)
    expect(text).toMatch(/checked operations +2,000 \(1000.0 a seed\)/)
    expect(text).toMatch(/expired leases +8 \(4.0 a seed\)/)
    expect(text).toMatch(/longest unavailable +12.3 s \(seed 2\)/)
    expect(text).toMatch(/faults +8 \(4.0 a seed\)/)
    expect(text).toMatch(/kill +6 +rot +2/)
  })

  test('shows the exempt plans, each once, and the steps of the longest run', () => {
    const tally = new Tally()
    tally.add(outcome(1, { steps: 5_000 }), false)
    expect(formatReport(tally.totals(), 1, plain)).toMatch(/exempt plans +0 of 1$/m)
    for (const isRepeat of [false, true])
      tally.add(outcome(10, { wasExempt: true, steps: 7 }), isRepeat)
    const text = formatReport(tally.totals(), 1, plain)
    expect(text).toMatch(/exempt plans +1 of 2, .*: 10$/m)
    expect(text).toMatch(/longest run +5,000 steps/)
  })

  test('shows how much input the checkers had, and how many runs had none', () => {
    const tally = new Tally()
    tally.add(outcome(1), false)
    tally.add(outcome(2, { material: { reads: 5, 'mutex grants': 3 } }), false)
    tally.add(outcome(2), true)
    const text = formatReport(tally.totals(), 30_000, plain)
    expect(text).toMatch(/reads +705$/m)
    expect(text).toMatch(/mutex grants +3 +runs without any: 1/)
    expect(text).toMatch(/watch events +0 +runs without any: 2/)
    expect(text).toMatch(/locks held by two +2, for 2.5 s at most; no violation/)
  })

  test('gives no duration if no lock had two holders', () => {
    expect(formatReport(new Tally().totals(), 30_000, plain)).toMatch(/locks held by two +never$/m)
  })

  test('prints a failure with its last events and the command that reruns it', () => {
    const failure = {
      seed: 17,
      ...broken,
      lastEvents: ['1 m1 boots', '2 verdict stale-read', '2 m1 killed'],
    }
    expect(formatFailure(failure, plain)).toBe(
      'FAILED seed 17: stale-read\n  a read\n  was stale\n    1 m1 boots\n    2 verdict stale-read\n' +
        '  again: npm run sim -- --seed 17 --trace\n',
    )
    expect(getRerunCommand(failure, 'lost-write')).toBe(
      'npm run sim -- --seed 17 --canary lost-write --trace',
    )
    expect(getRerunCommand({ ...failure, rule: 'determinism' })).toBe(
      'npm run sim -- --from 17 --seeds 1',
    )
  })

  test('lists violated rules by frequency', () => {
    const failure = (seed: number, rule: string) => ({ seed, rule, message: '', lastEvents: [] })
    const failures = [failure(5, 'stale-read'), failure(9, 'liveness'), failure(7, 'liveness')]
    expect(formatBrokenRules(failures)).toBe(
      'violated rules\n  liveness    2: 7 9\n  stale-read  1: 5\n',
    )
    expect(formatBrokenRules([])).toBe('')
  })
})

describe('progress', () => {
  const state = { done: 50, of: 200, failed: 1, faults: 1_234, deadlineMs: undefined }

  test('updates one line on a terminal', () => {
    let nowMs = 0
    let written = ''
    const stream = { isTTY: true, write: (text: string) => (written += text) }
    const progress = new Progress(stream, () => nowMs)
    nowMs = 60_000
    progress.show(state)
    progress.show(state)
    expect(written).toBe(
      '\r\x1b[2K50 of 200 seeds, 50 a minute, 1 failed, 1,234 faults, 3 min 0 s left',
    )
    progress.clear()
    expect(written.endsWith('\r\x1b[2K')).toBe(true)
  })

  test('prints a line at intervals elsewhere, with the remaining time at the end', () => {
    let nowMs = 0
    const lines: string[] = []
    const progress = new Progress({ write: (text) => lines.push(text) }, () => nowMs)
    for (; nowMs <= 60_000; nowMs += 1_000) progress.show({ ...state, deadlineMs: 70_000 })
    expect(lines).toHaveLength(2)
    expect(lines[1]).toMatch(/, 10 s left\n$/)
  })

  test('formats durations', () => {
    expect(formatDuration(3_720_000)).toBe('1 h 2 min')
    expect(formatDuration(184_000)).toBe('3 min 4 s')
    expect(formatDuration(900)).toBe('1 s')
  })
})
