/**
 * Fuzzes the JSON of the gateway, and checks:
 *
 *     a message survives the conversion to JSON and back
 *     the decoder throws only INVALID_ARGUMENT, and writes only valid protobuf
 *     its result does not depend on how the input is split
 *     the scanner accepts the same texts as JSON.parse
 */

import assert from 'node:assert/strict'
import { encodeBytes } from '../../client/wire/codec.js'
import { MESSAGES } from '../../client/wire/descriptors.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { JsonDecoder } from '../../server/http/gateway/json/decoder.js'
import { encodeJson } from '../../server/http/gateway/json/encoder.js'
import { JsonScanner } from '../../server/http/gateway/json/scanner.js'
import { fromHex, mutate, toHex } from '../support/bytes/mutate.js'
import { codecs, root } from '../support/bytes/reflection.js'
import type { SeededRandom } from '../support/random.js'
import { randomWire } from './random-wire.js'
import { defineTarget } from './target.js'

type JsonCase = {
  readonly type: string
  /** A valid message as protobuf. */
  readonly message: string
  /** Its JSON after some changes. */
  readonly json: string
  readonly partBytes: number
}

const FRAGMENTS =
  String.raw`{ } [ ] , : " \ null true -0 1.50e+1 1E400 01 "" "é" "\ud800" "\u00e9" "x":[{}], [null] 18446744073709551616`.split(
    ' ',
  )
const codecsByType = new Map(
  codecs.filter(({ name }) => name in MESSAGES).map((codec) => [codec.name, codec]),
)

/** Fuzzes the decoder and the encoder of the JSON gateway. */
export const jsonTarget = defineTarget<JsonCase>({
  name: 'json',
  about: "damaged JSON into the gateway's decoder, compared with JSON.parse; round trips",

  draw(random) {
    const type = random.pick([...codecsByType.keys()])
    const message = drawMessage(random, type)
    const change = (token: string) =>
      random.chance(0.07) ? random.pick(['', ' ', token]) + random.pick(FRAGMENTS) : token
    const json = Buffer.from(toJson(type, message).replace(/"[^"]*"|\w+|./g, change))
    const damaged = random.chance(0.3) ? mutate(random, json, []) : json
    return { type, message: toHex(message), json: toHex(damaged), partBytes: random.between(1, 9) }
  },

  run({ type, message, json, partBytes }) {
    const valid = Buffer.from(toJson(type, fromHex(message)))
    assert.equal(decode(type, valid, partBytes), message)
    const bytes = fromHex(json)
    assert.equal(decode(type, bytes, partBytes), decode(type, bytes, bytes.length))
    const list = `[${bytes.toString('latin1')}]`
    assert.equal(
      succeeds(() => scan(list)),
      succeeds(() => JSON.parse(list)),
    )
  },
})

function drawMessage(random: SeededRandom, type: string): Uint8Array {
  const bytes = randomWire(random, root.lookupType(type))
  return succeeds(() => normalize(type, bytes)) ? normalize(type, bytes) : drawMessage(random, type)
}

function normalize(type: string, bytes: Uint8Array): Uint8Array {
  const codec = codecsByType.get(type)!
  return encodeBytes(codec, codec.decode(bytes) as never)
}

function toJson(type: string, message: Uint8Array): string {
  const parts = encodeJson(type, [message])
  for (let text = ''; ;) {
    const { done, value } = parts.next()
    text += value
    if (done) return text
  }
}

/** Returns the message in hexadecimal, or the text of the error. */
function decode(type: string, json: Buffer, partBytes: number): string {
  const decoder = new JsonDecoder(type)
  try {
    for (let at = 0; at < json.length; at += partBytes)
      decoder.scanner.write(json.subarray(at, at + partBytes))
    return toHex(normalize(type, decoder.finish()))
  } catch (error) {
    if (error instanceof RpcError && error.code === Status.INVALID_ARGUMENT) return error.details
    throw error
  }
}

function scan(text: string): void {
  const scanner = new JsonScanner(() => {})
  assert.equal(scanner.write(Buffer.from(text, 'latin1')), text.length)
  scanner.end()
}

function succeeds(work: () => unknown): boolean {
  try {
    work()
    return true
  } catch {
    return false
  }
}
