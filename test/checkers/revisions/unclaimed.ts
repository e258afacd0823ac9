/**
 * Finds the operations that made the changes whose revisions are in no response.
 *
 * Values are unique, so the value in an event identifies the operation that put it. The outcome of
 * that operation must be unknown, and no other revision may contain its value. If no operation put
 * the value, the event is a violation.
 *
 * Empty values, and values that several operations put, do not identify an operation. Neither does
 * an unchanged value, which a put with `ignore_value` may have kept. Deletions are skipped because
 * leases expire.
 */

import { EventType } from '../../../client/wire/generated/kv.js'
import { latin1 } from '../../support/model/history.js'
import type { ModelEvent } from '../../support/model/model.js'
import { collectPuts } from '../call-parts.js'
import { describeOperation } from '../describe-value.js'
import type { Operation, Violation } from '../operation.js'
import type { StoreHistoryIndex } from '../store-history.js'
import { type Claim, mayHaveHappened } from './claim.js'

/** Result of {@link findUnclaimed}. */
export interface UnclaimedChanges {
  /** Claims of operations without a response that were executed. */
  readonly claims: Claim[]
  readonly violations: Violation[]
}

/** Operations by the key and value that they put. */
export class ValueWriters {
  readonly #keys = new Set<string>()
  /**
   * Keys that an operation without a response may have put with `ignore_value`, which keeps the
   * value.
   */
  readonly #kept = new Set<string>()
  readonly #writers = new Map<string, Operation[]>()

  constructor(operations: readonly Operation[]) {
    for (const operation of operations) {
      const unsure = mayHaveHappened(operation)
      for (const { key, value, ignoreValue } of collectPuts(operation.call)) {
        this.#add(operation, latin1(key), latin1(value))
        if (ignoreValue && unsure) this.#kept.add(latin1(key))
      }
    }
  }

  /** Whether some operation puts this key. */
  hasKey(key: string): boolean {
    return this.#keys.has(key)
  }

  /** Whether an unclaimed event identifies its operation. */
  identifiesWriter({ type, kv, prev }: ModelEvent): boolean {
    if (type !== EventType.PUT || kv.value.length === 0) return false
    const keeps = prev !== undefined && latin1(prev.value) === latin1(kv.value)
    return !keeps || !this.#kept.has(kv.key)
  }

  /** All operations that put this value to this key. */
  find(key: string, value: string): readonly Operation[] {
    return this.#writers.get(pair(key, value)) ?? []
  }

  #add(operation: Operation, key: string, value: string): void {
    this.#keys.add(key)
    const name = pair(key, value)
    const writers = this.#writers.get(name)
    if (writers === undefined) this.#writers.set(name, [operation])
    else if (writers.at(-1) !== operation) writers.push(operation)
  }
}

/** Examines every revision that is not in `claims`. */
export function findUnclaimed(
  claims: readonly Claim[],
  writers: ValueWriters,
  storeHistory: StoreHistoryIndex,
): UnclaimedChanges {
  const claimed = new Set(claims.map(({ changes, revision }) => (changes ? revision : 0)))
  const found = new Map<Operation, Claim>()
  const violations: Violation[] = []
  for (let revision = 2; revision <= storeHistory.storeHistory.revision; revision++) {
    if (claimed.has(revision)) continue
    for (const event of storeHistory.eventsAt(revision)) {
      if (!writers.identifiesWriter(event)) continue
      const violation = attributeEvent(event, writers, found)
      if (violation !== undefined) violations.push(violation)
    }
  }
  return { claims: [...found.values()], violations }
}

/** Finds the operation that caused an event and adds it to `found`, or returns a violation. */
function attributeEvent(
  event: ModelEvent,
  writers: ValueWriters,
  found: Map<Operation, Claim>,
): Violation | undefined {
  const { revision, kv } = event
  const value = latin1(kv.value)
  const change = `revision ${revision} puts ${JSON.stringify(kv.key)} = ${JSON.stringify(value)}`
  const all = writers.find(kv.key, value)
  const [operation] = all
  if (operation === undefined) {
    if (!writers.hasKey(kv.key)) return undefined
    return { rule: 'madeUp', message: `${change}, which no operation requested` }
  }
  const possible = all.filter(mayHaveHappened)
  if (possible.length === 0) return createContradiction(operation, change)
  if (all.length > 1) return undefined
  const before = found.get(operation)
  if (before === undefined)
    found.set(operation, {
      operation,
      revision,
      changes: true,
      serializable: false,
      response: undefined,
    })
  else if (before.revision !== revision)
    return {
      rule: 'once',
      message: `${change}, and so did revision ${before.revision}: ${describeOperation(operation)}`,
    }
  return undefined
}

function createContradiction(operation: Operation, change: string): Violation {
  const rule = operation.answer?.kind === 'ok' ? 'once' : 'never'
  return {
    rule,
    message: `${change}, which contradicts the response: ${describeOperation(operation)}`,
  }
}

function pair(key: string, value: string): string {
  return `${key.length} ${key}${value}`
}
