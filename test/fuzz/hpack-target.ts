/**
 * Header blocks in all representations, and then damaged ones.
 *
 *     valid blocks decode to the fields that were encoded, up to the limits
 *     a damaged block is decoded or refused, and never exceeds the limits
 */

import { ConnectionError } from '../../server/host/http2/frames/frames.js'
import { HpackDecoder } from '../../server/host/http2/frames/hpack-decoder.js'
import { fromHex, mutate, toHex } from '../support/bytes/mutate.js'
import type { SeededRandom } from '../support/random.js'
import { type EncodedField, HpackEncoder } from './hpack-encoder.js'
import { defineTarget } from './target.js'

type HpackCase = {
  readonly blocks: readonly {
    readonly fields: readonly EncodedField[]
    readonly tableBytesMax: number | null
  }[]
  /** Decoded last, since the decoder cannot be used after an error. */
  readonly damaged: string
}

const FIELDS_MAX = 128
const LIST_BYTES_MAX = 16_384
const FIELD_OVERHEAD_BYTES = 32

const NAMES = [':authority', ':path', 'content-type', 'cookie', 'user-agent', 'x', 'grpc-timeout']
const STATIC = [
  [':method', 'POST'],
  [':method', 'GET'],
  [':scheme', 'http'],
  [':path', '/'],
  ['accept-encoding', 'gzip, deflate'],
] as const

/** Fuzzes the header decoder. */
export const hpackTarget = defineTarget<HpackCase>({
  name: 'hpack',
  about: 'header blocks in every representation: decoded to the same fields, or refused',

  draw(random, known) {
    if (known.length > 0 && random.chance(0.1)) {
      const old = random.pick(known)
      return { ...old, damaged: toHex(mutate(random, fromHex(old.damaged))) }
    }
    const pool = Array.from({ length: 6 }, () => drawField(random))
    const blocks = Array.from({ length: random.between(0, 6) }, () => ({
      fields: Array.from(
        { length: random.pick([1, 1, 5, 5, 12, random.chance(0.1) ? 140 : 3]) },
        () => ({
          ...random.pick(pool),
          as: random.pick(['index', 'index', 'add', 'literal', 'never'] as const),
          isHuffman: random.chance(0.5),
        }),
      ),
      tableBytesMax: random.chance(0.2) ? random.pick([0, 40, 200, 4096]) : null,
    }))
    const valid = new HpackEncoder().encode(pool)
    const damaged = random.chance(0.8) ? mutate(random, valid) : random.bytes(random.between(0, 60))
    return { blocks, damaged: toHex(damaged) }
  },

  run({ blocks, damaged }) {
    const encoder = new HpackEncoder()
    const decoder = new HpackDecoder()
    for (const { fields, tableBytesMax } of blocks) {
      const decoded = decoder.decode(encoder.encode(fields, tableBytesMax ?? undefined))
      const isComplete = fields.length <= FIELDS_MAX && sizeOf(fields) <= LIST_BYTES_MAX
      if (decoder.isTruncated === isComplete)
        throw new Error(`${fields.length} fields are ${isComplete ? '' : 'not '}truncated`)
      const expected = isComplete ? fields : fields.slice(0, decoded.length)
      if (toText(decoded) !== toText(expected))
        throw new Error(`encoded:\n${toText(expected)}\ndecoded:\n${toText(decoded)}`)
      checkLimits(decoded)
    }
    try {
      checkLimits(decoder.decode(fromHex(damaged)))
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
    }
  },
})

type Field = { readonly name: string; readonly value: string }

function drawField(random: SeededRandom): EncodedField {
  const as = 'index' as const
  if (random.chance(0.3)) {
    const [name, value] = random.pick(STATIC)
    return { name, value, as, isHuffman: false }
  }
  const length = random.pick([0, 3, 3, 20, 20, 130, random.chance(0.1) ? 3000 : 40])
  const value = Buffer.from(random.bytes(length)).toString('latin1')
  return { name: random.pick(NAMES), value, as, isHuffman: random.chance(0.5) }
}

function sizeOf(fields: readonly Field[]): number {
  return fields.reduce(
    (sum, { name, value }) => sum + name.length + value.length + FIELD_OVERHEAD_BYTES,
    0,
  )
}

function toText(fields: readonly Field[]): string {
  return fields.map(({ name, value }) => `${name}: ${JSON.stringify(value)}`).join('\n')
}

function checkLimits(fields: readonly Field[]): void {
  if (fields.length > FIELDS_MAX || sizeOf(fields) > LIST_BYTES_MAX)
    throw new Error(`${fields.length} fields of ${sizeOf(fields)} bytes exceed the limits`)
}
