/** The button that forgets a service. */

import { Action } from '../../components/action.js'

interface ForgetProps {
  name: string
  unserved: readonly string[]
  ended?: string | undefined
}

/** The button, or nothing if the service lacks no instance. */
export function Forget({ name, unserved, ended }: ForgetProps) {
  if (!ended && unserved.length === 0) return null
  return (
    <Action
      label="Forget"
      action="forgetService"
      params={{ name }}
      question={ended ? `Forget '${name}'?` : `Forget that '${name}' has registered?`}
      command={{ words: ['services', 'forget'], names: [name] }}
    >
      <p>Its missing instances are no longer reported. Its jobs, queues and other keys stay.</p>
    </Action>
  )
}
