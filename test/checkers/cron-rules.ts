/**
 * Checks cron jobs using the recorded calls to their handlers. A job that runs on several nodes at
 * once has one lane for each node; other jobs have a single lane.
 *
 * | rule | violated if |
 * | --- | --- |
 * | duplicate tick | two calls in a lane have the same tick, or, if reruns are allowed, the same tick and attempt |
 * | concurrent runs | two runs in a lane overlap |
 * | duplicate token | two calls have the same fencing token |
 * | tokens out of order | of two first attempts in a lane, the one for the later tick has the lower token |
 * | gap | the time between two calls, or to the start or end of the checked period, is too long |
 *
 * All times except scheduled ones come from one clock that the processes share.
 */

import type { Violation } from './operation.js'

/** A call to a job's handler. */
export interface CronCall {
  readonly job: string
  readonly lane?: string
  readonly node: string
  readonly scheduledMs: number
  readonly attempt: number
  readonly fencingToken: number
  readonly startMs: number
  /**
   * Last time at which the node still owned the run; before `startMs` if it had lost the run
   * already.
   */
  readonly heldUntilMs: number
}

/** The guarantees to check. */
export interface CronGuarantees {
  /** The period in which ticks are due; without it, gaps are not checked. */
  readonly due?: { readonly fromMs: number; readonly toMs: number }
  /** Longest allowed time without a call. */
  readonly gapMs?: number
  /** Whether a tick may run again if the node that runs it is lost. Default false. */
  readonly reruns?: boolean
  /** Whether runs in a lane may overlap. Default false. */
  readonly overlaps?: boolean
  /**
   * Matches the names of jobs whose schedule is moved back during the test. Their later runs can
   * have earlier ticks, so the order of their tokens is not checked. Default none.
   */
  readonly reorders?: RegExp
  /** Identifies the request for a call's tick, if a program can ask for the same tick again. */
  readonly requestOf?: (call: CronCall) => number | undefined
}

/** Checks all rules. @returns the violations. */
export function checkCron(calls: readonly CronCall[], guarantees: CronGuarantees): Violation[] {
  const found: Violation[] = []
  const tokens = new Map<string, CronCall[]>()
  for (const call of calls) addToGroup(tokens, `${call.job} ${call.fencingToken}`, call)
  found.push(...findDuplicates(tokens, 'duplicate token'))
  for (const lane of groupCalls(calls, laneName)) {
    const nameOf = ({ scheduledMs, attempt }: CronCall) =>
      guarantees.reruns === true ? `${scheduledMs} ${attempt}` : `${scheduledMs}`
    const ticks = new Map<string, CronCall[]>()
    for (const call of lane)
      addToGroup(ticks, `${nameOf(call)} ${guarantees.requestOf?.(call)}`, call)
    found.push(...findDuplicates(ticks, 'duplicate tick'))
    if (guarantees.reorders?.test(lane[0]!.job) !== true) found.push(...checkTokens(lane))
    if (guarantees.overlaps !== true) found.push(...checkOverlap(lane))
  }
  if (guarantees.due !== undefined)
    for (const job of groupCalls(calls, (call) => call.job))
      found.push(...checkGaps(job, guarantees))
  return found
}

function checkOverlap(lane: readonly CronCall[]): Violation[] {
  const inOrder = [...lane].sort((a, b) => a.startMs - b.startMs)
  const found: Violation[] = []
  let last: CronCall | undefined
  for (const call of inOrder) {
    // A call whose run was lost before it started, for example because its process was paused, does
    // not overlap with others.
    if (call.heldUntilMs < call.startMs) continue
    if (last !== undefined && call.startMs < last.heldUntilMs)
      found.push(createViolation('concurrent runs', last, call))
    if (last === undefined || call.heldUntilMs > last.heldUntilMs) last = call
  }
  return found
}

function checkTokens(lane: readonly CronCall[]): Violation[] {
  const ticks = lane.filter(({ attempt }) => attempt === 1)
  ticks.sort((a, b) => a.scheduledMs - b.scheduledMs)
  return ticks.flatMap((call, i) => {
    const before = ticks[i - 1]
    const isWrong = before !== undefined && before.fencingToken > call.fencingToken
    return isWrong ? [createViolation('tokens out of order', before, call)] : []
  })
}

function checkGaps(
  job: readonly CronCall[],
  { due, gapMs = Number.POSITIVE_INFINITY }: CronGuarantees,
): Violation[] {
  const { fromMs, toMs } = due!
  const inside = ({ startMs }: CronCall) => startMs > fromMs && startMs < toMs
  const starts = job.filter(inside).map(({ startMs }) => startMs)
  const times = [fromMs, ...starts.sort((a, b) => a - b), toMs]
  return times.flatMap((atMs, i) => {
    const sinceMs = atMs - (times[i - 1] ?? atMs)
    if (sinceMs <= gapMs) return []
    const message = `${job[0]!.job}: no call for ${Math.round(sinceMs)} ms before ${Math.round(atMs)}`
    return [{ rule: 'gap', message }]
  })
}

function findDuplicates(groups: ReadonlyMap<string, CronCall[]>, rule: string): Violation[] {
  return [...groups.values()]
    .filter((calls) => calls.length > 1)
    .map(([first, second]) => createViolation(rule, first!, second!))
}

function groupCalls(
  calls: readonly CronCall[],
  nameOf: (call: CronCall) => string,
): IterableIterator<CronCall[]> {
  const groups = new Map<string, CronCall[]>()
  for (const call of calls) addToGroup(groups, nameOf(call), call)
  return groups.values()
}

function addToGroup(groups: Map<string, CronCall[]>, name: string, call: CronCall): void {
  const calls = groups.get(name)
  if (calls === undefined) groups.set(name, [call])
  else calls.push(call)
}

function laneName({ job, lane = '' }: CronCall): string {
  return `${job}@${lane}`
}

function createViolation(rule: string, first: CronCall, second: CronCall): Violation {
  return { rule, message: `${describeCall(first)}; ${describeCall(second)}` }
}

function describeCall({
  job,
  node,
  scheduledMs,
  attempt,
  fencingToken,
  startMs,
}: CronCall): string {
  return `${job} ${scheduledMs} (attempt ${attempt}, token ${fencingToken}) on ${node} at ${Math.round(startMs)}`
}
