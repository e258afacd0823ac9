/** Shortens text and aligns columns for a terminal. */

/** Cuts a text to 80 characters. */
export function shorten(text: string): string {
  const chars = [...text.slice(0, 200)]
  return chars.length > 80 ? `${chars.slice(0, 79).join('')}…` : text
}

/** Aligns rows in columns. */
export function formatColumns(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, i) => rows.reduce((max, row) => Math.max(max, row[i]!.length), 0))
  return rows.map((row) =>
    row.map((cell, i) => (i === row.length - 1 ? cell : cell.padEnd(widths[i]!))).join('  '),
  )
}

/** Splits a text into indented lines, which cannot pass for rows of a table. */
export function indent(text = ''): string[] {
  return text.split(/\r?\n/).flatMap((line) => (line ? `    ${line}` : []))
}

/** Like {@link indent}, for the frames of a stack trace. */
export function indentStack(stack = ''): string[] {
  return indent(stack.replace(/^ +/gm, ''))
}
