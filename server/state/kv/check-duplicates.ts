/**
 * Rejects transactions that change a key twice.
 *
 * A put conflicts with another put or a deletion that can run in the same branch.
 * Deletions do not conflict with each other. The order of the checks is etcd's:
 *
 *   1. Collect the deletions on this level.
 *   2. For each nested transaction, check its puts against the changes collected so far,
 *      then add its changes. Its two branches may put the same key.
 *   3. Check the puts on this level against all changes collected so far.
 *
 * This includes two quirks of etcd. A range end of "\0" is compared as a plain string, so
 * `delete >= a` does not conflict with `put b`. And sibling transactions are checked in order, so
 * `{delete a}, {put a}` is rejected, but `{put a}, {delete a}` is accepted.
 *
 * Deleted ranges are merged into sorted, disjoint spans, because a transaction may contain several
 * hundred thousand operations, and comparing all pairs would block the member for minutes.
 */

import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { RequestOp } from '../../../client/wire/generated/rpc.js'
import { decodeKey } from '../../mvcc/interval.js'

interface Span {
  readonly from: string
  readonly to: string
}

interface Changes {
  readonly puts: ReadonlySet<string>
  /** The keys and the ranges that are deleted. */
  readonly deleted: ReadonlySet<string>
  readonly spans: readonly Span[]
}

const NO_CHANGES: Changes = { puts: new Set(), deleted: new Set(), spans: [] }

/** Checks one branch of a transaction. @throws duplicateKey */
export function checkDuplicates(ops: readonly RequestOp[]): void {
  if (mayConflict(ops)) collectChanges(ops)
}

/** Whether there is a nested transaction, or a put and another change. */
function mayConflict(ops: readonly RequestOp[]): boolean {
  let puts = 0
  let changes = 0
  for (const { requestTxn, requestPut, requestRange } of ops) {
    if (requestTxn) return true
    if (requestPut) puts++
    if (!requestRange) changes++
  }
  return puts > 0 && changes > 1
}

function collectChanges(ops: readonly RequestOp[]): Changes {
  if (ops.length === 0) return NO_CHANGES
  const puts = new Set<string>()
  const deleted = new Set<string>()
  let spans = collectDeletions(ops, deleted)
  const add = (key: string, allowed?: ReadonlySet<string>) => {
    if (puts.has(key) && !allowed?.has(key)) throw etcdErrors.duplicateKey.error()
    if (deleted.has(key) || isCovered(spans, key)) throw etcdErrors.duplicateKey.error()
    puts.add(key)
  }
  for (const { requestTxn } of ops) {
    if (!requestTxn) continue
    const success = collectChanges(requestTxn.success)
    const failure = collectChanges(requestTxn.failure)
    for (const key of success.puts) add(key)
    for (const key of failure.puts) add(key, success.puts)
    for (const key of success.deleted) deleted.add(key)
    for (const key of failure.deleted) deleted.add(key)
    spans = mergeSpans(spans, mergeSpans(success.spans, failure.spans))
  }
  for (const { requestPut } of ops) if (requestPut) add(decodeKey(requestPut.key))
  return { puts, deleted, spans }
}

/** Adds the single keys to `deleted`, and returns the ranges. */
function collectDeletions(ops: readonly RequestOp[], deleted: Set<string>): readonly Span[] {
  const spans: Span[] = []
  for (const { requestDeleteRange: deletion } of ops) {
    if (deletion === undefined) continue
    const [from, to] = [decodeKey(deletion.key), decodeKey(deletion.rangeEnd)]
    if (to === '') deleted.add(from)
    // Compared as plain strings, a range end of "\0" gives an empty span.
    else if (from < to) spans.push({ from, to })
  }
  return joinSpans(spans.sort(byStart))
}

function byStart(a: Span, b: Span): number {
  return a.from < b.from ? -1 : a.from > b.from ? 1 : 0
}

/** Merges two sorted lists in linear time. */
function mergeSpans(a: readonly Span[], b: readonly Span[]): readonly Span[] {
  if (a.length === 0) return b
  if (b.length === 0) return a
  const all: Span[] = []
  let i = 0
  let j = 0
  while (i < a.length || j < b.length) {
    const left = a[i]
    const right = b[j]
    if (right === undefined || (left !== undefined && left.from <= right.from)) {
      all.push(left!)
      i++
    } else {
      all.push(right)
      j++
    }
  }
  return joinSpans(all)
}

/** Joins sorted spans that overlap or touch. */
function joinSpans(sorted: readonly Span[]): readonly Span[] {
  const spans: Span[] = []
  let open: { from: string; to: string } | undefined
  for (const { from, to } of sorted) {
    if (open !== undefined && from <= open.to) {
      if (to > open.to) open.to = to
    } else {
      open = { from, to }
      spans.push(open)
    }
  }
  return spans
}

/** Whether one of the spans contains the key. */
function isCovered(spans: readonly Span[], key: string): boolean {
  let low = 0
  let high = spans.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (spans[middle]!.from <= key) low = middle + 1
    else high = middle
  }
  const before = spans[low - 1]
  return before !== undefined && key < before.to
}
