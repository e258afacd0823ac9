/** Counts how often logins make a member hash a password. */

import { expect, test } from '@jest/globals'
import { nodeRandom } from '../../../client/host/random-node.js'
import { UserRecord } from '../../../client/wire/generated/command.js'
import { type LoginAttempt, PasswordVerifier } from './password-verifier.js'

const toUser = (password: string) => UserRecord.create({ passwordHash: Buffer.from(password) })

function createVerifier() {
  const state = { hashes: 0 }
  const verifier = new PasswordVerifier(
    {
      hash: async (password) => password,
      async verify(password, hash, signal) {
        await Promise.resolve()
        if (signal?.aborted) return false
        state.hashes++
        return password === hash
      },
    },
    nodeRandom,
  )
  const logIn = (attempt: Partial<LoginAttempt>, { signal } = new AbortController()) =>
    verifier.verify(
      { name: 'ann', password: 'old', user: toUser('new'), revision: 1, ...attempt },
      signal,
    )
  return { state, logIn }
}

test.each([
  ['exists', toUser('new')],
  ['does not exist', undefined],
])('if a user %s, each guess costs one hash, and its repetitions none', async (_, user) => {
  const { state, logIn } = createVerifier()
  const guesses = [{}, { password: 'other' }, { name: 'bob' }, { revision: 2 }]
  for (const [i, guess] of guesses.entries()) {
    const repeat = () => logIn({ user, ...guess })
    expect(await Promise.all([repeat(), repeat(), repeat()])).not.toContain(true)
    expect(await repeat()).toBe(false)
    expect(state.hashes).toBe(i + 1)
  }
})

test('a refused password works as soon as the user has it', async () => {
  const { logIn } = createVerifier()
  expect(await logIn({ user: undefined })).toBe(false)
  expect(await logIn({})).toBe(false)
  expect(await logIn({ password: 'new' })).toBe(true)
  expect(await logIn({ user: toUser('old') })).toBe(true)
})

test.each([0, 1])('a cancelled login does not make the password wrong for %i others', async (n) => {
  const { logIn } = createVerifier()
  const controller = new AbortController()
  const cancelled = logIn({ password: 'new' }, controller)
  const others = Array.from({ length: n }, () => logIn({ password: 'new' }))
  controller.abort()
  await cancelled
  expect(await Promise.all([...others, logIn({ password: 'new' })])).not.toContain(false)
})
