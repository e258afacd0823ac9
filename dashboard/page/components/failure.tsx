/** Why a handler failed, and the dialog that shows such details. */

import type { ComponentChildren } from 'preact'
import type { Failure, FailureCause } from '../../../recipes/core/failure-record.js'
import { escapeText } from '../text/format.js'
import { Code } from './code.js'
import { Dialog } from './dialog.js'
import { Name } from './inline.js'
import { Callout } from './layout.js'

/** An error with its causes and its stack. */
export function FailureReport({ failure }: { failure: Failure }) {
  return (
    <>
      <Callout tone="bad">
        <Name text={describeCause(failure)} />
        {failure.causes?.map((cause, i) => (
          <p key={i}>
            Caused by <Name text={describeCause(cause)} />
          </p>
        ))}
      </Callout>
      {failure.stack && <Section title="Stack" text={failure.stack.replace(/^ +/gm, '')} />}
    </>
  )
}

/** Several lines of text under a heading. */
export function Section({ title, text }: { title: string; text: string }) {
  return (
    <>
      <h3>{title}</h3>
      <Code text={text} />
    </>
  )
}

interface DetailsProps {
  title: string
  onClose: () => void
  children: ComponentChildren
}

/** A wide dialog for the details of a row. It stays open while the list moves on. */
export function Details({ title, onClose, children }: DetailsProps) {
  return (
    <Dialog label={escapeText(title)} class="wide" onClose={onClose}>
      <div class="stack">
        <div class="view-head">
          <h2 class="view-title">
            <Name text={title} />
          </h2>
          <button type="button" class="button" onClick={onClose}>
            Close
          </button>
        </div>
        {children}
      </div>
    </Dialog>
  )
}

function describeCause({ name, message, code }: FailureCause): string {
  return `${name ? `${name}: ` : ''}${message}${code === undefined ? '' : ` (${code})`}`
}
