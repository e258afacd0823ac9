/**
 * Determines which compactions an operation must or may have seen.
 *
 * A compaction is known from the log or from its response. It happened at the revision in its
 * response and before the next revision was created; consecutive compactions happened in the order
 * of their revisions.
 */

import type { Operation } from '../operation.js'
import type { Compaction, StoreHistory } from '../store-history.js'
import type { Claim } from './claim.js'
import { mayHaveHappened } from './claim.js'
import { countPassing, type RealTime } from './real-time.js'

/** A compaction with its operation, if known. */
interface KnownCompaction extends Compaction {
  readonly operation: Operation | undefined
}

/** The compactions of a run. */
export class Compactions {
  /** Ordered by revision, and so by `at` if the responses are correct. */
  readonly #known: KnownCompaction[]
  /** Compactions without a response, which may have been executed at any time. */
  readonly #unsure: Operation[]

  constructor(storeHistory: StoreHistory, operations: readonly Operation[]) {
    const compactions = operations.filter(({ call }) => call.kind === 'compaction')
    const answered = compactions.filter(({ answer }) => answer?.kind === 'ok')
    const unsure = compactions.filter(mayHaveHappened)
    const asked = new Map(answered.map((each) => [getRequestedRevision(each), each]))
    const known = storeHistory.compactions ?? answered.map((each) => toCompaction(each))
    this.#known = known.map((each) => ({ ...each, operation: asked.get(each.revision) }))
    this.#known.sort((a, b) => a.revision - b.revision)
    this.#unsure = storeHistory.compactions === undefined ? unsure : []
  }

  /** Highest compacted revision that an operation must have seen, or -1 if there is none. */
  seenBy({ operation, revision, changes, serializable }: Claim): number {
    let seen = countPassing(this.#known, ({ at }) => at < revision)
    // A linearizable read also saw the compactions at its own revision that had ended before it
    // began.
    const present = !changes && !serializable
    for (let i = seen; present && this.#known[i]?.at === revision; i++)
      if (this.#wasOver(this.#known[i]!, operation)) seen = i + 1
    return this.#known[seen - 1]?.revision ?? -1
  }

  /**
   * Whether a compaction of at least this revision may have happened before the end of the
   * operation.
   */
  mayHaveReached(revision: number, operation: Operation, time: RealTime): boolean {
    const ceiling = time.ceiling(operation.ended)
    const inTime = (by: Operation) => by !== operation && by.began < operation.ended
    const known = this.#known.some(
      (each) =>
        each.revision >= revision &&
        each.at < ceiling &&
        (each.operation === undefined || inTime(each.operation)),
    )
    return (
      known || this.#unsure.some((each) => inTime(each) && getRequestedRevision(each) >= revision)
    )
  }

  #wasOver({ operation: by }: KnownCompaction, operation: Operation): boolean {
    return by !== undefined && by.ended < operation.began
  }

  /** Checks the response to a compaction. */
  check({ operation, revision }: Claim): string | undefined {
    const asked = getRequestedRevision(operation)
    const known = this.#known.find((each) => each.revision === asked)
    if (known === undefined) return `compaction ${asked} did not happen`
    if (known.operation !== operation) return `compaction ${asked} was acknowledged twice`
    if (known.at !== revision) return `it was executed at revision ${known.at}`
    if (asked > revision) return `it compacts a revision later than the one in its response`
    const before = this.#known[this.#known.indexOf(known) - 1]
    if (before === undefined || before.at <= revision) return undefined
    return `compaction ${before.revision} was executed later, at ${before.at}`
  }
}

function getRequestedRevision({ call }: Operation): number {
  return call.kind === 'compaction' ? call.request.revision : 0
}

function toCompaction(operation: Operation): Compaction {
  const { answer } = operation
  const at = answer?.kind === 'ok' ? (answer.response.header?.revision ?? 0) : 0
  return { revision: getRequestedRevision(operation), at }
}
