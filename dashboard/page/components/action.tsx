/** Buttons that change the cluster, and the dialog in which they ask first. */

import { signal, useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { type ActionName, type ApiError, post } from '../state/api.js'
import { actionCount, refresh } from '../state/live-query.js'
import { notify } from '../state/notices.js'
import { useIsAllowed } from '../state/rights.js'
import { past, type Values } from '../state/route.js'
import { escapeText } from '../text/format.js'
import { Command, type CommandWords } from './code.js'
import { Dialog } from './dialog.js'
import { Name } from './inline.js'
import { Callout } from './layout.js'

type Inputs = Readonly<Record<string, string>>

/** An action on one object. */
export interface ActionProps {
  /** A verb, such as `Release`. */
  label: string
  /** The verb on the button of the dialog. Default: `label`. */
  submitLabel?: string
  action: ActionName
  params: Values
  /** Asks first. It names the object, such as `Release the lock 'a'?`. */
  question?: string
  /** Below the question: the consequences, and inputs whose values are added to `params` by name. */
  children?: ComponentChildren
  /** Converts the values of the inputs. An error that it throws is shown. */
  toParams?: (inputs: Inputs) => Values
  /** Returns a question about the inputs, which the visitor must confirm as well. */
  findDoubt?: (inputs: Inputs) => string | undefined
  isDestructive?: boolean
  command?: CommandWords | ((inputs: Inputs) => CommandWords)
  onDone?: () => void
}

/** The action as it was when its button was pressed. Newer data changes neither text nor target. */
const asked = signal<ActionProps | undefined>(undefined)

const close = () => {
  asked.value = undefined
}
addEventListener('hashchange', close)

/** A button for an action. It is hidden if the visitor may not use it, and off while looking back. */
export function Action(props: ActionProps) {
  const isBusy = useSignal(false)
  if (!useIsAllowed(props.action, props.params)) return null
  const press = async () => {
    if (props.question !== undefined) asked.value = props
    else if (!isBusy.value) {
      isBusy.value = true
      await run(props, {}).catch((error: ApiError) => notify(error.message, true))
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
  return asked.value ? <Question {...asked.value} /> : null
}

function Question(props: ActionProps) {
  const { label, question = '', children, command, isDestructive } = props
  const state = useSignal<{ isBusy?: true; error?: string; doubt?: string; isLeaving?: true }>({})
  const form = useRef<HTMLFormElement>(null)
  const inputs = useSignal<Inputs>({})
  const readInputs = () => {
    inputs.value = Object.fromEntries(new FormData(form.current!)) as Inputs
  }
  const initial = useRef('')
  useLayoutEffect(() => {
    readInputs()
    initial.current = JSON.stringify(inputs.value)
  }, [])
  const edit = () => {
    readInputs()
    if (!state.value.isBusy)
      state.value = { ...(state.value.error && { error: state.value.error }) }
  }
  const mayClose = () => {
    if (state.value.isBusy || JSON.stringify(inputs.value) === initial.current) return true
    state.value = { isLeaving: true }
    return false
  }
  const { isBusy, doubt, isLeaving } = state.value
  const verb = props.submitLabel ?? label
  const submit = async (event: SubmitEvent) => {
    event.preventDefault()
    if (state.value.isBusy) return
    readInputs()
    const found = doubt === undefined ? props.findDoubt?.(inputs.value) : undefined
    state.value = found === undefined ? { isBusy: true } : { doubt: found }
    if (found !== undefined) return
    await run(props, inputs.value).then(close, (error: Error) => {
      state.value = { error: error.message }
    })
  }
  return (
    <Dialog label={escapeText(question)} onClose={close} mayClose={mayClose}>
      <form ref={form} class="stack" onInput={edit} onSubmit={submit}>
        <h2>
          <Name text={question} />
        </h2>
        {children}
        {state.value.error && (
          <Callout tone="bad">
            <Name text={state.value.error} />
          </Callout>
        )}
        {(doubt || isLeaving) && (
          <Callout tone="warn">
            <Name text={doubt ?? 'Discard your changes? You can also go on editing.'} />
          </Callout>
        )}
        <div class="row end">
          <button type="button" class="button" onClick={close}>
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
          <Command {...(typeof command === 'function' ? command(inputs.value) : command)} />
        )}
      </form>
    </Dialog>
  )
}

async function run({ action, params, toParams, onDone }: ActionProps, inputs: Inputs) {
  try {
    notify(await post(action, { ...params, ...(toParams?.(inputs) ?? inputs) }))
    onDone?.()
  } finally {
    actionCount.value++
    refresh()
  }
}
