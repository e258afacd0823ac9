/**
 * Keeps the result of a query current by repeating it. The pause after a query is proportional to
 * its cost, so a page takes a bounded share of the cluster's time, and none while it is hidden.
 */

import { computed, signal } from '@preact/signals'
import { useEffect, useMemo } from 'preact/hooks'
import { type ApiError, type Data, type QueryName, query } from './api.js'
import { past, toSearch, type Values } from './route.js'

/** All queries of a page together run for at most this share of the time. */
const DUTY = { busy: 1 / 40, quiet: 1 / 4 }
/** A cluster with more revisions per second is busy. */
const QUIET_RATE_MAX = 100
const PAUSE_MS_MIN = 1_000
/** A slow response, such as the first of a new process, must not freeze a quiet cluster's page. */
const PAUSE_MS_MAX = { busy: 60_000, quiet: 10_000 }
/** A response that is this late makes the data stale. */
const LATE_MS = 3_000

/** The state of a query. After a transient error, the earlier data stays. */
export interface Result<T> {
  readonly data?: T
  readonly error?: ApiError | undefined
  /** The time that the data shows, by the clock of the dashboard's server. */
  readonly nowMs: number
}

/** Options for {@link useQuery}. */
export interface QueryOptions<T = unknown> {
  /** Always shows the present, and never the moment of the time slider. */
  readonly isPresent?: boolean
  /** Runs once, and again only after an action or a transient error. */
  readonly isOnce?: boolean
  /** A query that would run once is repeated until its data passes this test. */
  readonly isComplete?: (data: T) => boolean
  /** A fixed pause, for a query whose time is spent waiting and costs the cluster nothing. */
  readonly pauseMs?: number
}

/** The browser's time, once a second. */
export const tickMs = signal(Date.now())
setInterval(() => {
  tickMs.value = Date.now()
}, 1_000)

const running = signal<readonly LiveQuery[]>([])

const load = { state: 'quiet' as keyof typeof DUTY, revision: 0, atMs: 0 }

/** Reports the cluster's current revision, whose growth tells how busy the cluster is. */
export function reportRevision(revision: number, atMs: number): void {
  if (atMs - load.atMs < PAUSE_MS_MIN) return
  const isQuiet = ((revision - load.revision) * 1_000) / (atMs - load.atMs) <= QUIET_RATE_MAX
  Object.assign(load, { state: isQuiet ? 'quiet' : 'busy', revision, atMs })
}

/** Whether the cluster has few writes, and so has time for costly queries. */
export function isClusterQuiet(): boolean {
  return load.state === 'quiet'
}

class LiveQuery {
  readonly result = signal<Result<unknown>>({ nowMs: Date.now() })
  /** When the data arrived, by the browser's clock. */
  receivedMs: number | undefined
  sentMs: number | undefined
  /** The last costs. Their minimum ignores a query that only waited for an election. */
  #costsMs: number[] = []
  #timer: ReturnType<typeof setTimeout> | undefined
  #request: AbortController | undefined

  constructor(
    readonly name: QueryName,
    readonly params: Values,
    readonly isRepeated: boolean,
    readonly pauseMs: number | undefined,
    readonly isComplete: (data: never) => boolean = () => true,
  ) {}

  start(): () => void {
    running.value = [...running.peek(), this]
    void this.run()
    return () => {
      running.value = running.peek().filter((one) => one !== this)
      this.#cancel()
    }
  }

  async run(): Promise<void> {
    this.#cancel()
    this.#request = new AbortController()
    const { signal } = this.#request
    this.sentMs = Date.now()
    const answer = await query(this.name, this.params, signal).catch((error: ApiError) => error)
    if (signal.aborted) return
    this.sentMs = undefined
    if (answer instanceof Error) {
      const earlier = this.result.peek()
      this.result.value = {
        ...(answer.isTransient ? earlier : { nowMs: earlier.nowMs }),
        error: answer,
      }
      if (answer.isTransient || this.isRepeated) this.#schedule()
      return
    }
    this.receivedMs = Date.now()
    this.#costsMs = [...this.#costsMs.slice(-2), answer.costMs]
    this.result.value = answer
    if (this.isRepeated || !this.isComplete(answer.data as never)) this.#schedule()
  }

  #schedule(): void {
    const share =
      DUTY[load.state] / Math.max(1, running.peek().filter((one) => one.isRepeated).length)
    const isFailing = this.result.peek().error !== undefined
    const pauseMs = isFailing
      ? 0
      : Math.min(Math.min(...this.#costsMs) / share, PAUSE_MS_MAX[load.state])
    const resume = () => document.hidden || void this.run()
    this.#timer = setTimeout(resume, this.pauseMs ?? Math.max(PAUSE_MS_MIN, pauseMs))
  }

  #cancel(): void {
    clearTimeout(this.#timer)
    this.#request?.abort()
  }
}

/** Number of the actions that this page has run. */
export const actionCount = signal(0)

/** Runs all queries of the page now. */
export function refresh(): void {
  for (const one of running.peek()) void one.run()
}

document.addEventListener('visibilitychange', () => document.hidden || refresh())

/** The age of the oldest data on the page, and why it is not being renewed, if that is so. */
export const freshness = computed(() => {
  const nowMs = tickMs.value
  const live = running.value.filter(({ isRepeated }) => isRepeated)
  const error = live.map(({ result }) => result.value.error).find((one) => one?.isTransient)
  const isLate = live.some((one) => one.receivedMs && nowMs - (one.sentMs ?? nowMs) > LATE_MS)
  const ageMs = Math.max(0, ...live.map(({ receivedMs = nowMs }) => nowMs - receivedMs))
  return {
    ageMs,
    problem: error?.message ?? (isLate ? 'The cluster is not responding.' : undefined),
  }
})

/** Runs a query while the component is shown, at the moment of the time slider. */
export function useQuery<Name extends QueryName>(
  name: Name,
  params: Values = {},
  { isPresent = false, isOnce = false, pauseMs, isComplete }: QueryOptions<Data<Name>> = {},
): Result<Data<Name>> {
  const moment = isPresent ? undefined : past.value
  const all = { ...params, ...moment }
  const live = useMemo(
    () => new LiveQuery(name, all, !moment && !isOnce, pauseMs, isComplete),
    [name + toSearch(all), isOnce],
  )
  useEffect(() => live.start(), [live])
  // While the slider moves, the view keeps its data until that of the new moment arrives.
  const shown = useMemo(() => ({ result: live.result.peek() }), [name + toSearch(params)])
  const result = live.result.value
  if (result.data !== undefined || result.error) shown.result = result
  return shown.result as Result<Data<Name>>
}
