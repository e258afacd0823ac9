/** Tests how the renewal thread treats members that are silent, foreign or refuse it. */

import { expect, jest, test } from '@jest/globals'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { etcdErrors } from '../../wire/etcd-errors.js'
import { RpcError } from '../../wire/status.js'
import { LeaseRenewer } from './lease-renewer.js'
import type { RenewalConnection, RenewalResponse } from './renewal-thread.js'
import { SharedLeaseTimes } from './shared-times.js'

type Respond = (request: {
  address: string
  id: bigint
  token: string | undefined
}) => Partial<RenewalResponse> | Promise<never>

const refuse = (name: keyof typeof etcdErrors) =>
  Promise.reject(new RpcError(etcdErrors[name].code, etcdErrors[name].text))

/** Returns whether the client believes in the leases 1 and 2 after a block of 30 s. */
async function block(
  respond: Respond,
  authenticate: RenewalConnection['authenticate'] = async () => 'new',
) {
  const clock = new VirtualClock()
  const renewer = new LeaseRenewer({
    clock,
    loop: { blockedFromMs: clock.now(), blockEndedAtMs: Number.NEGATIVE_INFINITY, progressAtMs: 0 },
    connect: (address) => ({
      async renew(ids, { token }, onResponse) {
        for (const id of ids)
          onResponse({
            clusterId: 7n,
            revision: 1,
            id,
            ttlSeconds: 10,
            ...(await respond({ address, id, token })),
          })
      },
      deleteKey: async () => true,
      authenticate,
      close() {},
    }),
  })
  const credentials = { username: 'app', password: 'secret' }
  renewer.setTarget({ addresses: ['a', 'b', 'c'], clusterId: 7n, token: 'old', credentials })
  const leases = [1, 2].map((key) => {
    const times = new SharedLeaseTimes()
    times.loopAliveUntilMs = clock.now() + 10_000
    renewer.setLease(key, {
      id: BigInt(key),
      ttlMs: 10_000,
      blockedMsMax: 60_000,
      memory: times.memory,
      waiting: [],
      keyPrefix: new Uint8Array(),
    })
    return times
  })
  await clock.run(30_000)
  renewer.close()
  return leases.map((times) => !times.isGone && times.threadAliveUntilMs > clock.now())
}

test.each<[string, Respond]>([
  ['two silent members', ({ address }) => (address === 'c' ? {} : new Promise<never>(() => {}))],
  ['an expired token', ({ token }) => (token === 'new' ? {} : refuse('invalidAuthToken'))],
  ['a foreign member', ({ address }) => (address === 'a' ? { clusterId: 8n, ttlSeconds: 0 } : {})],
])('leases survive %s', async (_, respond) => {
  expect(await block(respond)).toEqual([true, true])
})

test('the acknowledgement of another cluster does not count', async () => {
  expect(await block(() => ({ clusterId: 8n }))).toEqual([false, false])
})

test('a lease that the user may not renew does not affect the next', async () => {
  expect(await block(({ id }) => (id === 1n ? refuse('permissionDenied') : {}))).toEqual([
    false,
    true,
  ])
})

test('a wrong password is tried once', async () => {
  const authenticate = jest.fn(() => refuse('authFailed'))
  expect(await block(() => refuse('invalidAuthToken'), authenticate)).toEqual([false, false])
  expect(authenticate).toHaveBeenCalledTimes(1)
})
