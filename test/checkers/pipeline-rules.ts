/**
 * Checks the guarantees of the pipeline (docs/internals/protocol.md).
 *
 * A write is found in the log by its request, because most requests are unique; repeats.ts checks
 * those that are not. The log replay (log-replay.ts) supplies the write's position in the session.
 *
 * - *once*: an acknowledged write is in the log once and was executed; a rejected or failed one was
 *   not executed; any other was executed at most once;
 * - *answer*: the response equals the model's response at this position;
 * - *numbered*: a write by a client that uses the pipeline has a sequence number, unless the
 *   cluster is out of space and grants no session;
 * - *order*: the writes of a session come from one process, in the order of its calls, and every
 *   write in between that may have been sent has a sequence number;
 * - *visible*: a read sees every earlier write of its process that was applied, including those
 *   with an unknown outcome, and everything that earlier reads saw;
 * - *protocol*: no call is rejected because the client violated the pipeline protocol.
 */

import { encodeBytes } from '../../client/wire/codec.js'
import { findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import type { Call } from '../support/model/call.js'
import { latin1 } from '../support/model/history.js'
import { collectRanges, isRead, isSerializable } from './call-parts.js'
import type { CommittedEntry } from './committed.js'
import { describeOperation } from './describe-value.js'
import { findDifference } from './difference.js'
import { toCall } from './log-replay.js'
import type { Operation, Violation } from './operation.js'

/** Input of the checker. */
export interface PipelineMaterial {
  readonly operations: readonly Operation[]
  /** The log with calls instead of batches, from the reference history. */
  readonly log: readonly CommittedEntry[]
  /** Processes whose calls use the pipeline. */
  readonly pipelined: ReadonlySet<string>
}

/** Maximum number of reported violations, because one error can cause many. */
const VIOLATIONS_MAX = 20

/** Violations, and how much was checked. */
export interface PipelineResult {
  readonly violations: Violation[]
  /** Number of writes that were found in a session. */
  readonly writes: number
  /** Number of those writes that got a response. */
  readonly answered: number
  /** Number of reads that were compared with an earlier call. */
  readonly reads: number
  /** Number of sessions with writes. */
  readonly sessions: number
}

/** Checks all rules. */
export function checkPipeline(material: PipelineMaterial): PipelineResult {
  const checker = new PipelineChecker(material)
  return checker.check()
}

/** A write and its position in a session. */
interface PlacedWrite {
  readonly operation: Operation
  readonly entry: CommittedEntry
}

class PipelineChecker {
  readonly #material: PipelineMaterial
  readonly #violations: Violation[] = []
  /** Log entries by request. */
  readonly #entries = new Map<string, CommittedEntry[]>()
  /** The log entries of writes that have a position in a session. */
  readonly #places = new Map<Operation, CommittedEntry>()
  /** Writes by session. */
  readonly #sessions = new Map<string, PlacedWrite[]>()
  #answered = 0
  #reads = 0

  constructor(material: PipelineMaterial) {
    this.#material = material
    for (const entry of material.log) {
      const call = entry.command && toCall(entry.command)
      if (call !== undefined) getOrCreateList(this.#entries, toRequestKey(call)).push(entry)
    }
  }

  check(): PipelineResult {
    const writes = this.#findUniqueWrites()
    for (const [name, operation] of writes)
      this.#checkWrite(operation, this.#entries.get(name) ?? [])
    for (const placed of this.#sessions.values()) this.#checkOrder(placed)
    for (const process of this.#material.pipelined) this.#checkReads(process)
    this.#checkRejections()
    return {
      violations: this.#violations.slice(0, VIOLATIONS_MAX),
      writes: this.#places.size,
      answered: this.#answered,
      reads: this.#reads,
      sessions: this.#sessions.size,
    }
  }

  /** Returns the writes whose request is unique, by request. */
  #findUniqueWrites(): Map<string, Operation> {
    const writes = new Map<string, Operation>()
    const shared = new Set<string>()
    for (const operation of this.#material.operations) {
      const { call } = operation
      if (isRead(call) || isSharedRequest(call)) continue
      const name = toRequestKey(call)
      if (writes.has(name)) shared.add(name)
      else writes.set(name, operation)
    }
    for (const name of shared) writes.delete(name)
    return writes
  }

  #checkWrite(operation: Operation, entries: readonly CommittedEntry[]): void {
    const { answer, process } = operation
    const done = entries.filter(({ result, overQuota }) => result?.ok || overQuota)
    const places = entries.filter(({ session }) => session !== undefined)
    const [place] = places
    const description = () =>
      `${describeOperation(operation)} is at ${entries.map(describePosition).join(', ') || 'no position'}`
    if (done.length > 1 || places.length > 1)
      this.#addViolation('once', `more than once: ${description()}`)
    else if (answer?.kind === 'ok' && done.length === 0)
      this.#addViolation('once', `was lost: ${description()}`)
    else if ((answer?.kind === 'failed' || answer?.kind === 'rejected') && done.length === 1)
      this.#addViolation('once', `was executed even though it failed: ${description()}`)
    if (place === undefined) {
      if (answer?.kind === 'ok' && this.#material.pipelined.has(process) && !this.#ranOutOfSpace)
        this.#addViolation('numbered', `has no sequence number: ${description()}`)
      return
    }
    const { id, grantedIndex } = place.session!
    getOrCreateList(this.#sessions, `${id} of entry ${grantedIndex}`).push({
      operation,
      entry: place,
    })
    this.#places.set(operation, place)
    const wrong = findWrongAnswer(operation, place)
    if (wrong !== undefined) this.#addViolation('answer', `${wrong}: ${description()}`)
    if (answer?.kind === 'ok') this.#answered++
  }

  /** Checks the known writes of one session. */
  #checkOrder(placed: PlacedWrite[]): void {
    placed.sort((a, b) => sequenceOf(a) - sequenceOf(b))
    for (let i = 1; i < placed.length; i++) {
      const [before, after] = [placed[i - 1]!, placed[i]!]
      const description = `${describeOperation(before.operation)} at ${describePosition(before.entry)}, ${describeOperation(after.operation)} at ${describePosition(after.entry)}`
      if (before.operation.process !== after.operation.process)
        this.#addViolation('order', `two processes write in one session: ${description}`)
      else if (before.operation.id > after.operation.id)
        this.#addViolation('order', `not in the order of the calls: ${description}`)
      else this.#checkNumbersBetween(before, after, description)
    }
  }

  /**
   * Checks that the gap between the sequence numbers of two writes is large enough for all writes
   * between them that may have been sent.
   */
  #checkNumbersBetween(before: PlacedWrite, after: PlacedWrite, description: string): void {
    const gap = sequenceOf(after) - sequenceOf(before) - 1
    const { operations } = this.#material
    const unnumbered: Operation[] = []
    for (let id = before.operation.id + 1; id < after.operation.id; id++) {
      const operation = operations[id]!
      const { process, call, answer } = operation
      if (process !== before.operation.process || isRead(call) || isSharedRequest(call)) continue
      const mayHaveBeenSent = answer?.kind === 'ok' || answer?.kind === 'unknown'
      if (mayHaveBeenSent && !this.#places.has(operation)) unnumbered.push(operation)
    }
    if (unnumbered.length <= gap) return
    this.#addViolation(
      'order',
      `no sequence number for ${unnumbered.map(describeOperation).join(', ')} between ${description}`,
    )
  }

  #checkReads(process: string): void {
    const calls = this.#material.operations.filter((one) => one.process === process)
    let floor: { readonly revision: number; readonly by: Operation } | undefined
    const raise = (revision: number, by: Operation) => {
      if (floor === undefined || revision > floor.revision) floor = { revision, by }
    }
    for (const operation of calls) {
      const { call, answer } = operation
      const place = this.#places.get(operation)
      if (place !== undefined) {
        raise(revisionOf(place), operation)
        continue
      }
      if (!isOrdered(operation) || answer?.kind !== 'ok' || !isRead(call)) continue
      const revision = answer.response.header?.revision ?? 0
      if (floor !== undefined) this.#reads++
      if (floor !== undefined && revision < floor.revision)
        this.#addViolation(
          'visible',
          `${describeOperation(operation)} does not see revision ${floor.revision} of an earlier call: ${describeOperation(floor.by)}`,
        )
      else raise(revision, operation)
    }
  }

  /**
   * Reports calls that failed with `invalid-argument` without an etcd error: the client must have
   * violated the pipeline protocol.
   */
  #checkRejections(): void {
    const { operations, pipelined } = this.#material
    for (const operation of operations) {
      const { answer, process } = operation
      if (
        pipelined.has(process) &&
        answer?.kind === 'failed' &&
        answer.reason === 'invalid-argument'
      )
        this.#addViolation('protocol', describeOperation(operation))
    }
  }

  get #ranOutOfSpace(): boolean {
    return this.#material.log.some(({ command }) => {
      const { alarm } = command ?? {}
      return alarm?.action === AlarmAction.ACTIVATE && alarm.alarm === AlarmType.NOSPACE
    })
  }

  #addViolation(rule: string, message: string): void {
    this.#violations.push({ rule: `pipeline: ${rule}`, message })
  }
}

/**
 * Returns the request as text. For a grant, that is only the id, because members raise a TTL that
 * is too short.
 */
function toRequestKey(call: Call): string {
  if (call.kind === 'leaseGrant') return `lease ${call.request.ID}`
  return latin1(encodeBytes(PipelineCall, { [call.kind]: call.request }))
}

/**
 * Whether log entries with this request cannot be assigned to one operation. Unrecorded clients may
 * send the same request: operators compact, and lock holders delete their keys.
 */
function isSharedRequest({ kind }: Call): boolean {
  return kind === 'compaction' || kind === 'deleteRange' || kind === 'leaseRevoke'
}

/** Whether the pipeline guarantees the order of the call. */
function isOrdered({ call, streamed }: Operation): boolean {
  return streamed !== true && !(isSerializable(call) && collectRanges(call).length > 0)
}

function findWrongAnswer({ answer }: Operation, { result }: CommittedEntry): string | undefined {
  if (answer?.kind === 'ok') {
    if (!result?.ok) return undefined
    const found = findDifference(answer.response, result.response)
    return found && `has another response, ${found}`
  }
  if (answer?.kind !== 'rejected' || result === undefined || result.ok) return undefined
  const name = findEtcdErrorName(result.error.details)
  return name === answer.error ? undefined : `should have been rejected as ${name}`
}

function revisionOf({ result }: CommittedEntry): number {
  if (!result?.ok) return 0
  return (result.response as { header?: { revision?: number } }).header?.revision ?? 0
}

function sequenceOf({ entry }: PlacedWrite): number {
  return entry.session!.sequence
}

function describePosition({ index, session }: CommittedEntry): string {
  return session === undefined ? `entry ${index}` : `entry ${index}, write ${session.sequence}`
}

function getOrCreateList<T>(lists: Map<string, T[]>, name: string): T[] {
  const list = lists.get(name) ?? []
  lists.set(name, list)
  return list
}
