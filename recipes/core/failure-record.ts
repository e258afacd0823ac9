/** Converts what a handler threw to plain data of bounded size, for history and dead letters. */

import { hidePasswords, isError, readMessage, readProperty } from '../../client/internal.js'

/** Upper bounds, in characters. Longer texts end in `…`. */
const TEXT_CHARS_MAX = 1_000
const CAUSE_CHARS_MAX = 300
const NAME_CHARS_MAX = 100
const SHORT_CHARS_MAX = 100
const STACK_CHARS_MAX = 2_000
/** Length of the start of a text that is searched for secrets before the text is shortened. */
const SEARCHED_CHARS_MAX = 20_000
/** Upper bound on the number of causes that are kept. */
const CAUSES_MAX = 8

/** One error in a chain of causes. */
export interface FailureCause {
  /** Class of the error, such as `TypeError`. Absent if the value was not an error. */
  readonly name?: string | undefined
  /** The message, or the contents of a value that has none. */
  readonly message: string
  /** The value's `code`, `status` or `statusCode`, such as `ECONNREFUSED` or 402. */
  readonly code?: string | number | undefined
}

/** Why a handler failed. Its message has at most 1,000 characters. */
export interface Failure extends FailureCause {
  /** The frames of the stack trace, at most 2,000 characters. Absent if the value had none. */
  readonly stack?: string | undefined
  /**
   * The chain of `cause`, and the `errors` of an `AggregateError`, nearest first. At most 8, each
   * with at most 300 characters of its message. Absent if there are none.
   */
  readonly causes?: readonly FailureCause[] | undefined
}

/** Records any thrown value, without its secrets. Never throws. */
export function recordFailure(thrown: unknown): Failure {
  const stack = readFrames(thrown)
  const causes = listCauses(thrown).map((cause) => recordCause(cause, CAUSE_CHARS_MAX))
  return {
    ...recordCause(thrown, TEXT_CHARS_MAX),
    ...(stack !== '' && { stack }),
    ...(causes.length > 0 && { causes }),
  }
}

/**
 * Formats a failure in at most 1,000 characters, such as
 * `TypeError: fetch failed; caused by Error: connect ECONNREFUSED 127.0.0.1:80`.
 */
export function formatFailure(failure: Failure): string {
  const texts = (failure.causes ?? []).map(formatCause).filter((text) => text !== failure.message)
  const causes = texts.map((text) => `; caused by ${text}`).join('')
  // A long message leaves at least half of the room to its causes.
  const headCharsMax = TEXT_CHARS_MAX - Math.min(causes.length, TEXT_CHARS_MAX / 2)
  return truncate(truncate(formatCause(failure), headCharsMax) + causes, TEXT_CHARS_MAX)
}

/** Drops the stack, and keeps 100 characters of the message and the causes. */
export function shortenFailure({ stack: _stack, causes = [], ...rest }: Failure): Failure {
  const text = formatFailure({ message: rest.message, causes })
  return { ...rest, message: truncate(text, SHORT_CHARS_MAX) }
}

function formatCause({ name, message, code }: FailureCause): string {
  const text = [name, message].filter(Boolean).join(': ')
  return code === undefined || text.includes(String(code)) ? text : `${text} (${code})`
}

function recordCause(thrown: unknown, charsMax: number): FailureCause {
  const name = readProperty(thrown, 'name')
  const code = ['code', 'status', 'statusCode']
    .map((field) => readProperty(thrown, field))
    .find((value) => typeof value === 'string' || Number.isFinite(value))
  return {
    ...(isError(thrown) &&
      typeof name === 'string' && { name: toRecordedText(name, NAME_CHARS_MAX) }),
    message: toRecordedText(readMessage(thrown), charsMax),
    ...(typeof code === 'string' && { code: toRecordedText(code, NAME_CHARS_MAX) }),
    ...(typeof code === 'number' && { code }),
  }
}

/** Lists the causes breadth first. Each appears once, so a cycle ends. */
function listCauses(thrown: unknown): unknown[] {
  const found = new Set([thrown])
  for (const error of found) {
    const errors = readProperty(error, 'errors')
    const causes = Array.from({ length: CAUSES_MAX }, (_, i) =>
      typeof errors === 'object' ? readProperty(errors, i) : undefined,
    )
    for (const cause of [readProperty(error, 'cause'), ...causes])
      if (cause !== undefined && cause !== null && found.size <= CAUSES_MAX) found.add(cause)
  }
  return [...found].slice(1)
}

/** Returns the stack trace without the message at its top. */
function readFrames(thrown: unknown): string {
  const stack = readProperty(thrown, 'stack')
  if (typeof stack !== 'string') return ''
  const start = stack.indexOf('\n    at ')
  return start < 0 ? '' : toRecordedText(stack.slice(start + 1), STACK_CHARS_MAX)
}

function toRecordedText(text: string, charsMax: number): string {
  return truncate(hidePasswords(truncate(text, SEARCHED_CHARS_MAX)), charsMax)
}

function truncate(text: string, charsMax: number): string {
  const kept = text.length <= charsMax ? text : `${text.slice(0, charsMax - 1)}…`
  // The cut may leave half a surrogate pair, which UTF-8 cannot encode.
  return Buffer.from(kept, 'utf8').toString('utf8')
}
