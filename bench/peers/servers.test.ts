/** What the benchmarks say about a program that they cannot run. */

import { describe, expect, jest, test } from '@jest/globals'
import { UsageError } from '../../test/support/command-line.js'
import { startPostgres, startRedis } from './servers.js'

describe.each([
  ['REDIS_BIN', startRedis],
  ['POSTGRES_BIN', startPostgres],
])('%s', (variable, start) => {
  test.each([
    ['a missing file', '/no/such/program'],
    ['a folder', process.cwd()],
  ])('is refused by name if it is %s', async (_, path) => {
    const env = jest.replaceProperty(process, 'env', { ...process.env, [variable]: path })
    const error = await start().catch((thrown) => thrown)
    env.restore()
    expect(error).toBeInstanceOf(UsageError)
    expect(error.message).toContain(path)
    expect(error.message).toContain(variable)
  })
})
