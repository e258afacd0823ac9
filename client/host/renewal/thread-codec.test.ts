/** Compares the renewal thread's codec with the generated one. */

import { expect, test } from '@jest/globals'
import { encodeBytes } from '../../wire/codec.js'
import { Auth, Lease } from '../../wire/methods.js'
import { decodeRenewal, decodeToken, encodeLogin, encodeRenewal } from './thread-codec.js'

test.each([
  [1n, 0],
  [2n ** 63n - 1n, 9_000_000_000],
  [-5n, -1],
])('renewals of the lease %d with the TTL %d', (id, ttlSeconds) => {
  const { request, response } = Lease.leaseKeepAlive
  expect(request.decode(encodeRenewal(id)).ID).toBe(id)
  const clusterId = 2n ** 64n - 1n
  const message = { header: { clusterId, revision: 24 }, ID: id, TTL: ttlSeconds }
  const bytes = Buffer.from(encodeBytes(response, message))
  expect(decodeRenewal(bytes)).toEqual({ clusterId, revision: 24, id, ttlSeconds })
  expect(() => decodeRenewal(bytes.subarray(0, -1))).toThrow()
})

test('logins with long texts', () => {
  const { request, response } = Auth.authenticate
  const text = 'ü'.repeat(300)
  expect(request.decode(encodeLogin('a', text))).toMatchObject({ name: 'a', password: text })
  expect(decodeToken(Buffer.from(encodeBytes(response, { header: {}, token: text })))).toBe(text)
})
