/**
 * Converts proto3 JSON to protobuf as its bytes arrive, with the rules and errors of etcd 3.7.
 * Unknown fields, unknown names of enum values and fields that are `null` are ignored.
 */

import { isUtf8 } from 'node:buffer'
import { DEPTH_MAX, Writer, writeBigint } from '../../../../client/wire/codec.js'
import type { RpcError } from '../../../../client/wire/status.js'
import { parseBase64, parseInteger } from './scalars.js'
import { invalidJson, JsonScanner, type Token } from './scanner.js'
import { type Field, type Fields, findEnumValue, getFields } from './schema.js'

/** Errors show at most this many bytes of a token. */
const SHOWN_BYTES_MAX = 256
const LENGTH_DELIMITED = 2

/** A message whose closing bracket has not arrived yet. */
interface OpenMessage {
  readonly fields: Fields
  /** The numbers of the fields and the names of the oneofs that have occurred. */
  readonly seen: (number | string)[]
  /** The key whose value is being read. */
  key: Token | undefined
  /** The field of `key`; undefined if it is unknown. */
  field: Field | undefined
  isInList: boolean
}

/** Decodes one message. All its errors are `RpcError`s with the status INVALID_ARGUMENT. */
export class JsonDecoder {
  readonly #type: string
  readonly #writer = Writer.create()
  readonly #open: OpenMessage[] = []
  /** Number of open brackets in the value of an unknown field. */
  #skippedDepth = 0
  /** Kept until the end, because etcd reports syntax errors first. */
  #error: unknown
  /** Takes the input. */
  readonly scanner: JsonScanner = new JsonScanner((token) => {
    try {
      if (this.#error === undefined) this.#read(token)
    } catch (error) {
      this.#error = error
    }
  })

  /** @param type the full name of the message. */
  constructor(type: string) {
    this.#type = type
  }

  /** Ends the input, and returns the encoded message. Empty input is an empty message. */
  finish(): Uint8Array {
    this.scanner.end()
    if (this.#error !== undefined) throw this.#error
    return this.#writer.finish()
  }

  #read(token: Token): void {
    const { text } = token
    const string = text[0] === '"' ? parseString(token) : undefined
    const message = this.#open.at(-1)
    if (message === undefined) this.#openMessage(this.#type, token)
    else if (message.key === undefined) {
      if (string === undefined) this.#closeMessage()
      else readKey(message, token, string)
    } else {
      if (message.field !== undefined) this.#readValue(message, token, string)
      else if (text === '{' || text === '[') this.#skippedDepth++
      else if (text === '}' || text === ']') this.#skippedDepth--
      if (this.#skippedDepth === 0 && !message.isInList) message.key = undefined
    }
  }

  #readValue(message: OpenMessage, token: Token, string: string | undefined): void {
    const field = message.field!
    if (!message.isInList && token.text === 'null') return
    if (field.oneof !== undefined) recordOneof(message, field.oneof)
    if (token.text === ']') message.isInList = false
    else if (field.isRepeated && !message.isInList) {
      if (token.text !== '[') throw unexpected(token)
      message.isInList = true
    } else if (field.kind === 'message') {
      this.#writer.uint32((field.id << 3) | LENGTH_DELIMITED).fork()
      this.#openMessage(field.type, token)
    } else this.#writeScalar(field, token, string)
  }

  #openMessage(type: string, token: Token): void {
    if (token.text !== '{') throw unexpected(token)
    if (this.#open.length > DEPTH_MAX) throw invalidJson('proto: exceeded max recursion depth')
    const fields = getFields(type)
    this.#open.push({ fields, seen: [], key: undefined, field: undefined, isInList: false })
  }

  #closeMessage(): void {
    this.#open.pop()
    if (this.#open.length > 0) this.#writer.ldelim()
  }

  #writeScalar(field: Field, token: Token, string: string | undefined): void {
    const { id, kind, type, camelName } = field
    if (kind === 'enum' && string !== undefined) {
      const entry = findEnumValue(type, string)
      if (entry !== undefined) this.#writer.uint32(id << 3).int32(entry[1])
      return
    }
    const value = parseScalar(kind, token.text, string)
    if (value === undefined) {
      const shown = /^(hashedP|p)assword$/.test(camelName) ? '(not shown)' : show(token)
      throw errorAt(token, `invalid value for ${kind} field ${camelName}: ${shown}`)
    }
    if (typeof value === 'bigint') writeBigint(this.#writer.uint32(id << 3), value)
    else this.#writer.uint32((id << 3) | LENGTH_DELIMITED).bytes(value)
  }
}

function readKey(message: OpenMessage, token: Token, name: string): void {
  message.key = token
  message.field = message.fields.get(name)
  if (message.field === undefined) return
  if (message.seen.includes(message.field.id))
    throw errorAt(token, `duplicate field ${show(token)}`)
  message.seen.push(message.field.id)
}

function recordOneof({ key, seen }: OpenMessage, oneof: string): void {
  if (seen.includes(oneof))
    throw errorAt(key!, `error parsing ${show(key!)}, oneof ${oneof} is already set`)
  seen.push(oneof)
}

/** Returns undefined if the token is invalid. @param string its content, if it is a string. */
function parseScalar(kind: string, text: string, string?: string): bigint | Buffer | undefined {
  if (kind === 'bool') return text === 'true' ? 1n : text === 'false' ? 0n : undefined
  if (kind !== 'string' && kind !== 'bytes') return parseInteger(string ?? text, kind)
  if (string === undefined) return undefined
  return kind === 'string' ? Buffer.from(string) : parseBase64(string)
}

function parseString(token: Token): string {
  if (!/[\\\x80-\xff]/.test(token.text)) return token.text.slice(1, -1)
  const bytes = Buffer.from(token.text, 'latin1')
  if (!isUtf8(bytes)) throw errorAt(token, 'invalid UTF-8 in string', 'syntax error ')
  const string: string = JSON.parse(bytes.toString())
  if (/\p{Surrogate}/u.test(string))
    throw errorAt(token, 'invalid escape code in string: unpaired surrogate', 'syntax error ')
  return string
}

function unexpected(token: Token): RpcError {
  return errorAt(token, `unexpected token ${show(token)}`, 'syntax error ')
}

function errorAt({ line, column }: Token, text: string, prefix = ''): RpcError {
  return invalidJson(`proto: ${prefix}(line ${line}:${column}): ${text}`)
}

function show({ text }: Token): string {
  const start = Buffer.from(text.slice(0, SHOWN_BYTES_MAX), 'latin1').toString()
  return text.length > SHOWN_BYTES_MAX ? `${start}...` : start
}
