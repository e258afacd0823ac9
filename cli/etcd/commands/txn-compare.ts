/** Parses the comparisons in `conclave txn`: `target("key") operator "value"`. */

import type { Init } from '../../../client/wire/codec.js'
import { type Compare, CompareResult, CompareTarget } from '../../../client/wire/generated/rpc.js'
import { parseCount, parseInt64, quote, unquote } from '../../../server/config/go-values.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { parseOrThrow } from '../../core/flags/flag-values.js'
import { encodeWord } from '../../core/flags/word-bytes.js'

const RESULTS: ReadonlyMap<string, CompareResult> = new Map([
  ['=', CompareResult.EQUAL],
  ['!=', CompareResult.NOT_EQUAL],
  ['<', CompareResult.LESS],
  ['>', CompareResult.GREATER],
])

/** Creates a comparison. Each target, such as `version`, has its own field for the value. */
type CompareFactory = (value: Uint8Array) => Init<Compare>

const parseNumber = (value: Uint8Array) => parseCount(Buffer.from(value).toString())
const version: CompareFactory = (value) => ({
  target: CompareTarget.VERSION,
  version: parseNumber(value),
})
const create: CompareFactory = (value) => ({
  target: CompareTarget.CREATE,
  createRevision: parseNumber(value),
})
const mod: CompareFactory = (value) => ({
  target: CompareTarget.MOD,
  modRevision: parseNumber(value),
})
const value: CompareFactory = (bytes) => ({ target: CompareTarget.VALUE, value: bytes })
const lease: CompareFactory = (bytes) => ({
  target: CompareTarget.LEASE,
  lease: parseInt64(Buffer.from(bytes).toString(), 16),
})

const TARGETS: ReadonlyMap<string, CompareFactory> = new Map(
  Object.entries({
    ver: version,
    version,
    c: create,
    create,
    m: mod,
    mod,
    val: value,
    value,
    lease,
  }),
)

const LITERAL = String.raw`("(?:[^"\\]|\\.)*"|\x60[^\x60]*\x60)`
const COMPARISON = new RegExp(String.raw`^(\w*)\(${LITERAL}\)\s+(\S+)\s+${LITERAL}\s*$`)

/** Parses a comparison. @throws {CliError} */
export function parseCompare(line: string): Init<Compare> {
  const [, target = '', key, operator = '', literal] = COMPARISON.exec(line) ?? []
  const keyBytes = unquote(key ?? '', encodeWord)
  const valueBytes = unquote(literal ?? '', encodeWord)
  if (keyBytes === undefined || valueBytes === undefined)
    throw malformed(line, `write it as mod(${quote('key')}) > ${quote('0')}`)
  const createCompare = TARGETS.get(target)
  if (createCompare === undefined) throw malformed(line, `unknown target ${target}`)
  const result = RESULTS.get(operator)
  if (result === undefined) throw malformed(line, `unknown operator ${operator}`)
  return parseOrThrow(
    () => ({ ...createCompare(valueBytes), key: keyBytes, result }),
    () => invalid(`invalid txn compare request: ${line}`),
  )
}

function malformed(line: string, reason: string): CliError {
  return invalid(`malformed comparison: ${line} (${reason})`)
}

function invalid(message: string): CliError {
  return new CliError(ExitCode.INVALID_INPUT, message)
}
