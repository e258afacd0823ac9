/** Logins on a member that gets a snapshot in place of their log entries. */

import { expect, test } from '@jest/globals'
import type { Clock } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { silentLog } from '../../../client/host/log.js'
import { nodeRandom } from '../../../client/host/random-node.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { AuthStore } from '../../state/auth/auth-store.js'
import { ClientMemory } from '../isolation/client-memory.js'
import { SimpleTokens } from './simple-tokens.js'

const NEW_PASSWORD = { revision: 6, findUser: () => ({ revision: 6 }) }

/** Starts a login, installs a snapshot with these changes, and lets the proposal time out. */
function logIn(changes = {}) {
  const auth = { isEnabled: true, revision: 5, findUser: () => ({ revision: 2 }) }
  const tokens = new SimpleTokens({
    clock: { now: () => 0 } as Clock,
    memory: new ClientMemory({ clock: nodeClock, log: silentLog }),
    random: nodeRandom,
    ttlMs: 1_000,
    auth: () => auth as unknown as AuthStore,
    appliedIndex: () => 100,
    readBarrier: async () => {},
    propose: () => new Promise((_, reject) => setImmediate(reject, new Error('timed out'))),
  })
  const token = tokens.issue('app', auth.revision)
  Object.assign(auth, changes)
  tokens.onSnapshotInstalled()
  return { auth, tokens, token }
}

test('the login gets a token, which is valid until the password changes', async () => {
  const { auth, tokens, token } = logIn()
  const text = await token
  expect(tokens.identify(text)).toEqual({ username: 'app', revision: 5 })
  Object.assign(auth, NEW_PASSWORD)
  expect(() => tokens.identify(text)).toThrow(etcdErrors.invalidAuthToken.error())
})

test.each([
  ['changes the password', NEW_PASSWORD, etcdErrors.authOldRevision],
  ['deletes the user', { findUser: () => undefined }, etcdErrors.authFailed],
  ['disables authentication', { isEnabled: false }, etcdErrors.authNotEnabled],
])('the login is refused if the snapshot %s', async (_, changes, refusal) => {
  await expect(logIn(changes).token).rejects.toThrow(refusal.error())
})
