/** The JSON codec refuses a value whose contents would be lost, and no other. */

import { runInNewContext } from 'node:vm'
import { expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { encodeChange } from './encode-change.js'
import { json, type StandardSchema } from './value-codec.js'

const { encode } = json<unknown>()

test.each<[string, unknown]>([
  ['Set', new Set([1])],
  ['Set', new (class Tags extends Set {})([1])],
  ['Set', { toJSON: () => new Set([1]) }],
  ['Map', new Map()],
  ['Map', runInNewContext('new Map([[1, 2]])')],
  ['Promise', Promise.resolve(1)],
  ['Error', new Error('no ink')],
  ['Error', Object.assign(new Error('no ink'), { code: 7 })],
  ['RegExp', /a/],
  ['ArrayBuffer', new ArrayBuffer(1)],
  ['URLSearchParams', new URLSearchParams('a=1')],
  ['Generator', (function* () {})()],
  ['Map Iterator', new Map([[1, 2]]).values()],
  ['Array Iterator', [1].entries()],
  ['invalid Date', new Date(Number.NaN)],
  ['instance of Empty', new (class Empty {})()],
  ['instance of Far', runInNewContext('new (class Far { #a = 1; b; c = () => 1 })()')],
  ['number NaN', Number.NaN],
  ['number -Infinity', Number.NEGATIVE_INFINITY],
])('the %s is refused with its path', (what, lost) => {
  expect(() => encode(lost)).toThrow(`${what} at value.`)
  expect(() => encode({ a: [null, { b: lost }] })).toThrow(
    expect.objectContaining({
      code: 'invalid-argument',
      message: expect.stringContaining(`${what} at value.a[1].b.`),
    }),
  )
})

test('other values are written as by JSON.stringify', async () => {
  const values = [
    ...[
      new Date(0),
      Buffer.from('a'),
      new Uint8Array(),
      runInNewContext('({})'),
      { constructor: 1 },
    ],
    ...[runInNewContext('new (class { a = 1 })()'), Object.create(Object.create(null))],
    ...[Object.create(null), Object.create({ inherited: new Set() }), { left: undefined }],
    Object.assign(new Set([1]), { toJSON: () => [1] }),
  ]
  expect(encode(values)).toBe(JSON.stringify(values))
  await fc.assert(fc.property(fc.jsonValue(), (value) => encode(value) === JSON.stringify(value)))
})

test('an update keeps a Set that its schema has made, and refuses a new one', () => {
  const validate = (value: unknown) => {
    const { tags, n } = value as { tags: string[]; n: number }
    return { value: { tags: new Set(tags), n } }
  }
  const schema: StandardSchema = { '~standard': { version: 1, vendor: 'test', validate } }
  const [key, stored] = [Buffer.from('k'), Buffer.from('{"tags":["a"],"n":1}')]
  const change = (tags: string[]) => ({ tags: new Set(tags), n: 2 })
  expect(encodeChange(json(schema), key, stored, change(['a']))).toBe('{"tags":["a"],"n":2}')
  for (const codec of [json(schema), json<unknown>()])
    expect(() => encodeChange(codec, key, stored, change(['b']))).toThrow('Set at value.tags')
})

test('an update does not take a changed private field for an unchanged one', () => {
  class Money {
    readonly #cents: unknown
    constructor(cents: unknown) {
      this.#cents = cents
    }
    get cents() {
      return this.#cents
    }
  }
  const validate = (cents: unknown) => ({ value: new Money(cents) })
  const codec = json<unknown, Money>({ '~standard': { version: 1, vendor: 'test', validate } })
  const update = () => encodeChange(codec, Buffer.from('k'), Buffer.from('5'), new Money(6))
  expect(update).toThrow('instance of Money at value')
})
