/** The stored format of instances, and the format that Go programs write. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { createInstance, type Instance, type NewInstance } from './instance.js'
import { readInstance, writeInstance } from './instance-format.js'

const words = fc.string({ minLength: 1, maxLength: 6 })
const segment = words.filter((text) => !text.includes('/'))
const instances: fc.Arbitrary<Instance> = fc
  .record({
    name: segment,
    id: segment,
    address: fc.oneof(fc.ipV4(), fc.ipV6(), fc.domain()),
    port: fc.integer({ min: 1, max: 65_535 }),
    protocol: words,
    version: words,
    weight: fc.integer({ min: 0, max: 1_000_000 }),
    metadata: fc.dictionary(words, words),
    status: fc.constantFrom('up', 'starting', 'draining', 'down'),
  })
  .map((given) => createInstance(given, () => 'x'))

/** Finds fields as Go's encoding/json does for `struct { Op; Addr string; Metadata any }`. */
function asGo(text: string): Record<string, unknown> {
  const found: Record<string, unknown> = {}
  for (const [key, value] of Object.entries(JSON.parse(text)))
    for (const name of ['Op', 'Addr', 'Metadata'])
      if (key.toLowerCase() === name.toLowerCase()) found[name] = value
  return found
}

describe('a stored instance', () => {
  test('is read back unchanged', async () => {
    await fc.assert(
      fc.property(instances, (instance) => {
        expect(readInstance(instance.name, instance.id, writeInstance(instance))).toEqual(instance)
      }),
    )
  })

  test('is read by Go as an address without metadata', async () => {
    await fc.assert(
      fc.property(instances, (instance) => {
        const { address, port } = instance
        const Addr = address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
        expect(asGo(writeInstance(instance))).toEqual({ Op: 0, Addr, Metadata: null })
      }),
    )
  })
})

describe('a value written by another program', () => {
  test.each([
    ['{"Addr":"10.0.0.7:80"}', '10.0.0.7', 80],
    ['{"Op":0,"Addr":"[::1]:8080","Metadata":null}', '::1', 8080],
    ['{"Op":1,"addr":"a.example:1","Metadata":"x"}', 'a.example', 1],
    ['{"Addr":"exact:1","addr":"folded:2"}', 'folded', 2],
    ['{"addr":"folded:2","Addr":"exact:1"}', 'exact', 1],
    ['{"Addr":"exact:1","addr":null}', 'exact', 1],
  ])('%s is read as an instance with defaults', (text, address, port) => {
    expect(readInstance('s', 'go/1', text)).toEqual({
      name: 's',
      id: 'go/1',
      address,
      port,
      protocol: '',
      version: '',
      weight: 1,
      metadata: {},
      status: 'up',
    })
  })

  test.each([
    ['{"Addr":"a:1","Metadata":{"zone":"b"}}', { zone: 'b' }],
    ['{"Addr":"a:1","Metadata":{"zone":"b"},"metadata":{"zone":"c"}}', { zone: 'c' }],
    ['{"Addr":"a:1","Metadata":{"zone":"b"},"metadata":null}', {}],
  ])('%s has the metadata %j', (text, metadata) => {
    expect(readInstance('s', 'i', text).metadata).toEqual(metadata)
  })

  test('gets defaults for invalid fields', () => {
    const text = '{"Addr":"a:1","weight":-3,"status":"lost","meta":[1],"protocol":7}'
    const read = readInstance('s', 'i', text)
    expect(read).toMatchObject({ weight: 1, status: 'up', metadata: {}, protocol: '' })
  })

  test.each([
    '',
    'nonsense',
    'null',
    '{}',
    '{"Addr":"nowhere"}',
    '{"Addr":"a:0"}',
    '{"Addr":"a:99999"}',
    '{"Addr":"::1:80"}',
    '{"Addr":7}',
  ])("'%s' is not an instance", (text) => {
    expect(() => readInstance('s', 'i', text)).toThrow()
  })
})

describe('an instance to register', () => {
  const given: NewInstance = { name: 'orders', address: '10.0.0.7', port: 80 }

  test('gets an id and defaults', () => {
    expect(createInstance(given, () => '7f')).toMatchObject({ id: '7f', weight: 1, status: 'up' })
  })

  test.each<[string, Partial<NewInstance>]>([
    ['no name', { name: '' }],
    ['a name with two segments', { name: 'a/b' }],
    ['an empty id', { id: '' }],
    ['an id with two segments', { id: 'a/b' }],
    ['no address', { address: '' }],
    ['an address with brackets', { address: '[host]' }],
    ['a URL as the address', { address: 'http://a' }],
    ['port 0', { port: 0 }],
    ['a fractional port', { port: 80.5 }],
    ['a negative weight', { weight: -1 }],
    ['a weight that is not a number', { weight: Number.NaN }],
    ['an unknown status', { status: 'away' as never }],
    ['metadata that is not a string', { metadata: { a: 1 } as never }],
  ])('with %s is rejected', (_, wrong) => {
    expect(() => createInstance({ ...given, ...wrong }, () => 'x')).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})
