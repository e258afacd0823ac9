/**
 * Fuzzes every generated codec with random and damaged bytes, and checks:
 *
 *     decode throws only InvalidMessage
 *     protobufjs's reflection accepts and rejects the same bytes, with the same result
 *     a decoded message survives encode and decode unchanged, and encodes to the same bytes again
 *     lists have no more items than the input has bytes
 */

import { isDeepStrictEqual } from 'node:util'
import { type Codec, encodeBytes, encodeLarge, InvalidMessage } from '../../client/wire/codec.js'
import { fromHex, mutate, toHex } from '../support/bytes/mutate.js'
import {
  codecs,
  decodeByReflection,
  type Message,
  root,
  toComparable,
} from '../support/bytes/reflection.js'
import { randomWire } from './random-wire.js'
import { defineTarget } from './target.js'

type CodecCase = {
  readonly codec: string
  readonly bytes: string
}

/** Fuzzes the codecs. */
export const codecTarget = defineTarget<CodecCase>({
  name: 'codec',
  about: 'random bytes into every generated codec, compared with the reflection of protobufjs',

  draw(random, known) {
    const old = known.length > 0 && random.chance(0.1) ? random.pick(known) : undefined
    const codec = old?.codec ?? random.pick(codecs).name
    const bytes = old ? fromHex(old.bytes) : randomWire(random, root.lookupType(codec))
    const pool = known.map((each) => fromHex(each.bytes))
    const kind = random.weighted({ asIs: old ? 0 : 4, mutated: 4, noise: 1 })
    if (kind === 'asIs') return { codec, bytes: toHex(bytes) }
    const drawn =
      kind === 'mutated' ? mutate(random, bytes, pool) : random.bytes(random.between(0, 60))
    return { codec, bytes: toHex(drawn) }
  },

  run({ codec: name, bytes: hex }) {
    const codec = codecs.find((each) => each.name === name)
    if (codec === undefined) throw new Error(`No codec is named ${name}`)
    const bytes = fromHex(hex)
    const ours = tryRun(() => toComparable(codec.decode(bytes)))
    const theirs = tryRun(() => decodeByReflection(root.lookupType(name), bytes))
    if (ours instanceof Error && !(ours instanceof InvalidMessage))
      throw new Error(`decode threw ${ours.name}: ${ours.message}`, { cause: ours })
    if (ours instanceof Error !== theirs instanceof Error)
      throw new Error(`ours: ${formatResult(ours)}\nreflection: ${formatResult(theirs)}`)
    if (ours instanceof Error) return
    if (!isDeepStrictEqual(ours, theirs))
      throw new Error(
        `different results\nours: ${formatResult(ours)}\nreflection: ${formatResult(theirs)}`,
      )
    if (countItems(ours) > bytes.length)
      throw new Error(`${countItems(ours)} list items from ${bytes.length} bytes`)
    checkRoundTrip(codec, ours as Message)
  },
})

function checkRoundTrip(codec: Codec<Message>, message: Message): void {
  const encoded = encodeBytes(codec, message as never)
  const again = toComparable(codec.decode(encoded))
  if (!isDeepStrictEqual(again, message))
    throw new Error(
      `changed by encode and decode\nbefore: ${formatResult(message)}\nafter: ${formatResult(again)}`,
    )
  const twice = encodeBytes(codec, again as never)
  if (Buffer.compare(encoded, twice) !== 0) throw new Error('the second encoding differs')
  if (Buffer.compare(encoded, encodeLarge(codec, again as never)) !== 0)
    throw new Error('the encoding for large messages differs')
}

function tryRun(work: () => unknown): unknown {
  try {
    return work()
  } catch (error) {
    return error instanceof Error ? error : new Error(`not an error: ${error}`)
  }
}

function countItems(value: unknown): number {
  if (value instanceof Uint8Array || typeof value !== 'object' || value === null) return 0
  const below = Object.values(value).reduce((sum: number, item) => sum + countItems(item), 0)
  return below + (Array.isArray(value) ? value.length : 0)
}

function formatResult(value: unknown): string {
  if (value instanceof Error) return `${value.name}: ${value.message}`
  return JSON.stringify(value, (_key, item) => (typeof item === 'bigint' ? `${item}n` : item))
}
