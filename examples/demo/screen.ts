/** Output of the demo: headings, and lines that begin with a symbol, in color on a terminal. */

const hasColors = process.stdout.isTTY === true && process.env['NO_COLOR'] === undefined

function paint(code: number, text: string): string {
  return hasColors ? `\u001b[${code}m${text}\u001b[0m` : text
}

/** Emphasizes a name or number. */
export const bold = (text: string | number): string => paint(1, String(text))
const dim = (text: string): string => paint(2, text)
const green = (text: string): string => paint(32, text)
const red = (text: string): string => paint(31, text)

const startedAtMs = performance.now()

function printLine(symbol: string, text: string): void {
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1).padStart(5)
  process.stdout.write(`${dim(`${seconds} s`)}  ${symbol} ${text}\n`)
}

/** Prints a heading. */
export function heading(title: string): void {
  process.stdout.write(`\n${bold(title)}\n`)
}

/** Prints a neutral line. */
export const info = (text: string): void => printLine(dim('·'), text)
/** Prints an expected result. */
export const success = (text: string): void => printLine(green('✓'), text)
/** Prints a fault or an error. */
export const fault = (text: string): void => printLine(red('✗'), text)

/** Formats the time from `thenMs` to `nowMs`, such as `21 ms`. */
export function since(thenMs: number, nowMs = performance.now()): string {
  return bold(`${Math.round(nowMs - thenMs)} ms`)
}
