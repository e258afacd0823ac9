/** Checks the first jobs, queues or locks all the time, and the others page by page, or at once on request. */

import { signal } from '@preact/signals'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import { type ApiError, type Data, query } from '../../state/api.js'
import { isClusterQuiet, useQuery } from '../../state/live-query.js'
import { notify } from '../../state/notices.js'
import { past, toSearch } from '../../state/route.js'

type Checked = Data<'checkJobs'>

/** The rest of the view is read first. */
const PAGE_PAUSE_MS_MIN = 2_000
/** The pause after a page, as a multiple of the time that it took. Several checks run side by side. */
const PAGE_PAUSE_FACTOR = { quiet: 10, busy: 200 }
const ROUND_PAUSE_MS = 60_000

/** The state of one check. */
export type Check = ReturnType<typeof useCheck>

/** Runs a check while the component is shown. */
export function useCheck(
  name: `check${'Jobs' | 'Queues' | 'Locks' | 'Leaders' | 'Shards' | 'Instances' | 'Services' | 'Losses'}`,
  options: { pauseMs?: number } = {},
) {
  const { data: first, error } = useQuery(name, {}, options)
  const moment = past.value ?? {}
  const { rest, round, ended } = useMemo(
    () => ({
      rest: signal<(Checked & { isRunning: boolean }) | undefined>(undefined),
      /** What the pages of an unfinished round have found. */
      round: { current: undefined as Checked | undefined },
      ended: new AbortController(),
    }),
    [toSearch(moment)],
  )
  useEffect(() => () => ended.abort(), [ended])
  const next = useRef<string | undefined>(undefined)
  next.current = first?.next
  /** Unless the visitor has asked, checks one page. A whole round stays shown until the next one ends. */
  const checkRest = async (isAsked: boolean) => {
    const start: Checked = { findings: [], checked: 0, next: next.current, isPartial: false }
    let all = (!isAsked && round.current) || start
    const last = isAsked ? undefined : rest.peek()
    try {
      for (let page = 0; all.next !== undefined && (isAsked || page === 0); page++) {
        rest.value = { ...(last ?? all), isRunning: true }
        const { data } = await query(name, { ...moment, after: all.next }, ended.signal)
        const findings = [...all.findings, ...data.findings]
        const isPartial = all.isPartial || data.isPartial
        all = { findings, checked: all.checked + data.checked, next: data.next, isPartial }
      }
    } catch (failure) {
      if (isAsked && !ended.signal.aborted) notify((failure as ApiError).message, true)
    }
    round.current = all.next === undefined ? undefined : all
    const keepsLast = round.current && last && last.next === undefined
    rest.value = { ...(keepsLast ? last : all), isRunning: false }
  }
  const isLimited = first?.next !== undefined
  useEffect(() => {
    if (!isLimited) return
    let isOver = false
    const check = async () => {
      const [last, startMs] = [rest.peek(), performance.now()]
      const isDue = !document.hidden && (round.current || !past.peek())
      if (last === undefined || (isDue && !last.isRunning)) await checkRest(false)
      const factor = PAGE_PAUSE_FACTOR[isClusterQuiet() ? 'quiet' : 'busy']
      const leastMs = round.current ? PAGE_PAUSE_MS_MIN : ROUND_PAUSE_MS
      if (!isOver)
        timer = setTimeout(check, Math.max(leastMs, factor * (performance.now() - startMs)))
    }
    let timer = setTimeout(check, PAGE_PAUSE_MS_MIN)
    return () => {
      isOver = true
      clearTimeout(timer)
    }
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
