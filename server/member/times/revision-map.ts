/** A sparse map between revisions and wall time. It is bounded: old parts lose resolution. */

/**
 * The revisions `first` to `last` were written from `fromMs` to `toMs`. If `last` is `first - 1`,
 * the span is empty, and only says that `last` had been written by that time.
 */
export interface Span {
  readonly first: number
  readonly last: number
  readonly fromMs: number
  readonly toMs: number
}

/** Upper bound on the spans of a map. */
export const SPANS_MAX = 4096

/** A span takes up new revisions for this many milliseconds. */
const SPAN_MS = 1_000

/** Lengths of a merged span as a share of its age. Each is tried if the previous frees too little. */
const LENGTH_SHARES = [1 / 1024, 1 / 512, 1 / 256, 1 / 128, 1 / 64]

/**
 * Spans in the order of both revision and time. Between two spans with consecutive revisions,
 * nothing was written. Between any others, nothing is known.
 */
export class RevisionMap {
  #spans: Span[] = []
  /** Position of the first span that has changed since {@link takeChanges}. */
  #changedFrom = Number.POSITIVE_INFINITY

  /**
   * @param stored spans in order. One that contradicts its predecessor is left out, and so is an
   *   empty one that repeats its revision: 0.6 stored those for times at which it was down.
   */
  constructor(stored: readonly Span[] = []) {
    for (const span of stored) {
      const previous = this.#spans.at(-1)
      if (span.last === previous?.last) continue
      if (previous === undefined || (span.first > previous.last && span.fromMs >= previous.toMs))
        this.#spans.push(span)
    }
  }

  /** The newest revision in the map; 0 if it is empty. */
  get lastRevision(): number {
    return this.#spans.at(-1)?.last ?? 0
  }

  /** Records that the revisions `first` to `last` have just been written; see {@link Span}. */
  add(first: number, last: number, nowMs: number): void {
    // After the clock was set back, or the store has lost revisions, the newest spans are wrong.
    // An empty span is of use only directly before the next revision.
    const kept = this.#spans.findLastIndex(
      (span) =>
        (isEmpty(span) ? span.first === first : span.last < first) && span.toMs <= nowMs + SPAN_MS,
    )
    this.#spans.length = kept + 1
    const previous = this.#spans.at(-1)
    const toMs = Math.max(Math.round(nowMs), previous?.toMs ?? 0)
    const isOpen = previous?.last === first - 1 && !isEmpty(previous) && first <= last
    if (isOpen && toMs - previous.fromMs < SPAN_MS) this.#spans[kept] = { ...previous, last, toMs }
    else this.#spans.push({ first, last, fromMs: toMs, toMs })
    this.#changedFrom = Math.min(this.#changedFrom, this.#spans.length - 1)
    if (this.#spans.length > SPANS_MAX) this.#thin(toMs)
  }

  /** Returns when a revision was written, in milliseconds since 1970. */
  timeOf(revision: number): number | undefined {
    const span = this.#spans[this.#countWhile(({ last }) => last < revision)]
    if (span === undefined || revision < span.first) return undefined
    const share = (revision - span.first) / Math.max(1, span.last - span.first)
    return Math.ceil(span.fromMs + share * (span.toMs - span.fromMs))
  }

  /** Returns the revision that was current at a time, given the one that is current now. */
  revisionAt(timeMs: number, currentRevision: number): number | undefined {
    const next = this.#countWhile(({ fromMs }) => fromMs <= timeMs)
    const span = this.#spans[next - 1]
    if (span === undefined) return undefined
    const { first, last, fromMs, toMs } = span
    if (timeMs < toMs)
      return first + Math.floor(((timeMs - fromMs) * (last - first)) / (toMs - fromMs))
    const following = this.#spans[next]?.first ?? currentRevision + 1
    return (timeMs === toMs && !isEmpty(span)) || following === last + 1 ? last : undefined
  }

  /** Returns the earliest time at which `revision` or a later one is known to have been current. */
  earliestTimeFrom(revision: number): number | undefined {
    const next = this.#spans[this.#countWhile(({ last }) => last < revision)]
    return this.timeOf(revision) ?? next?.fromMs
  }

  /** Returns the spans from the first one that has changed since the last call, and its position. */
  takeChanges(isAll: boolean): { position: number; spans: readonly Span[] } | undefined {
    if (this.#changedFrom === Number.POSITIVE_INFINITY) return undefined
    const position = isAll ? 0 : this.#changedFrom
    this.#changedFrom = Number.POSITIVE_INFINITY
    return { position, spans: this.#spans.slice(position) }
  }

  /** Frees a quarter of the map: merges old spans, and drops the oldest if that is not enough. */
  #thin(nowMs: number): void {
    const wanted = 0.75 * SPANS_MAX
    for (const share of LENGTH_SHARES) {
      if (this.#spans.length <= wanted) break
      const merged: Span[] = []
      for (const span of this.#spans) {
        const previous = merged.at(-1)
        const isAdjacent = previous?.last === span.first - 1 && !isEmpty(previous) && !isEmpty(span)
        if (isAdjacent && span.toMs - previous.fromMs <= share * (nowMs - span.toMs))
          merged[merged.length - 1] = { ...previous, last: span.last, toMs: span.toMs }
        else merged.push(span)
      }
      this.#spans = merged
    }
    this.#spans = this.#spans.slice(-wanted)
    this.#changedFrom = 0
  }

  /** Counts the leading spans that pass a test, by binary search. */
  #countWhile(test: (span: Span) => boolean): number {
    let [low, high] = [0, this.#spans.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (test(this.#spans[middle]!)) low = middle + 1
      else high = middle
    }
    return low
  }
}

function isEmpty({ first, last }: Span): boolean {
  return last < first
}
