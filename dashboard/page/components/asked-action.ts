/**
 * Runs actions, and keeps the state of the one that is being asked about. That state outlives the
 * dialog, which the login form replaces. It stays in memory, because a draft can be a secret.
 */

import { signal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { type ActionName, type ApiError, post } from '../state/api.js'
import { actionCount, refresh } from '../state/live-query.js'
import { notify } from '../state/notices.js'
import type { Values } from '../state/route.js'
import type { CommandWords } from './code.js'

/** The values of a dialog's fields, by name. A checkbox is absent unless it is ticked. */
export type Inputs = Readonly<Record<string, string>>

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

/** The action whose dialog is open. */
export const asked = signal<AskedAction | undefined>(undefined)

/** An action as it was when its button was pressed. Newer data changes neither text nor target. */
export class AskedAction {
  /** Undefined until the dialog has been shown. */
  readonly inputs = signal<Inputs | undefined>(undefined)
  readonly state = signal<{
    readonly isBusy?: true
    readonly error?: string | undefined
    readonly doubt?: string
    readonly isLeaving?: true
  }>({})
  #initial: Inputs | undefined

  /** @param username of the visitor who pressed the button. Undefined without a login. */
  constructor(
    readonly props: ActionProps,
    readonly username: string | undefined,
  ) {}

  /** Whether the visitor has changed a field. */
  get hasDraft(): boolean {
    return JSON.stringify(this.inputs.value) !== JSON.stringify(this.#initial)
  }

  /** Records the values of the fields. The first ones count as unchanged. */
  setInputs(inputs: Inputs): void {
    this.#initial ??= inputs
    this.inputs.value = inputs
  }

  /** Returns whether closing the dialog loses neither a draft nor a result. Asks about a draft. */
  mayClose(): boolean {
    const { isBusy, error } = this.state.value
    if (!isBusy && this.hasDraft) this.state.value = { error, isLeaving: true }
    return !isBusy && !this.hasDraft
  }

  /** Runs the action, unless there is a doubt to confirm first. Closes the dialog if it succeeds. */
  async submit(): Promise<void> {
    const [{ isBusy, doubt }, inputs] = [this.state.value, this.inputs.value!]
    if (isBusy) return
    const found = doubt === undefined ? this.props.findDoubt?.(inputs) : undefined
    this.state.value = found === undefined ? { isBusy: true } : { doubt: found }
    if (found !== undefined) return
    try {
      await runAction(this.props, inputs)
      this.close()
    } catch (error) {
      const { code, message } = error as ApiError
      const ended = 'The action failed, because your login had ended. Try again.'
      this.state.value = { error: code === 'unauthenticated' ? ended : message }
    }
  }

  /** Closes the dialog, and drops its draft. */
  close(): void {
    if (asked.value === this) asked.value = undefined
  }
}

addEventListener('hashchange', () => asked.value?.mayClose() && asked.value.close())
addEventListener('beforeunload', (event) => {
  if (asked.value?.hasDraft || asked.value?.state.value.isBusy) event.preventDefault()
})

/** Runs an action, reports its success, and reloads the page's data. @throws {ApiError} */
export async function runAction({ action, params, toParams, onDone }: ActionProps, inputs: Inputs) {
  try {
    notify(await post(action, { ...params, ...(toParams?.(inputs) ?? inputs) }))
    onDone?.()
  } finally {
    actionCount.value++
    refresh()
  }
}
