/** CRC-32C, compared with the RFC's values and with a bitwise implementation. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { crc32c } from './crc32c.js'

/** Computes the CRC bit by bit. */
function bitwiseCrc(bytes: Uint8Array): number {
  let crc = 0xffffffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1
  }
  return ~crc >>> 0
}

describe('crc32c', () => {
  test('returns the checksums given in RFC 3720, appendix B.4', () => {
    expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa)
    expect(crc32c(new Uint8Array(32).fill(0xff))).toBe(0x62a8ab43)
    expect(crc32c(Uint8Array.from({ length: 32 }, (_, i) => i))).toBe(0x46dd794e)
    expect(crc32c(Uint8Array.from({ length: 32 }, (_, i) => 31 - i))).toBe(0x113fdb5c)
    expect(crc32c(Buffer.from('123456789'))).toBe(0xe3069283)
  })

  test('equals the bitwise CRC for every length and offset', async () => {
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array({ maxLength: 70 }),
          fc.uint8Array({ minLength: 1020, maxLength: 1100, size: 'max' }),
        ),
        fc.nat(10),
        (bytes, from) => {
          const start = Math.min(from, bytes.length)
          expect(crc32c(bytes, 0, start)).toBe(bitwiseCrc(bytes.subarray(start)))
          expect(crc32c(bytes.subarray(start))).toBe(bitwiseCrc(bytes.subarray(start)))
        },
      ),
    )
  })

  test('continues from the CRC of the preceding bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), fc.uint8Array(), (a, b) => {
        expect(crc32c(b, crc32c(a))).toBe(bitwiseCrc(Buffer.concat([a, b])))
      }),
    )
  })
})
