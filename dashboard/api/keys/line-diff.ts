/** Compares two texts by line, with bounded work and output. */

import { diffArrays } from 'diff'

/** A line of a diff. `gap` stands for lines that are left out, and its text says so. */
export interface DiffLine {
  readonly kind: 'same' | 'added' | 'removed' | 'gap'
  readonly text: string
}

/** With more changed lines than this, the whole text counts as replaced. */
const EDITS_MAX = 500
const CONTEXT_LINES = 2
const LINES_MAX = 100
const LINE_LENGTH_MAX = 500

/** Returns the changed lines with some context. Empty if the texts are equal. */
export function diffLines(before: string, after: string): DiffLine[] {
  if (before === after) return []
  const [old, now] = [splitLines(before), splitLines(after)]
  const changes = diffArrays(old, now, { maxEditLength: EDITS_MAX })
  const lines = changes?.flatMap(({ added, removed, value }) =>
    mark(added ? 'added' : removed ? 'removed' : 'same', value),
  )
  return shorten(lines ?? [...mark('removed', old), ...mark('added', now)])
}

function splitLines(text: string): string[] {
  return text === '' ? [] : text.split('\n')
}

function mark(kind: DiffLine['kind'], lines: readonly string[]): DiffLine[] {
  return lines.map((text) => ({ kind, text }))
}

function shorten(lines: readonly DiffLine[]): DiffLine[] {
  const kept: DiffLine[] = []
  for (const [i, { kind, text }] of lines.entries()) {
    if (kept.length === LINES_MAX)
      return [...kept, { kind: 'gap', text: 'The rest is not shown. Open the versions.' }]
    const near = lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1)
    const isLong = text.length > LINE_LENGTH_MAX
    if (near.some((line) => line.kind !== 'same'))
      kept.push({ kind, text: isLong ? `${text.slice(0, LINE_LENGTH_MAX)}…` : text })
    else if (kept.at(-1)?.kind !== 'gap') kept.push({ kind: 'gap', text: '…' })
  }
  return kept
}
