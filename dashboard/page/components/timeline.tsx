/** Periods as bars on a common axis, one lane for each owner. A table has the same data as text. */

import { Name, type Tone } from './inline.js'

/** A period on the axis. */
export interface Bar {
  readonly lane: string
  readonly from: number
  readonly to: number
  readonly tone: Tone
  /** The tooltip. */
  readonly title: string
  readonly href: string
}

interface TimelineProps {
  bars: readonly Bar[]
  /** The right end of the axis. The left end is the start of the first bar. */
  to: number
  formatTick: (position: number) => string
}

const TICKS = [0, 1 / 3, 2 / 3, 1]

/** A timeline. */
export function Timeline({ bars, to, formatTick }: TimelineProps) {
  if (bars.length === 0) return null
  const from = Math.min(to - 1, ...bars.map((bar) => bar.from))
  const toPercent = (length: number) => `${(100 * length) / (to - from)}%`
  return (
    <div class="timeline" aria-hidden="true">
      {[...new Set(bars.map(({ lane }) => lane))].sort().map((lane) => (
        <div class="lane" key={lane}>
          <Name text={lane} />
          <div class="track">
            {bars
              .filter((bar) => bar.lane === lane)
              .map((bar) => (
                <a
                  key={bar.href}
                  class={`bar ${bar.tone}`}
                  href={bar.href}
                  title={bar.title}
                  tabIndex={-1}
                  style={{ left: toPercent(bar.from - from), width: toPercent(bar.to - bar.from) }}
                >
                  {' '}
                </a>
              ))}
          </div>
        </div>
      ))}
      <div class="lane">
        <span />
        <div class="axis">
          {TICKS.map((share) => (
            <span key={share}>{formatTick(Math.round(from + share * (to - from)))}</span>
          ))}
        </div>
      </div>
    </div>
  )
}
