/**
 * Converts protobuf to proto3 JSON as etcd 3.7 writes it: with the names of the .proto files, 64-bit
 * integers as strings, bytes as base64, enums by name, and without fields that have their default.
 */

import { toBuffer } from '../../../../client/host/grpc/stream.js'
import { Reader, readInt64, readString, readUint64 } from '../../../../client/wire/codec.js'
import { type Field, findEnumValue, getFields } from './schema.js'

/** A part ends after the field with which it reaches this many characters. */
export const PART_CHARS = 64 * 1024

interface Output {
  text: string
}

/**
 * Converts a response. Yields the parts of a long text, and returns the last or only part.
 *
 * @param pieces the encoded message, split between its fields. As with the generated codecs, the
 *   items of a list must be adjacent, and defaults must be left out.
 */
export function* encodeJson(
  type: string,
  pieces: readonly Uint8Array[],
): Generator<string, string> {
  const output = { text: '' }
  yield* writeMessage(output, type, pieces)
  return output.text
}

function* writeMessage(
  output: Output,
  type: string,
  pieces: readonly Uint8Array[],
): Generator<string> {
  const fields = getFields(type)
  let previous: Field | undefined
  output.text += '{'
  for (const piece of pieces) {
    const reader = Reader.create(piece)
    while (reader.pos < reader.len) {
      const field = fields.get(reader.uint32() >>> 3)!
      output.text += formatSeparator(previous, field)
      previous = field
      if (field.kind === 'message') yield* writeMessage(output, field.type, [reader.bytes()])
      else output.text += formatScalars(field, reader)
      if (output.text.length < PART_CHARS) continue
      yield output.text
      output.text = ''
    }
  }
  output.text += previous?.isRepeated ? ']}' : '}'
}

function formatSeparator(previous: Field | undefined, field: Field): string {
  if (field === previous) return ','
  const end = previous === undefined ? '' : previous.isRepeated ? '],' : ','
  return `${end}"${field.name}":${field.isRepeated ? '[' : ''}`
}

/** Formats one value, or all items of a list of numbers, which protobuf packs into one value. */
function formatScalars(field: Field, reader: Reader): string {
  const isPacked = field.isRepeated && field.kind !== 'string' && field.kind !== 'bytes'
  if (!isPacked) return formatScalar(field, reader)
  const packed = Reader.create(reader.bytes())
  const items: string[] = []
  while (packed.pos < packed.len) items.push(formatScalar(field, packed))
  return items.join()
}

function formatScalar({ kind, type }: Field, reader: Reader): string {
  switch (kind) {
    case 'bytes':
      return `"${toBuffer(reader.bytes()).toString('base64')}"`
    case 'string':
      return JSON.stringify(readString(reader))
    case 'int64':
      return `"${readInt64(reader)}"`
    case 'uint64':
      return `"${readUint64(reader)}"`
    case 'bool':
      return String(reader.bool())
    case 'enum': {
      const number = reader.int32()
      return JSON.stringify(findEnumValue(type, number)?.[0] ?? number)
    }
    default:
      return String(readInt64(reader))
  }
}
