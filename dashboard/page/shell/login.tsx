/** The form in which a visitor logs in as a user of the cluster. */

import { useSignal } from '@preact/signals'
import { asked } from '../components/asked-action.js'
import { Name } from '../components/inline.js'
import { Callout } from '../components/layout.js'
import logo from '../logo.svg'
import { needsLogin, post, session } from '../state/api.js'
import { notice } from '../state/notices.js'

/** The form. */
export function Login() {
  const problem = useSignal('')
  const isBusy = useSignal(false)
  const submit = async (event: SubmitEvent) => {
    event.preventDefault()
    const inputs = Object.fromEntries(new FormData(event.target as HTMLFormElement))
    problem.value = ''
    isBusy.value = true
    try {
      session.value = await post('logIn', inputs as Record<string, string>)
      // A dialog can show what only its user may read.
      if (asked.value?.username !== undefined && asked.value.username !== inputs['username'])
        asked.value.close()
      needsLogin.value = false
    } catch (error) {
      problem.value = (error as Error).message
    }
    isBusy.value = false
  }
  return (
    <main class="login">
      <form class="card padded stack" onSubmit={submit}>
        <h1 class="brand">
          <img src={logo} alt="" width="28" height="28" />
          Log in to conclave
        </h1>
        <p class="muted">Use a user of the cluster. You can see and do what that user can.</p>
        {asked.value?.hasDraft && (
          <Callout tone="info">
            Your draft returns after you log in
            {asked.value.username !== undefined && <Name text={` as ${asked.value.username}`} />}.
          </Callout>
        )}
        <label>
          User name
          <input name="username" autocomplete="username" autocapitalize="off" required />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" required />
        </label>
        {!isSecureContext && (
          <Callout tone="warn">
            This page has no TLS, so the password is sent as plain text.
          </Callout>
        )}
        {problem.value && <Callout tone="bad">{problem.value}</Callout>}
        <button type="submit" class="button primary" disabled={isBusy.value}>
          Log in
        </button>
      </form>
    </main>
  )
}

/** Ends the login. The browser forgets its token even if the dashboard does not respond. */
export async function logOut(): Promise<void> {
  await post('logOut').catch(() => {})
  session.value = undefined
  notice.value = undefined
  needsLogin.value = true
}
