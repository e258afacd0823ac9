/** If an argument has the wrong type, the error message names the type that was passed. */

import { expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { Counter, Queue, RateLimiter, Semaphore, Session } from '../index.js'

test('a number passed as a string is described as a string', async () => {
  const client = connect({ endpoints: '127.0.0.1:1', env: {} })
  const ten = '10' as unknown as number
  const wrong = { code: 'invalid-argument', message: expect.stringMatching(/the string '10'/) }
  await expect(Session.create(client, { ttlSeconds: ten })).rejects.toMatchObject(wrong)
  await expect(client.lease.grant(ten)).rejects.toMatchObject(wrong)
  await expect(new Counter(client, 'c').add(ten)).rejects.toMatchObject(wrong)
  const attempt = (act: () => unknown) => new Promise((resolve) => resolve(act()))
  await expect(
    attempt(() => new RateLimiter(client, 'r', { limit: ten } as never)),
  ).rejects.toThrow()
  await expect(attempt(() => new Queue(client, 'q', { lengthMax: ten }))).rejects.toMatchObject(
    wrong,
  )
  await expect(attempt(() => connect({ sessionTtlSeconds: ten }))).rejects.toMatchObject(wrong)
  expect(() => new Semaphore(client, 's', { limit: ten } as never)).toThrow(/the string '10'/)
  client.close()
})
