/** Checks the first jobs, queues or locks all the time, the next page now and then, and all on request. */

import { signal } from '@preact/signals'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import { type ApiError, type Data, query } from '../../state/api.js'
import { isClusterQuiet, useQuery } from '../../state/live-query.js'
import { notify } from '../../state/notices.js'
import { past, toSearch } from '../../state/route.js'

type Checked = Data<'checkJobs'>

/** Upper bound on the findings that are kept of the later pages. */
const FINDINGS_MAX = 1_000
/** The rest of the view is read first. */
const SECOND_PAGE_DELAY_MS = 2_000
const SECOND_PAGE_PAUSE_MS = 60_000

/** The state of one check. */
export type Check = ReturnType<typeof useCheck>

/** Runs a check while the component is shown. */
export function useCheck(
  name: `check${'Jobs' | 'Queues' | 'Locks' | 'Leaders' | 'Services' | 'Losses'}`,
  options: { pauseMs?: number } = {},
) {
  const { data: first, error } = useQuery(name, {}, options)
  const moment = past.value ?? {}
  const { rest, ended } = useMemo(
    () => ({
      rest: signal<(Checked & { isRunning: boolean; isAsked: boolean }) | undefined>(undefined),
      ended: new AbortController(),
    }),
    [toSearch(moment)],
  )
  useEffect(() => () => ended.abort(), [ended])
  const next = useRef<string | undefined>(undefined)
  next.current = first?.next
  /** Unless the visitor has asked, checks one page, and keeps the last findings meanwhile. */
  const checkRest = async (isAsked: boolean) => {
    let all: Checked = { findings: [], checked: 0, next: next.current, isPartial: false }
    try {
      for (let page = 0; all.next !== undefined && (isAsked || page === 0); page++) {
        rest.value = { ...((!isAsked && rest.peek()) || all), isRunning: true, isAsked }
        const { data } = await query(name, { ...moment, after: all.next }, ended.signal)
        const findings = [...all.findings, ...data.findings].sort(byUrgency).slice(0, FINDINGS_MAX)
        const isPartial = all.isPartial || data.isPartial
        all = { findings, checked: all.checked + data.checked, next: data.next, isPartial }
      }
    } catch (failure) {
      if (isAsked && !ended.signal.aborted) notify((failure as ApiError).message, true)
    }
    rest.value = { ...all, isRunning: false, isAsked }
  }
  const isLimited = first?.next !== undefined
  useEffect(() => {
    if (!isLimited) return
    const check = () => {
      const last = rest.peek()
      const isDue = !last?.isAsked && !past.peek() && !document.hidden && isClusterQuiet()
      if (last === undefined || (isDue && !last.isRunning)) void checkRest(false)
      timer = setTimeout(check, SECOND_PAGE_PAUSE_MS)
    }
    let timer = setTimeout(check, SECOND_PAGE_DELAY_MS)
    return () => clearTimeout(timer)
  }, [isLimited, ended])
  const later = isLimited ? rest.value : undefined
  return {
    findings: [...(first?.findings ?? []), ...(later?.findings ?? [])],
    /** Undefined until the first result. */
    checked: first && first.checked + (later?.checked ?? 0),
    /** Whether some are checked less often. */
    isLimited,
    hasMore: (later ?? first)?.next !== undefined,
    isPartial: first?.isPartial || later?.isPartial,
    isRunning: later?.isRunning,
    error: first ? undefined : error,
    checkRest: () => checkRest(true),
  }
}

/** Sorts errors before warnings. */
export function byUrgency(a: { severity: string }, b: { severity: string }): number {
  return Number(b.severity === 'error') - Number(a.severity === 'error')
}
