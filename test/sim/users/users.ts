/** Enables authentication in a simulated cluster, and runs its users. */

import type { Client } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import type { WorkloadEnvironment, Workloads } from '../../support/workloads/workloads.js'
import { type AuthPlan, ROOT_CREDENTIALS } from './auth-plan.js'
import { ManagedUser, tryAuthChange } from './managed-user.js'

const RETRY_MS = 200

/** Adds the user root, enables authentication, and closes the client. */
export async function enableAuth(client: Client): Promise<void> {
  const { username, password } = ROOT_CREDENTIALS
  const { signal } = new AbortController()
  for (const request of [
    () => client.auth.users.add(username, password),
    () => client.auth.users.grantRole(username, 'root'),
    () => client.auth.enable(),
  ])
    while (!(await tryAuthChange(request))) await sleep(client.clock, RETRY_MS, signal)
  client.close()
}

/** Runs the users in a plan until the signal is aborted and their calls have settled. */
export async function runUsers(
  plan: AuthPlan,
  environment: WorkloadEnvironment,
  workloads: Workloads,
  signal: AbortSignal,
): Promise<void> {
  const names = Array.from({ length: plan.users }, (_, i) => `u${i + 1}`)
  await Promise.all(
    names.map((name) => new ManagedUser({ name, plan, environment, workloads, signal }).run()),
  )
}
