/** The time slider. It moves over times, or over revisions if the server records no times. */

import { useSignal } from '@preact/signals'
import { useRef } from 'preact/hooks'
import { Icon } from '../components/icon.js'
import { useQuery } from '../state/live-query.js'
import { notify } from '../state/notices.js'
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
        {!past.value && <span class="muted">{hasTimes ? 'Now' : 'Now. Drag to look back.'}</span>}
        {hasTimes && <TimeField value={position ?? max} min={min} max={max} onMove={move} />}
        {past.value && (rev !== undefined || !hasTimes) && (
          <span>Revision {formatNumber((hasTimes ? rev : position) ?? 0)}</span>
        )}
        {past.value && (
          <a class="button primary" href={linkWith({ at: undefined })}>
            Back to now
          </a>
        )}
      </div>
    </section>
  )
}

interface TimeFieldProps {
  /** In seconds since 1970, as the bounds are. */
  value: number
  min: number
  max: number
  onMove: (to: number) => void
}

/** Keeps what is being typed, and follows it only within the history. */
function TimeField({ value, min, max, onMove }: TimeFieldProps) {
  const typed = useSignal<string | undefined>(undefined)
  const isKept = (text: string) =>
    Date.parse(text) / 1_000 >= min && Date.parse(text) / 1_000 <= max
  const finish = () => {
    if (typed.value && !isKept(typed.value))
      notify(`Choose a time from ${formatTime(min * 1_000)} until now.`, true)
    typed.value = undefined
  }
  return (
    <input
      type="datetime-local"
      aria-label="Time to show"
      step={1}
      value={typed.value ?? toLocalInput(value * 1_000)}
      onFocus={({ currentTarget }) => {
        typed.value = currentTarget.value
      }}
      onInput={({ currentTarget: { value: text } }) => {
        typed.value = text
        if (isKept(text)) onMove(Date.parse(text) / 1_000)
      }}
      onKeyDown={({ key, currentTarget }) => key === 'Enter' && currentTarget.blur()}
      onBlur={finish}
    />
  )
}
