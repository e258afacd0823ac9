/**
 * Compares the responses to writes with the history of the store.
 *
 * Each client appends markers to its own list. A list is the history of one key: each marker is put
 * as the next version. Writes do not read the list, so a write that is applied twice appears twice.
 *
 * | response to the write | its marker is in the history |
 * | --- | --- |
 * | success | once, at the revision of the response, after the marker that the response names |
 * | definite error | never |
 * | outcome unknown | at most once |
 *
 * With the pipeline, the markers of a client are in the order of its calls, and a read sees all
 * writes that the client issued before it. Without the pipeline, a read sees at least all writes
 * that were acknowledged before it.
 */

import type { Violation } from '../../checkers/operation.js'

/** Outcome of a write: the revision of its response, or its error code. */
export type WriteOutcome =
  | { readonly kind: 'acknowledged'; readonly revision: number; readonly previous?: number }
  | { readonly kind: 'rejected' | 'unknown'; readonly code: string }

/** A write as recorded by its client. */
export interface MarkerWrite {
  readonly client: string
  /** Number of the write, from 1 in the order of the client's calls. */
  readonly marker: number
  /** Undefined while the call is in flight. */
  outcome: WriteOutcome | undefined
}

/** A read of a list as recorded by its client. */
export interface MarkerRead {
  readonly client: string
  /** Number of writes that the client had issued before the read. */
  readonly writesBefore: number
  /** Highest revision in the responses that the client had received before the read. */
  readonly knownRevision: number
  /** Revision of the last marker in the response; 0 for an empty list. */
  readonly revision: number
}

/** A marker in the history of the store. */
export interface AppliedMarker {
  readonly client: string
  readonly marker: number
  readonly revision: number
}

/** The input of {@link checkMarkers}. */
export interface MarkerHistory {
  readonly writes: readonly MarkerWrite[]
  readonly reads: readonly MarkerRead[]
  /** In the order of their revisions. */
  readonly applied: readonly AppliedMarker[]
  /** Whether the store must apply the writes of each client in the order of its calls. */
  readonly isOrdered: boolean
}

/** Returns all violations. */
export function checkMarkers({ writes, reads, applied, isOrdered }: MarkerHistory): Violation[] {
  const found: Violation[] = []
  const clients = new Set([...writes, ...applied].map(({ client }) => client))
  for (const client of clients) {
    const isOfClient = (one: { readonly client: string }) => one.client === client
    const list = applied.filter(isOfClient)
    const clientWrites = writes.filter(isOfClient)
    found.push(...checkWrites(clientWrites, list))
    if (isOrdered) found.push(...checkOrder(list))
    found.push(...checkReads(reads.filter(isOfClient), clientWrites, isOrdered))
  }
  return found
}

/** Returns the second and later occurrences of each marker in the history. */
export function findDuplicates(applied: readonly AppliedMarker[]): AppliedMarker[] {
  const seen = new Set<string>()
  return applied.filter(({ client, marker }) => {
    const name = `${client}/${marker}`
    return seen.has(name) || !seen.add(name)
  })
}

function checkWrites(writes: readonly MarkerWrite[], list: readonly AppliedMarker[]): Violation[] {
  const found: Violation[] = findDuplicates(list).map((one) =>
    createViolation('applied twice', `${formatMarker(one)} again at revision ${one.revision}`),
  )
  const indexes = new Map(list.map(({ marker }, i) => [marker, i]))
  const written = new Set(writes.map(({ marker }) => marker))
  for (const one of list)
    if (!written.has(one.marker))
      found.push(createViolation('applied, not written', formatMarker(one)))
  for (const write of writes) {
    const index = indexes.get(write.marker)
    const { outcome } = write
    if (outcome === undefined) found.push(createViolation('not settled', formatMarker(write)))
    else if (outcome.kind === 'rejected' && index !== undefined)
      found.push(
        createViolation('rejected, but applied', `${formatMarker(write)}: ${outcome.code}`),
      )
    else if (outcome.kind === 'acknowledged')
      found.push(
        ...checkResponse(write, outcome, index === undefined ? [] : list.slice(0, index + 1)),
      )
  }
  return found
}

/** @param upTo the list up to the marker; empty if the marker is missing. */
function checkResponse(
  write: MarkerWrite,
  { revision, previous }: WriteOutcome & { kind: 'acknowledged' },
  upTo: readonly AppliedMarker[],
): Violation[] {
  const applied = upTo.at(-1)
  if (applied === undefined)
    return [createViolation('acknowledged, not applied', formatMarker(write))]
  const before = upTo.at(-2)?.marker ?? 0
  const where = `${formatMarker(write)} at revision ${applied.revision} after ${before}`
  if (applied.revision !== revision)
    return [createViolation('wrong response', `${where}, response had revision ${revision}`)]
  if (previous !== undefined && previous !== before)
    return [createViolation('wrong response', `${where}, response had ${previous}`)]
  return []
}

function checkOrder(list: readonly AppliedMarker[]): Violation[] {
  const wrong = list.filter(({ marker }, i) => i > 0 && marker < list[i - 1]!.marker)
  return wrong.map((one) =>
    createViolation('out of order', `${formatMarker(one)} at ${one.revision}`),
  )
}

function checkReads(
  reads: readonly MarkerRead[],
  writes: readonly MarkerWrite[],
  isOrdered: boolean,
): Violation[] {
  const newest = [0]
  for (const { marker, outcome } of writes) {
    const revision = outcome?.kind === 'acknowledged' ? outcome.revision : 0
    newest[marker] = Math.max(newest[marker - 1] ?? 0, revision)
  }
  return reads
    .map((read) => ({
      ...read,
      expected: isOrdered ? (newest[read.writesBefore] ?? 0) : read.knownRevision,
    }))
    .filter(({ revision, expected }) => revision < expected)
    .map(({ client, writesBefore, revision, expected }) =>
      createViolation(
        'stale read',
        `${client} after write ${writesBefore}: revision ${revision}, expected ${expected} or later`,
      ),
    )
}

function formatMarker({ client, marker }: Pick<MarkerWrite, 'client' | 'marker'>): string {
  return `${client}/${marker}`
}

function createViolation(rule: string, message: string): Violation {
  return { rule, message }
}
