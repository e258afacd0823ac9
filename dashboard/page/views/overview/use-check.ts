/** Checks the first jobs, queues or locks all the time, and the others once, on request. */

import { signal } from '@preact/signals'
import { useEffect, useMemo } from 'preact/hooks'
import { type ApiError, type Data, query } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { notify } from '../../state/notices.js'
import { past, toSearch } from '../../state/route.js'

type Checked = Data<'checkJobs'>

/** Upper bound on the findings that are kept of the later pages. */
const FINDINGS_MAX = 1_000

/** The state of one check. */
export type Check = ReturnType<typeof useCheck>

/** Runs a check while the component is shown. */
export function useCheck(name: 'checkJobs' | 'checkQueues' | 'checkLocks') {
  const { data: first, error } = useQuery(name)
  const moment = past.value ?? {}
  const { rest, ended } = useMemo(
    () => ({
      rest: signal<(Checked & { isRunning: boolean }) | undefined>(undefined),
      ended: new AbortController(),
    }),
    [toSearch(moment)],
  )
  useEffect(() => () => ended.abort(), [ended])
  const checkRest = async () => {
    let all: Checked = { findings: [], checked: 0, next: first?.next, isPartial: false }
    try {
      while (all.next !== undefined) {
        rest.value = { ...all, isRunning: true }
        const { data } = await query(name, { ...moment, after: all.next }, ended.signal)
        const findings = [...all.findings, ...data.findings].sort(byUrgency).slice(0, FINDINGS_MAX)
        const isPartial = all.isPartial || data.isPartial
        all = { findings, checked: all.checked + data.checked, next: data.next, isPartial }
      }
    } catch (failure) {
      if (!ended.signal.aborted) notify((failure as ApiError).message, true)
    }
    rest.value = { ...all, isRunning: false }
  }
  const later = rest.value
  return {
    findings: [...(first?.findings ?? []), ...(later?.findings ?? [])],
    /** Undefined until the first result. */
    checked: first && first.checked + (later?.checked ?? 0),
    /** Whether some are checked only on request. */
    isLimited: first?.next !== undefined,
    hasMore: (later ?? first)?.next !== undefined,
    isPartial: first?.isPartial || later?.isPartial,
    isRunning: later?.isRunning,
    error: first ? undefined : error,
    checkRest,
  }
}

/** Sorts errors before warnings. */
export function byUrgency(a: { tone: string }, b: { tone: string }): number {
  return Number(b.tone === 'bad') - Number(a.tone === 'bad')
}
