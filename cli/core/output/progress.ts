/**
 * Shows the progress of long work on one line of a terminal. Writes nothing to a pipe or a file, so
 * scripts see only the output of the command.
 */

import type { Clock } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Terminal } from '../cli-context.js'

const REDRAW_MS = 200
const BAR_COLUMNS = 20
const DEFAULT_COLUMNS = 80
const ERASE_LINE = '\r\x1b[K'

/** Describes the work. */
export interface ProgressOptions {
  /** Such as `Downloading snapshot`. */
  readonly label: string
  /** Formats an amount of work. Default: as a plain number. */
  readonly format?: (amount: number) => string
  /** Clock. Override in tests. */
  readonly clock?: Clock
}

/** Receives the state of the work. The methods are cheap: only a timer draws the line. */
export interface Progress {
  /** Sets the finished amount. With a total, the line has a bar and a percentage. */
  update(done: number, total?: number): void
  /** Starts the next step of the work, and forgets the amounts. */
  startStep(label: string): void
}

/**
 * Runs `work`, and shows its progress on standard error from 200 ms on. Erases the line when the
 * work ends or fails. The work itself must not print.
 */
export async function withProgress<T>(
  { stderr, env }: Pick<Terminal, 'stderr' | 'env'>,
  { label, format = String, clock = nodeClock }: ProgressOptions,
  work: (progress: Progress) => Promise<T>,
): Promise<T> {
  const screen = stderr as Partial<NodeJS.WriteStream>
  if (!screen.isTTY || env['TERM'] === 'dumb') return work({ update() {}, startStep() {} })
  const startedAtMs = clock.now()
  let step: Step = { label }
  let isDrawn = false
  const draw = () => {
    const line = `${formatStep(step, format)} ${Math.floor((clock.now() - startedAtMs) / 1000)}s`
    // A line that wraps could not be erased.
    stderr.write(ERASE_LINE + line.slice(0, (screen.columns || DEFAULT_COLUMNS) - 1))
    isDrawn = true
    timer = clock.after(REDRAW_MS, draw)
  }
  let timer = clock.after(REDRAW_MS, draw)
  try {
    return await work({
      update(done, total) {
        step = { label: step.label, done, total }
      },
      startStep(next) {
        step = { label: next }
      },
    })
  } finally {
    timer.cancel()
    if (isDrawn) stderr.write(ERASE_LINE)
  }
}

interface Step {
  readonly label: string
  readonly done?: number
  readonly total?: number | undefined
}

function formatStep({ label, done, total }: Step, format: (amount: number) => string): string {
  const text = label.replace(/[^ -~]/gu, '?')
  if (done === undefined) return text
  if (!total) return `${text} ${format(done)}`
  const fraction = Math.min(1, Math.max(0, done / total))
  const bar = '='.repeat(Math.floor(fraction * BAR_COLUMNS)).padEnd(BAR_COLUMNS)
  return `${text} [${bar}] ${Math.floor(fraction * 100)}% ${format(done)} of ${format(total)}`
}
