/**
 * Compares two texts by line, with bounded work and output. Between their common start and end, it
 * finds the longest common subsequence; a part that is too large for that counts as replaced.
 */

/** A line of a diff. `gap` stands for lines that are left out, and its text says so. */
export interface DiffLine {
  readonly kind: 'same' | 'added' | 'removed' | 'gap'
  readonly text: string
}

const CELLS_MAX = 250_000
const CONTEXT_LINES = 2
const LINES_MAX = 100
const LINE_LENGTH_MAX = 500

/** Returns the changed lines with some context. Empty if the texts are equal. */
export function diffLines(before: string, after: string): DiffLine[] {
  if (before === after) return []
  const [old, now] = [splitLines(before), splitLines(after)]
  const shorter = Math.min(old.length, now.length)
  let [head, tail] = [0, 0]
  while (head < shorter && old[head] === now[head]) head++
  while (head + tail < shorter && old.at(-1 - tail) === now.at(-1 - tail)) tail++
  return shorten([
    ...mark('same', old.slice(0, head)),
    ...align(old.slice(head, old.length - tail), now.slice(head, now.length - tail)),
    ...mark('same', old.slice(old.length - tail)),
  ])
}

function splitLines(text: string): string[] {
  return text === '' ? [] : text.split('\n')
}

function mark(kind: DiffLine['kind'], lines: readonly string[]): DiffLine[] {
  return lines.map((text) => ({ kind, text }))
}

function align(old: readonly string[], now: readonly string[]): DiffLine[] {
  const width = now.length + 1
  const cells = (old.length + 1) * width
  if (cells > CELLS_MAX) return [...mark('removed', old), ...mark('added', now)]
  const lengths = new Uint16Array(cells)
  const common = (i: number, j: number) => lengths[i * width + j]!
  for (let i = old.length - 1; i >= 0; i--)
    for (let j = now.length - 1; j >= 0; j--)
      lengths[i * width + j] =
        old[i] === now[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1))
  const lines: DiffLine[] = []
  let [i, j] = [0, 0]
  while (i < old.length && j < now.length) {
    if (old[i] === now[j]) {
      lines.push({ kind: 'same', text: old[i++]! })
      j++
    } else if (common(i + 1, j) >= common(i, j + 1))
      lines.push({ kind: 'removed', text: old[i++]! })
    else lines.push({ kind: 'added', text: now[j++]! })
  }
  return [...lines, ...mark('removed', old.slice(i)), ...mark('added', now.slice(j))]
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
