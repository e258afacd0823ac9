/** Canaries in authorization: bugs that let users keep access that they have lost. */

import type { Revocation } from '../users/auth-plan.js'
import type { Canary } from './canary.js'
import { type Focus, faultEvery } from './focus.js'

/** Users who often lose access in one way, while some members lag. */
function focusOn(revocation: Revocation): Focus {
  return {
    members: 3,
    safetyMs: 10_000,
    auth: { users: 3, callsPerSecond: 10, changeEveryMs: 1_000, revocations: [revocation] },
    work: { clients: 1, stepsPerSecond: 5, valueBytes: 0 },
    weights: { registers: 1 },
    faults: { clog: faultEvery(2_000, 500) },
  }
}

/** Canaries in authorization. */
export const AUTH_CANARIES: readonly Canary[] = [
  {
    name: 'permissions-cached',
    description: 'A member keeps the merged permissions of a user after one of them is revoked.',
    patches: [
      {
        file: 'server/state/auth/auth-store.js',
        find: 'throw etcdErrors.permissionNotGranted.error();',
        replace:
          'throw etcdErrors.permissionNotGranted.error();\n        this.#putRole({ ...role, permissions });\n        return this.#putState({ ...this.#state, revision: this.revision + 1 });',
      },
    ],
    focus: { ...focusOn('revokePermission'), members: 1 },
    seedsMax: 20,
  },
  {
    name: 'read-authorized-early',
    description:
      'A member checks the permissions for a read only before it waits for the log, which may contain their revocation.',
    patches: [
      { file: 'server/api/authorize-read.js', find: 'confirm() {', replace: 'confirm() { return;' },
    ],
    focus: focusOn('revokeRole'),
    seedsMax: 100,
  },
  {
    name: 'token-outlives-password',
    description: 'Tokens remain valid after the password of their user has been changed.',
    patches: [
      {
        file: 'server/state/auth/auth-store.js',
        find: '{ ...user, passwordHash, revision: this.revision + 1 }',
        replace: '{ ...user, passwordHash }',
      },
    ],
    focus: focusOn('changePassword'),
    seedsMax: 20,
  },
  {
    name: 'watch-outlives-user',
    description:
      'A watch is authorized only when it is created, and continues after its user has been deleted.',
    patches: [
      {
        file: 'server/member/components.js',
        find: 'void this.watchHub.checkPermissions();',
        replace: '',
      },
    ],
    focus: focusOn('deleteUser'),
    seedsMax: 20,
  },
]
