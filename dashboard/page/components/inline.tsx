/** Small parts for table cells and sentences. */

import { type ComponentChildren, createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { linkTo, type Values } from '../state/route.js'
import { escapeText, formatTime, formatWhen } from '../text/format.js'

/** The meaning of a color. */
export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'plain'

/** The time that the surrounding data shows. `Loaded` provides it. */
export const NowContext = createContext(0)

/** A state, such as `paused`. */
export function Badge({ tone = 'plain', children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

/** Text from the store, on one line and with its control characters escaped. */
export function Name({ text }: { text: string }) {
  return <bdi class="name">{escapeText(text)}</bdi>
}

/** A link to a view, with a text from the store. */
export function NameLink({ text, view, params }: { text: string; view: string; params: Values }) {
  return (
    <a href={linkTo(view, params)}>
      <Name text={text} />
    </a>
  )
}

/** Secondary text. */
export function Muted({ children }: { children: ComponentChildren }) {
  return <span class="muted">{children}</span>
}

/** A time such as `3m ago`, with the date as a tooltip. */
export function When({ ms }: { ms: number | undefined }) {
  const text = formatWhen(ms, useContext(NowContext))
  return ms === undefined ? <Muted>{text}</Muted> : <time title={formatTime(ms)}>{text}</time>
}
