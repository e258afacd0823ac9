/** The parts that every view is built from. */

import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Result } from '../state/live-query.js'
import { linkTo } from '../state/route.js'
import { escapeText } from '../text/format.js'
import { Code, Command, type CommandWords } from './code.js'
import { Icon } from './icon.js'
import { Name, NowContext, type Tone } from './inline.js'

interface ViewProps {
  title: string
  /** The list that this is a detail of. */
  parent?: { view: string; title: string }
  badges?: ComponentChildren
  actions?: ComponentChildren
  command?: CommandWords | undefined
  children: ComponentChildren
}

/** A view with its heading. */
export function View({ title, parent, badges, actions, command, children }: ViewProps) {
  useEffect(() => {
    document.title = `${escapeText(title)} · conclave`
  }, [title])
  return (
    <>
      <div class="view-head">
        <div class="view-title">
          {parent && (
            <a class="parent" href={linkTo(parent.view)}>
              {parent.title}
            </a>
          )}
          <h1>
            <Name text={title} />
          </h1>
          {badges}
        </div>
        <div class="row">{actions}</div>
        {command && <Command {...command} />}
      </div>
      {children}
    </>
  )
}

interface CardProps {
  title: string
  /** Shown on the right of the title. */
  aside?: ComponentChildren
  children: ComponentChildren
}

/** A section of a view. Content other than a table goes into an element with the class `padded`. */
export function Card({ title, aside, children }: CardProps) {
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        <div class="row">{aside}</div>
      </div>
      {children}
    </section>
  )
}

/** Labelled figures side by side. Undefined ones are left out. */
export function Facts({ facts }: { facts: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(facts).map(
        ([label, value]) =>
          value !== undefined && (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  )
}

/** A message in a colored box. */
export function Callout({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`callout ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={tone === 'good' ? 'check' : 'warning'} />
      <div>{children}</div>
    </div>
  )
}

/** Stands in for an empty list, with the lines of a Coordinator `app` that would fill it. */
export function Empty({ text, code }: { text: string; code?: string }) {
  const start =
    "import { Coordinator } from 'conclave/recipes'\nconst app = new Coordinator({ service: 'orders' })"
  return (
    <div class="empty">
      <p>{text}</p>
      {code && <Code text={`${start}\n${code}`} />}
    </div>
  )
}

interface LoadedProps<T> {
  result: Result<T>
  children: (data: T, nowMs: number) => ComponentChildren
}

/** Shows the data of a query, or else its error or a placeholder. */
export function Loaded<T>({ result: { data, error, nowMs }, children }: LoadedProps<T>) {
  if (data !== undefined)
    return <NowContext.Provider value={nowMs}>{children(data, nowMs)}</NowContext.Provider>
  if (error === undefined)
    return <div class="loading" role="status" aria-busy="true" aria-label="Loading" />
  return (
    <Callout tone={error.code === 'not-found' ? 'plain' : 'bad'}>
      <Name text={error.message} />
    </Callout>
  )
}
