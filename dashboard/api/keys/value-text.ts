/** Lays a value out for reading: JSON indented, and binary data in rows. */

import type { Encoded } from './bytes.js'

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g
/** Deeper levels get no more indentation, which bounds the size of the result. */
const DEPTH_MAX = 12

/** Returns the format of a value, and its text for display. */
export function layOut({ text, isHex, isCut }: Encoded) {
  if (isHex) {
    const rows = text.match(/.{1,32}/g) ?? []
    return { format: 'binary', shown: rows.map((row) => row.match(/../g)!.join(' ')).join('\n') }
  }
  if (!isCut && isJson(text)) return { format: 'JSON', shown: indent(text) }
  return { format: 'text', shown: text }
}

function isJson(text: string): boolean {
  try {
    return /^\s*[{[]/.test(text) && JSON.parse(text) !== undefined
  } catch {
    return false
  }
}

/** Moves only whitespace. `JSON.stringify` would round large numbers and reorder properties. */
function indent(json: string): string {
  let depth = 0
  const breakLine = () => `\n${'  '.repeat(Math.min(depth, DEPTH_MAX))}`
  const parts = json.match(JSON_TOKEN)!.map((token) => {
    if (token === '{' || token === '[') depth++
    else if (token === '}' || token === ']') {
      depth--
      return breakLine() + token
    } else if (token !== ',') return token === ':' ? ': ' : token
    return token + breakLine()
  })
  return parts.join('')
}
