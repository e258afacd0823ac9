/** Tests arguments that name an endpoint, in all forms that `connect` accepts. */

import { describe, expect, test } from '@jest/globals'
import { createFakeMembers } from '../../test/support/client/fake-members.js'
import { expectFailure } from '../../test/support/outcome.js'
import { connect } from '../index.js'

describe('an endpoint argument', () => {
  const client = connect({ endpoints: '127.0.0.1:1, https://db.example', env: {} })
  const isKnown = async (endpoint: string) => {
    const signal = AbortSignal.abort()
    const { code } = await expectFailure(client.maintenance.status(endpoint, { signal }))
    return code !== 'invalid-argument'
  }

  test.each([
    '127.0.0.1:1',
    'http://127.0.0.1:1',
    'http://127.0.0.1:1/',
    ' 127.0.0.1:1 ',
    'https://db.example',
    'db.example:2379',
    'DB.example',
  ])('can be %s', async (endpoint) => {
    expect(await isKnown(endpoint)).toBe(true)
    const pieces = client.maintenance.snapshot({ endpoint, signal: AbortSignal.abort() })
    expect((await expectFailure(pieces.next())).code).toBe('cancelled')
  })

  test.each(['https://127.0.0.1:1', '127.0.0.1:2', 'http://db.example', '', 'no address'])(
    'cannot be %s',
    async (endpoint) => {
      expect(await isKnown(endpoint)).toBe(false)
    },
  )

  test('can be any name with a custom transport', async () => {
    const { client: fake, first } = createFakeMembers(2)
    first.onStatus = () => ({ version: '3.7.1' })
    expect((await fake.maintenance.status(fake.endpoints[0])).version).toBe('3.7.1')
    expect((await expectFailure(fake.maintenance.status('x'))).message).toMatch(
      /\(a, b\), not the string 'x'/,
    )
  })
})
