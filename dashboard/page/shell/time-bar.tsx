/** The time slider. It moves over times, or over revisions if the server records no times. */

import { useSignal } from '@preact/signals'
import { useRef } from 'preact/hooks'
import { Icon } from '../components/icon.js'
import { useQuery } from '../state/live-query.js'
import { go, linkWith, past } from '../state/route.js'
import { useStatus } from '../state/status.js'
import { formatNumber, formatTime, formatWhen } from '../text/format.js'
import { toLocalInput } from '../text/local-input.js'

/** The view follows the slider when it has rested for this long. */
const REST_MS = 120

/** The bar above a view. */
export function TimeBar({ nowMs }: { nowMs: number }) {
  const { earliestMs, firstRevision, revision } = useStatus().history
  const hasTimes = earliestMs !== undefined
  const { data: shown } = useQuery('moment', {}, { isOnce: true })
  const dragged = useSignal<number | undefined>(undefined)
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined)
  // Times are in whole seconds, which is their accuracy.
  const max = hasTimes ? Math.floor(nowMs / 1_000) : revision
  const min = Math.min(max, hasTimes ? Math.ceil(earliestMs / 1_000) : firstRevision)
  const { at = shown?.atMs, rev } = past.value ?? {}
  const selected = past.value && (hasTimes ? at && Math.floor(at / 1_000) : rev)
  const position = dragged.value ?? selected
  const describe = (one: number) =>
    hasTimes ? formatTime(one * 1_000) : `revision ${formatNumber(one)}`
  const move = (to: number) => {
    dragged.value = to
    clearTimeout(timer.current)
    timer.current = setTimeout(() => {
      const moment = to >= max ? { at: undefined } : hasTimes ? { at: to * 1_000 } : { rev: to }
      go(linkWith(moment), past.value !== undefined)
      dragged.value = undefined
    }, REST_MS)
  }
  return (
    <section class={past.value ? 'time-bar is-past' : 'time-bar'} aria-label="Time">
      <span class="muted start">
        <Icon name="history" />
        History begins {hasTimes ? formatWhen(earliestMs, nowMs) : `at ${describe(min)}`}
      </span>
      <input
        type="range"
        aria-label="Time slider"
        aria-valuetext={position === undefined ? 'now' : describe(position)}
        title={`From ${describe(min)} until now`}
        min={min}
        max={max}
        value={position ?? max}
        onInput={({ currentTarget }) => move(currentTarget.valueAsNumber)}
      />
      <div class="row moment">
        {position === undefined && !past.value ? (
          <span class="muted">Now. Drag to look back.</span>
        ) : (
          <>
            {hasTimes && position !== undefined && (
              <input
                type="datetime-local"
                aria-label="Time to show"
                step={1}
                value={toLocalInput(position * 1_000)}
                onChange={({ currentTarget: { value } }) =>
                  value && move(Date.parse(value) / 1_000)
                }
              />
            )}
            {(rev !== undefined || !hasTimes) && (
              <span>Revision {formatNumber((hasTimes ? rev : position) ?? 0)}</span>
            )}
            <a class="button primary" href={linkWith({ at: undefined })}>
              Back to now
            </a>
          </>
        )}
      </div>
    </section>
  )
}
