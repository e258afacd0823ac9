/** Formats messages, calls and operations as short text. */

import { latin1 } from '../support/model/history.js'
import type { Operation } from './operation.js'

/** Maximum length of a formatted value; longer ones are truncated. */
const LENGTH_MAX = 240

/** Formats a message, or a value in it. Fields with default values are omitted. */
export function describeValue(value: unknown): string {
  const text = toText(value)
  return text.length > LENGTH_MAX ? `${text.slice(0, LENGTH_MAX)}…` : text
}

/** Formats an operation, such as `#12 c1 put {key:"a"} -> ok {header:{revision:7}}`. */
export function describeOperation({ id, process, call, answer }: Operation): string {
  return `#${id} ${process} ${call.kind} ${describeValue(call.request)} -> ${describeAnswer(answer)}`
}

function describeAnswer(answer: Operation['answer']): string {
  if (answer === undefined) return 'pending'
  if (answer.kind === 'ok') return `ok ${describeValue(answer.response)}`
  return `${answer.kind} ${answer.kind === 'rejected' ? answer.error : answer.reason}`
}

/** Whether a field with this value is omitted on the wire. */
export function isDefault(value: unknown): boolean {
  if (value instanceof Uint8Array || Array.isArray(value)) return value.length === 0
  return !value
}

function toText(value: unknown): string {
  if (value === undefined) return 'nothing'
  if (value instanceof Uint8Array) return JSON.stringify(latin1(value))
  if (typeof value === 'string') return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(toText).join(', ')}]`
  if (typeof value !== 'object' || value === null) return String(value)
  const fields = Object.entries(value).filter(([, field]) => !isDefault(field))
  return `{${fields.map(([name, field]) => `${name}:${toText(field)}`).join(', ')}}`
}
