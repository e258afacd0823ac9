/** Decoding header blocks, with the examples from RFC 7541, appendix C. */

import { expect, test } from '@jest/globals'
import { ConnectionError } from './frames.js'
import { HpackDecoder } from './hpack-decoder.js'

const decode = (decoder: HpackDecoder, hex: string) =>
  decoder
    .decode(Buffer.from(hex.replaceAll(' ', ''), 'hex'))
    .map(({ name, value }) => `${name}: ${value}`)

test('decodes Huffman codes, and fields that refer to earlier requests', () => {
  const decoder = new HpackDecoder()
  const first = [':method: GET', ':scheme: http', ':path: /', ':authority: www.example.com']
  expect(decode(decoder, '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff')).toEqual(first)
  expect(decode(decoder, '8286 84be 5886 a8eb 1064 9cbf')).toEqual([
    ...first,
    'cache-control: no-cache',
  ])
  expect(decode(decoder, '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf')).toEqual([
    ':method: GET',
    ':scheme: https',
    ':path: /index.html',
    ':authority: www.example.com',
    'custom-key: custom-value',
  ])
})

test('evicts the oldest entries when the table is full', () => {
  const decoder = new HpackDecoder()
  const literal = (name: string, value: string) =>
    Buffer.concat([
      Buffer.from([0x40, name.length]),
      Buffer.from(name),
      Buffer.from([0x7f, value.length - 127 - 0x80 + 0x80 + 0x80, (value.length - 127) >> 7]),
      Buffer.from(value),
    ])
  const value = 'v'.repeat(3_000)
  const block = literal('a', value)
  // 3000 = 127 + 2873; 2873 = 0x39 + 22 * 128.
  block[4] = 0x39 | 0x80
  block[5] = 22
  decoder.decode(block)
  expect(decoder.decode(Buffer.from([0xbe]))[0]).toEqual({ name: 'a', value })
  block[2] = 'b'.charCodeAt(0)
  decoder.decode(block)
  expect(decoder.decode(Buffer.from([0xbe]))[0]!.name).toBe('b')
  expect(() => decoder.decode(Buffer.from([0xbf]))).toThrow(ConnectionError)
})

test('drops fields above the limit', () => {
  const decoder = new HpackDecoder()
  expect(decoder.decode(Buffer.alloc(200, 0x82))).toHaveLength(128)
  expect(decoder.isTruncated).toBe(true)
  expect(decoder.decode(Buffer.from([0x82]))).toHaveLength(1)
  expect(decoder.isTruncated).toBe(false)
})

test.each([
  ['an index of 0', '80'],
  ['an index beyond the table', 'be'],
  ['an integer without an end', '7fffffffffff'],
  ['a string beyond the block', '4005ff'],
  ['a table size update after a field', '8220'],
  ['a table larger than allowed', '3fe2ff03'],
  ['Huffman padding that is too long', '0081ff81ff'],
])('rejects %s', (_what, hex) => {
  expect(() => decode(new HpackDecoder(), hex)).toThrow(ConnectionError)
})
