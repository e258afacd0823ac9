/** Collects the reports of the demo's instances. */

import type { Report } from './worker.js'

/** A report, with its sender and the time at which it arrived. */
export interface Received extends Report {
  readonly name: string
  readonly atMs: number
}

/** What the instances have reported so far. */
export class WorkerReports {
  readonly #all: Received[] = []

  add(name: string, report: Report): void {
    this.#all.push({ ...report, name, atMs: performance.now() })
  }

  /** Returns the reports of one kind, oldest first. */
  list(kind: Report['kind']): Received[] {
    return this.#all.filter((report) => report.kind === kind)
  }

  /** Counts the ticks between the first and the last one that ran twice, or not at all. */
  countTicks(): { run: number; twice: number; missed: number } {
    const seconds = this.list('tick').map(({ value }) => value / 1_000)
    const run = new Set(seconds).size
    const due = Math.max(...seconds) - Math.min(...seconds) + 1
    return { run, twice: seconds.length - run, missed: due - run }
  }
}
