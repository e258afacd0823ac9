/**
 * Checks log matching and state-machine safety (Raft paper, figure 3).
 *
 * Log matching is checked by induction: entries with the same index and term must have the same
 * content on all nodes, and the entries before them must have the same term. If that holds for
 * every written entry, two logs that share an entry are identical up to it.
 *
 * State-machine safety: all nodes that have applied an index must have the same state hash there.
 */

import type { Entry } from '../../client/wire/generated/raft.js'
import type { LogImage, MachineState } from '../support/disk/raft-disk.js'
import { assertInvariant } from './invariant-violation.js'

/** Upper bound for terms and indexes in a run. */
const INDEX_LIMIT = 2 ** 24

interface KnownEntry {
  readonly termBefore: number
  readonly contentHash: number
}

/** Mixes a number into a 32-bit hash, similar to FNV-1a. */
export function mixHash(hash: number, word: number): number {
  return Math.imul(hash ^ word, 0x01000193) ^ (hash >>> 15)
}

function hashContent(entry: Entry): number {
  let hash = mixHash(0x811c9dc5, entry.type)
  for (const byte of entry.data) hash = mixHash(hash, byte)
  return hash
}

/** Returns the hash of the state machine after it has applied `entry`. */
export function hashAfter(hash: number, entry: Entry): number {
  return mixHash(mixHash(hash, entry.term), hashContent(entry))
}

/** Records every written entry and every applied state of a run, and compares them across nodes. */
export class LogChecker {
  private readonly known = new Map<number, KnownEntry>()
  private readonly applied: (string | undefined)[] = []

  /** Checks entries that a node is about to write to `log`. */
  checkWritten(id: bigint, log: Pick<LogImage, 'term'>, entries: readonly Entry[]): void {
    let index = (entries[0]?.index ?? 1) - 1
    let termBefore = log.term(index)
    for (const entry of entries) {
      assertInvariant(entry.index === index + 1, 'log order', () => {
        return `node ${id} writes entry ${entry.index} after ${index}`
      })
      assertInvariant(termBefore === undefined || termBefore <= entry.term, 'log order', () => {
        return `node ${id} writes entry ${entry.index} of term ${entry.term} after term ${termBefore}`
      })
      this.checkMatch(id, entry, termBefore)
      index = entry.index
      termBefore = entry.term
    }
  }

  private checkMatch(id: bigint, entry: Entry, termBefore: number | undefined): void {
    const key = entry.term * INDEX_LIMIT + entry.index
    const known = this.known.get(key)
    const contentHash = hashContent(entry)
    if (known === undefined) {
      if (termBefore !== undefined) this.known.set(key, { termBefore, contentHash })
      return
    }
    const same =
      known.contentHash === contentHash &&
      (termBefore === undefined || termBefore === known.termBefore)
    assertInvariant(same, 'log matching', () => {
      return `entry ${entry.index} of term ${entry.term} on node ${id} differs from the other nodes`
    })
  }

  /** Checks the state of a node after it has applied an entry or a snapshot. */
  checkState(id: bigint, state: MachineState): void {
    const { voters, learners } = state.confState
    const config = [voters, learners].map((ids) => [...ids].sort().join()).join('/')
    const text = `term ${state.term} hash ${state.hash >>> 0} config ${config}`
    const known = this.applied[state.index]
    if (known === undefined) this.applied[state.index] = text
    else {
      assertInvariant(known === text, 'state-machine safety', () => {
        return `node ${id} has ${text} at index ${state.index}, but other nodes have ${known}`
      })
    }
  }
}
