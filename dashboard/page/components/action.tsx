/** Buttons that change the cluster, and the dialog in which they ask first. */

import { useSignal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { ApiError } from '../state/api.js'
import { notify } from '../state/notices.js'
import { useIsAllowed } from '../state/rights.js'
import { past } from '../state/route.js'
import { useStatus } from '../state/status.js'
import { escapeText } from '../text/format.js'
import { type ActionProps, AskedAction, asked, type Inputs, runAction } from './asked-action.js'
import { Command } from './code.js'
import { Dialog } from './dialog.js'
import { Name } from './inline.js'
import { Callout } from './layout.js'

/** A button for an action. It is hidden if the visitor may not use it, and off while looking back. */
export function Action(props: ActionProps) {
  const isBusy = useSignal(false)
  const { username } = useStatus()
  if (!useIsAllowed(props.action, props.params)) return null
  const press = async () => {
    if (props.question !== undefined) asked.value = new AskedAction(props, username)
    else if (!isBusy.value) {
      isBusy.value = true
      await runAction(props, {}).catch((error: ApiError) => notify(error.message, true))
      isBusy.value = false
    }
  }
  const isPast = past.value !== undefined
  return (
    <button
      type="button"
      class={props.isDestructive ? 'button destructive' : 'button'}
      disabled={isPast}
      title={isPast ? 'Actions are off while looking back' : undefined}
      onClick={press}
    >
      {props.label}
    </button>
  )
}

/** The dialog of the action that is being asked about. The frame renders it. */
export function ActionDialog() {
  return asked.value ? <Question action={asked.value} /> : null
}

function Question({ action }: { action: AskedAction }) {
  const {
    label,
    submitLabel: verb = label,
    question = '',
    children,
    command,
    isDestructive,
  } = action.props
  const { isBusy, error, doubt, isLeaving } = action.state.value
  const form = useRef<HTMLFormElement>(null)
  const readInputs = () =>
    action.setInputs(Object.fromEntries(new FormData(form.current!)) as Inputs)
  useLayoutEffect(() => {
    if (action.inputs.value) fillForm(form.current!, action.inputs.value)
    else readInputs()
  }, [])
  const edit = () => {
    readInputs()
    if (!action.state.value.isBusy) action.state.value = { error }
  }
  const submit = (event: SubmitEvent) => {
    event.preventDefault()
    readInputs()
    void action.submit()
  }
  const close = () => action.close()
  return (
    <Dialog label={escapeText(question)} onClose={close} mayClose={() => action.mayClose()}>
      <form ref={form} class="stack" onInput={edit} onSubmit={submit}>
        <h2>
          <Name text={question} />
        </h2>
        {children}
        {error && (
          <Callout tone="bad">
            <Name text={error} />
          </Callout>
        )}
        {(doubt || isLeaving) && (
          <Callout tone="warn">
            <Name text={doubt ?? 'Discard your changes? You can also go on editing.'} />
          </Callout>
        )}
        <div class="row end">
          <button type="button" class="button" disabled={isBusy} onClick={close}>
            {isLeaving ? 'Discard' : 'Cancel'}
          </button>
          <button
            type="submit"
            class={isDestructive ? 'button primary destructive' : 'button primary'}
          >
            {isBusy ? 'Working…' : doubt ? `${verb} anyway` : verb}
          </button>
        </div>
        {command && (
          <Command
            {...(typeof command === 'function' ? command(action.inputs.value ?? {}) : command)}
            isPresent
          />
        )}
      </form>
    </Dialog>
  )
}

function fillForm(form: HTMLFormElement, inputs: Inputs): void {
  for (const field of form.querySelectorAll<HTMLInputElement>('[name]'))
    if (field.type === 'checkbox') field.checked = field.name in inputs
    else field.value = inputs[field.name] ?? ''
}
