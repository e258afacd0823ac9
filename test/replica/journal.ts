/** A state machine in which every lost, repeated or reordered command is visible. */

import type { ReplicatedStateMachine } from '../../server/replica/index.js'

/** Appends each command to a list and returns its position. `clear` empties it; `refuse` throws. */
export class Journal implements ReplicatedStateMachine<string, number, string[]> {
  lines: string[] = []
  /** Number of calls of `apply` on this object. */
  applyCount = 0

  apply(line: string): number {
    this.applyCount++
    if (line === 'refuse') throw new RangeError('refused')
    if (line === 'clear') this.lines = []
    return this.lines.push(line) - 1
  }

  snapshot(): string[] {
    return this.lines
  }

  restore(lines: string[]): void {
    this.lines = [...lines]
  }
}
