/**
 * Executes every call on the state at its revision and compares the response.
 *
 * A change with revision r is executed on the state after r - 1, and any other call on the state at
 * the revision in its response. Leases are assumed to exist if the call was acknowledged.
 */

import type { Call, Calls } from '../../support/model/call.js'
import { Rejection } from '../../support/model/call.js'
import { Draft } from '../../support/model/draft.js'
import type { Change } from '../../support/model/history.js'
import type { ModelEvent } from '../../support/model/model.js'
import { runDeleteRange, runPut, runRange, runTxn } from '../../support/model/run.js'
import { LiveState, listAll } from '../../support/model/state.js'
import { isRead } from '../call-parts.js'
import { describeOperation } from '../describe-value.js'
import { findDifference } from '../difference.js'
import type { Violation } from '../operation.js'
import type { StoreHistoryIndex } from '../store-history.js'
import type { Claim } from './claim.js'
import type { Compactions } from './compactions.js'

/** Iterates over all revisions once. */
export class Sweep {
  readonly #storeHistory: StoreHistoryIndex
  readonly #compactions: Compactions
  /** The state after `#revision`. */
  readonly #state = new LiveState()
  #revision = 1

  constructor(storeHistory: StoreHistoryIndex, compactions: Compactions) {
    this.#storeHistory = storeHistory
    this.#compactions = compactions
  }

  /** Checks all claims, in any order. Their revisions must exist. */
  check(claims: readonly Claim[]): Violation[] {
    const sorted = [...claims].sort((a, b) => getBaseRevision(a) - getBaseRevision(b))
    return sorted.flatMap((claim) => {
      this.#advance(getBaseRevision(claim))
      const wrong = this.#findError(claim)
      if (wrong === undefined) return []
      return { rule: ruleOf(claim), message: `${describeOperation(claim.operation)}: ${wrong}` }
    })
  }

  #advance(to: number): void {
    while (this.#revision < to)
      for (const event of this.#storeHistory.eventsAt(++this.#revision)) this.#state.apply(event)
  }

  #findError(claim: Claim): string | undefined {
    const { call } = claim.operation
    if (call.kind === 'compaction') return this.#compactions.check(claim)
    if (call.kind === 'leaseGrant')
      return findGrantError(call.request, claim.response as Calls['leaseGrant'][1])
    if (call.kind === 'leaseRevoke') return this.#findRevokeError(call.request.ID)
    return this.#findExecutionError(call, claim)
  }

  #findExecutionError(call: Call, claim: Claim): string | undefined {
    const draft = new Draft({
      state: this.#state,
      revision: this.#revision,
      compactRevision: this.#compactions.seenBy(claim),
      past: (revision) => this.#storeHistory.versions.at(revision),
    })
    try {
      const response = run(draft, call)
      const wrong = claim.response && findDifference(claim.response, response)
      const events = claim.changes ? this.#storeHistory.eventsAt(claim.revision) : []
      return wrong ?? findChangeDifference(events, draft.changes)
    } catch (error) {
      if (error instanceof Rejection) return `it should have been rejected as ${error.error}`
      throw error
    } finally {
      draft.undo()
    }
  }

  #findRevokeError(id: bigint): string | undefined {
    const left = listAll(this.#state).find(({ lease }) => lease === id)
    return left && `key ${JSON.stringify(left.key)} outlives its lease`
  }
}

/** The revision on whose state the operation was executed. */
function getBaseRevision({ changes, revision }: Claim): number {
  return changes ? revision - 1 : revision
}

function ruleOf({ operation, response, serializable }: Claim): string {
  const { call } = operation
  if (response === undefined) return 'unknown'
  if (call.kind === 'compaction') return 'compaction'
  if (call.kind === 'leaseGrant' || call.kind === 'leaseRevoke') return 'lease'
  if (!isRead(call)) return 'write'
  return serializable ? 'serializable' : 'read'
}

const EVERY_LEASE = { has: () => true }

function run(draft: Draft, call: Call): object {
  if (call.kind === 'range') return runRange(draft, call.request)
  if (call.kind === 'put') return runPut(draft, call.request, EVERY_LEASE)
  if (call.kind === 'deleteRange') return runDeleteRange(draft, call.request)
  if (call.kind === 'txn') return runTxn(draft, call.request, EVERY_LEASE, Number.POSITIVE_INFINITY)
  throw new Error(`${call.kind} is not a call on keys`)
}

function findChangeDifference(
  events: readonly ModelEvent[],
  changes: readonly Change[],
): string | undefined {
  for (let i = 0; i < Math.max(events.length, changes.length); i++) {
    const got = toComparable(events[i])
    const want = toComparable(changes[i])
    const wrong = findDifference(got, want, `event ${i} of the revision`)
    if (wrong !== undefined) return wrong
  }
  return undefined
}

function toComparable(change: Change | undefined): object | undefined {
  return change && { type: change.type, ...change.kv }
}

function findGrantError(
  asked: Calls['leaseGrant'][0],
  granted: Calls['leaseGrant'][1],
): string | undefined {
  if (asked.ID !== 0n && granted.ID !== asked.ID) return `it got lease ${granted.ID}`
  return granted.TTL < asked.TTL ? `it got a TTL of only ${granted.TTL} s` : undefined
}
