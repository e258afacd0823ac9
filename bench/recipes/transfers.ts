/** Transfers between accounts, some of which conflict. */

import { type Client, json } from '../../client/index.js'
import { stm } from '../../recipes/index.js'
import { runClosedLoop, type Scenario } from './scenario.js'

const CALLERS = 10

/**
 * Chooses the accounts for a transfer: with the probability `conflicts`, those that all callers
 * share, otherwise the caller's own.
 */
export function pickAccounts(scope: string, caller: number, conflicts: number): [string, string] {
  const owner = Math.random() < conflicts ? 'all' : `${caller}`
  return [`${scope}account/${owner}/a`, `${scope}account/${owner}/b`]
}

/** Ten callers make transfers. The fraction `conflicts` of these uses shared accounts. */
export const transfers =
  (conflicts: number): Scenario =>
  async (context) => {
    const client = context.client()
    let retries = 0
    const onConflict = () => retries++
    return runClosedLoop(
      context,
      CALLERS,
      (caller) => transfer(client, pickAccounts(context.scope, caller, conflicts), onConflict),
      (operations) => ({ 'retries per transfer': retries / operations }),
    )
  }

function transfer(client: Client, [a, b]: [string, string], onConflict: () => void) {
  return stm(
    client,
    async (tx) => {
      const accounts = tx.withCodec(json<number>())
      const [from, to] = await Promise.all([accounts.get(a), accounts.get(b)])
      accounts.put(a, (from ?? 0) - 1)
      accounts.put(b, (to ?? 0) + 1)
    },
    { onConflict, attemptsMax: 1_000 },
  )
}
