/** Tests which JSON web tokens a member accepts, and how often it verifies them. */

import { afterAll, beforeEach, expect, test } from '@jest/globals'
import { nodeClock } from '../../../client/host/clock-node.js'
import { silentLog } from '../../../client/host/log.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import {
  decodeClaims,
  JWT_SECRET,
  JwtFiles,
  makeToken,
} from '../../../test/support/auth/jwt-files.js'
import fc from '../../../test/support/fast-check.js'
import { AuthBed } from '../../../test/support/state/auth-bed.js'
import { MachineBed } from '../../../test/support/state/machine-bed.js'
import type { JwtKeys } from '../../host/auth/jwt.js'
import { loadJwtKeys } from '../../host/auth/jwt-jose.js'
import { ClientMemory } from '../isolation/client-memory.js'
import { JwtTokens, VERIFIED_TOKENS_MAX, WAITING_TOKENS_MAX } from './jwt-tokens.js'

const files = new JwtFiles()
afterAll(() => files.remove())
const keys = await loadJwtKeys({
  signMethod: 'HS256',
  privateKeyFile: files.write(JWT_SECRET),
  publicKeyFile: undefined,
})
const INVALID = etcdErrors.invalidAuthToken.text
const OLD = etcdErrors.authOldRevision.text
/** Valid claims, whose revision is newer than all users. */
const CLAIMS = { username: 'ann', revision: 100, exp: 2_000 }

let users: AuthBed
let tokens: JwtTokens
let wallMs: number
let barrierCount: number

const auth = () => users.bed.machine.auth
const login = () => tokens.issue('ann', auth().revision)

function createTokens(overrides: Partial<JwtKeys> = {}): JwtTokens {
  const clock = { ...nodeClock, wall: () => wallMs }
  const readBarrier = async () => void barrierCount++
  return new JwtTokens(
    { ...keys, ...overrides },
    {
      clock,
      memory: new ClientMemory({ clock: nodeClock, log: silentLog }),
      auth,
      readBarrier,
      ttlMs: 10_000,
    },
  )
}

/** Returns the name of the user, or the text of the error. */
async function identify(token: string): Promise<string> {
  try {
    return (await tokens.identify(token)).username
  } catch (error) {
    return (error as Error).message
  }
}

beforeEach(async () => {
  users = new AuthBed(await MachineBed.open())
  users.addUser('ann')
  users.enable()
  wallMs = 1_000_000
  barrierCount = 0
  tokens = createTokens()
})

test('a token expires after its TTL, whether it has been used or not', async () => {
  const token = await login()
  expect(decodeClaims(token)).toEqual({ username: 'ann', revision: auth().revision, exp: 1_010 })
  wallMs += 9_999
  expect(await identify(token)).toBe('ann')
  wallMs += 1
  expect(await identify(token)).toBe(INVALID)
  tokens = createTokens()
  expect(await identify(token)).toBe(INVALID)
})

test.each([
  ['alg: none', makeToken(CLAIMS, 'none')],
  ['another algorithm', makeToken(CLAIMS, 'HS512')],
  ['another key', makeToken(CLAIMS, 'HS256', 'another secret')],
  [
    'the signature of other claims',
    makeToken({ ...CLAIMS, username: 'root' }, 'HS256').replace(
      /[^.]+$/,
      makeToken(CLAIMS).split('.')[2]!,
    ),
  ],
  ['a start in the future', makeToken({ ...CLAIMS, nbf: 1_500 })],
  ['text as its expiry', makeToken({ ...CLAIMS, exp: 'never' })],
  ['no user', makeToken({ revision: 100 })],
  ['no revision', makeToken({ username: 'ann' })],
  ['a negative revision', makeToken({ ...CLAIMS, revision: -1 })],
  ['no claims', makeToken(null)],
  ['too many characters', makeToken({ ...CLAIMS, more: 'x'.repeat(8_192) })],
  ['the format of a simple token', 'abcdefghijklmnop.5'],
])('rejects a token with %s', async (_, token) => {
  expect(await identify(makeToken(CLAIMS))).toBe('ann')
  expect(await identify(token)).toBe(INVALID)
})

test('rejects a token that is truncated or changed at any position', async () => {
  const token = await login()
  expect(await identify(token)).toBe('ann')
  for (let end = 0; end < token.length; end++)
    expect(await identify(token.slice(0, end))).toBe(INVALID)
  // The last character has unused bits.
  const position = fc.nat(token.length - 2)
  const property = fc.property(position, fc.integer({ min: 0, max: 255 }), async (at, code) => {
    const changed = token.slice(0, at) + String.fromCharCode(code) + token.slice(at + 1)
    expect(await identify(changed)).toBe(changed === token ? 'ann' : INVALID)
  })
  await fc.assert(property, { numRuns: 500 })
})

test('rejects a token after its user got a new password, was deleted or was created again', async () => {
  const { revision } = auth()
  const first = await login()
  expect(await identify(first)).toBe('ann')
  users.apply('root', { auth: { userChangePassword: { name: 'ann' } } })
  expect(await identify(first)).toBe(OLD)
  await expect(tokens.issue('ann', revision)).rejects.toThrow(OLD)
  const second = await login()
  expect(await identify(second)).toBe('ann')
  users.apply('root', { auth: { userDelete: { name: 'ann' } } })
  expect(await identify(second)).toBe(OLD)
  users.apply('root', { auth: { userAdd: { name: 'ann' } } })
  expect(await identify(second)).toBe(OLD)
})

test('waits for the log only if a token is newer than the state', async () => {
  await identify(await login())
  expect(barrierCount).toBe(0)
  await identify(makeToken(CLAIMS))
  expect(barrierCount).toBe(1)
})

test('verifies a token once, until too many others have been verified', async () => {
  const verified: string[] = []
  tokens = createTokens({
    async verify(token) {
      verified.push(token)
      return CLAIMS
    },
  })
  await Promise.all([identify('first'), identify('first')])
  expect(tokens.identify('first')).toEqual({ username: 'ann', revision: 100 })
  expect(verified).toEqual(['first'])
  for (let i = 0; i < VERIFIED_TOKENS_MAX; i++) await identify(String(i))
  expect(await identify('first')).toBe('ann')
  expect(verified.at(-1)).toBe('first')
})

test('refuses new tokens while too many wait, and still accepts known ones', async () => {
  const token = await login()
  await identify(token)
  const waiting = Array.from({ length: WAITING_TOKENS_MAX }, (_, i) => identify(String(i)))
  const outcomes = await Promise.all([identify(makeToken(CLAIMS)), identify(token)])
  expect(outcomes).toEqual([etcdErrors.requestTooManyRequests.text, 'ann'])
  await Promise.all(waiting)
  expect(await identify(makeToken(CLAIMS))).toBe('ann')
})

test('a member with only the public key refuses logins', async () => {
  tokens = createTokens({ sign: undefined })
  await expect(login()).rejects.toThrow('auth: token signing attempted with verify-only key')
})
