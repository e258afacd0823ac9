/** Finds all exported constructors, methods and functions that take options. */

import { type Export, exportsOf } from './entry-points.js'

/** A method or constructor in the formatted source: indented by two and not private. */
const MEMBER =
  /^ {2}(?:(?:async|static|override|abstract) )*(?!(?:private|protected|get|set) )(\w+)(?:<[^(]*>)?\(/gm
/** A parameter that is named `options`, has an options type, or is destructured. */
const OPTIONS = /\boptions\??:|: \w*(?:Options|Wait|Read)\b|\}: \{/

/**
 * Returns their names: `Mutex` for a constructor, `Mutex.acquire` for a method, `stm` for a
 * function. Those marked `@internal` are excluded.
 */
export function optionPlaces(root: string, entryPoint: string): string[] {
  return exportsOf(root, entryPoint).flatMap((one) => {
    if (one.kind === 'function')
      return takesOptions(one.text, one.text.indexOf('(', one.text.indexOf(`function ${one.name}`)))
        ? [one.name]
        : []
    return one.kind === 'class' ? placesInClass(one) : []
  })
}

function placesInClass({ name, text }: Export): string[] {
  const places = new Set<string>()
  for (const { 0: head, 1: member, index } of text.matchAll(MEMBER)) {
    if (isInternal(text.slice(0, index)) || !takesOptions(text, index + head.length - 1)) continue
    places.add(member === 'constructor' ? name : `${name}.${member}`)
  }
  return [...places]
}

/** Whether the doc comment before a member marks it as internal. */
function isInternal(before: string): boolean {
  const comment = /\/\*\*(?:(?!\*\/)[\s\S])*\*\/\n$/.exec(before)
  return comment?.[0].includes('@internal') ?? false
}

/** @param from offset of the opening parenthesis. */
function takesOptions(text: string, from: number): boolean {
  let depth = 0
  for (let i = from; i < text.length; i++) {
    if (text[i] === '(') depth++
    if (text[i] === ')' && --depth === 0) return OPTIONS.test(text.slice(from, i))
  }
  return false
}
