/** Compares the members' wall clocks with each other. This machine's clock only connects the readings. */

import { formatSpan } from '../recipes/inspect/wording.js'
import { listMissing } from './missing-metrics.js'
import type { Outcome } from './report.js'
import type { SurveyedMember } from './survey.js'

/** The difference at which cron nodes report `clock-skew`, too. */
const SKEW_MS_MAX = 1_000

/** By how much a clock is ahead of this machine's, give or take `errorMs`. */
interface Offset {
  readonly name: string
  readonly ms: number
  readonly errorMs: number
}

type Members = { readonly members: readonly Pick<SurveyedMember, 'name' | 'metrics'>[] }

/** A member has read its clock at some time between the request and the response. */
function listOffsets({ members }: Members): Offset[] {
  return members.flatMap(({ name, metrics }) => {
    const seconds = metrics?.find('conclave_clock_seconds')
    if (metrics === undefined || seconds === undefined) return []
    const errorMs = metrics.tookMs / 2
    return [{ name, ms: 1_000 * seconds - metrics.sentAtMs - errorMs, errorMs }]
  })
}

/** Returns the median. Of two in the middle, takes the one that is closer to this machine's clock. */
function findMedian(offsets: readonly Offset[]): Offset | undefined {
  const sorted = [...offsets].sort((a, b) => a.ms - b.ms)
  const middle = sorted.slice(Math.ceil(sorted.length / 2) - 1, Math.floor(sorted.length / 2) + 1)
  return middle.sort((a, b) => Math.abs(a.ms) - Math.abs(b.ms))[0]
}

/** Returns the milliseconds by which the cluster is ahead of this machine; 0 if that is not known. */
export function findClusterOffsetMs(survey: Members): number {
  const { ms = 0, errorMs = 0 } = findMedian(listOffsets(survey)) ?? {}
  return Math.abs(ms) - errorMs > SKEW_MS_MAX ? Math.round(ms) : 0
}

/** Finds members whose clock differs from the median by more than the round trips can explain. */
export function* checkClocks(survey: { members: readonly SurveyedMember[] }): Iterable<Outcome> {
  const check = 'clocks'
  yield* listMissing(check, survey.members, 'conclave_clock_seconds')
  const offsets = listOffsets(survey)
  const median = findMedian(offsets)
  if (median === undefined) return
  const describe = (ms: number) => `${formatSpan(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'}`
  for (const { name, ms, errorMs } of offsets.filter((one) => one !== median)) {
    const [skewMs, marginMs] = [ms - median.ms, errorMs + median.errorMs]
    if (Math.abs(skewMs) - marginMs > SKEW_MS_MAX)
      yield {
        check,
        severity: 'warning',
        subject: name,
        problem: 'clock differs',
        detail: `Its clock is ${describe(skewMs)} that of ${median.name}. Certificates, tokens, backups and the times of revisions depend on it.`,
        remedy: 'Synchronize the clocks of the members with NTP.',
      }
    else if (Math.abs(skewMs) + marginMs > SKEW_MS_MAX)
      yield { check, reason: `${name}: the responses took too long to compare clocks.` }
  }
  const clusterMs = findClusterOffsetMs(survey)
  if (clusterMs !== 0)
    yield {
      check,
      severity: 'note',
      subject: 'this machine',
      problem: 'clock differs',
      detail: `Its clock is ${describe(-clusterMs)} that of ${median.name}.`,
      remedy: 'Check which of them has the right time, and synchronize the other with NTP.',
    }
}
