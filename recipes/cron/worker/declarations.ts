/**
 * Keeps the stored jobs equal to those that the program declares, while several versions of it run.
 *
 * Each node lists the digests of its declarations in its registration. It replaces a stored job if
 *
 * - no running node declares the stored one, or
 * - the node has just made its declaration, and the stored one has not replaced that before.
 *
 * A new version therefore takes effect at once, an old one that restarts changes nothing, and a
 * rollback takes effect when the last new node has left. Due ticks of the stored schedule are
 * claimed first, because a new schedule has no ticks before its put.
 *
 * `reschedule` adds two rules. It may return to a replaced declaration, if it leaves the stored one.
 * And no earlier call replaces what it has stored, even when its node is gone.
 *
 * A tick that is due at the start uses the new options: the node claims none until they are stored. If
 * the schedule changes too, and the old version no longer runs, they are stored before the schedule.
 */

import { createHash } from 'node:crypto'
import { compare, op } from '../../../client/index.js'
import { isOutcomeUnknown, isTransient } from '../../core/errors.js'
import { jobCodec, serializeDeclaration } from '../store/codecs.js'
import type { CronJob, JobRecord } from '../store/job.js'
import { createJobRecord } from '../store/job-record.js'
import { createRemoveOps } from '../store/job-store.js'
import { computeCountedUpToMs, hasSameDueTicks, TICK_OPTIONS } from '../store/job-times.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import { readNodes } from '../store/read-group.js'
import type { ClaimContext } from './claim-context.js'
import type { OwnJobs } from './own-jobs.js'

/** A job to store. */
interface Replacement {
  readonly job: CronJob
  readonly digest: string
}

/** The call that declares a job. */
interface Call {
  readonly wantsFirstRun: boolean
  readonly isReschedule: boolean
  /** In milliseconds since 1970. */
  readonly atMs: number
}

interface Declaration extends Replacement {
  /** The latest call for this declaration. */
  call: Call
  /** True until the job has been stored, or has yielded to another declaration. */
  isNew: boolean
  isWriting: boolean
  /** Set once the cluster has refused to store the job. */
  isRefused: boolean
  /** Set if the program has withdrawn the job before, so that an earlier schedule is no rollback. */
  readonly isAgain: boolean
  /** Digests of the declarations that `reschedule` has left since this node's last settled call. */
  readonly left: ReadonlySet<string>
  /** Monotonic time up to which the replacement waits for due ticks. */
  waitsUntilMs: number | undefined
  /** Shared by concurrent calls, which therefore settle in their order. */
  readonly stored: PromiseWithResolvers<void>
}

/** A job that this node no longer declares, until it is removed or left to other nodes. */
interface Withdrawal {
  readonly declaration: Declaration
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Has a job examined again after this many milliseconds. */
type Touch = (name: string, ms: number) => void

/** Upper bound on the digests of earlier declarations that a job remembers. */
const REPLACED_MAX = 16
const DIGEST_LENGTH = 12
/** Ends the digest of a record with the options of a declaration, and the schedule before it. */
const INTERIM = '~'
/** Upper bound on the withdrawn names that a node remembers. */
const WITHDRAWN_MAX = 10_000
/** How long a replacement waits for due ticks, not counting jitter, in milliseconds. */
const DUE_WAIT_MS = 5_000
/** Delays before a declaration is checked again, in milliseconds. */
const RECHECK_MS = 100
const FAILED_RETRY_MS = 2_000

/** The jobs that one node declares. */
export class Declarations {
  readonly #declarations = new Map<string, Declaration>()
  readonly #withdrawals = new Map<string, Withdrawal>()
  readonly #withdrawnNames = new Set<string>()
  readonly #ownJobs: OwnJobs

  constructor(ownJobs: OwnJobs) {
    this.#ownJobs = ownJobs
  }

  *names(): Iterable<string> {
    yield* this.#declarations.keys()
    yield* this.#withdrawals.keys()
  }

  /** Whether no call waits for a job to be stored or removed. */
  get isSettled(): boolean {
    return (
      this.#withdrawals.size === 0 && ![...this.#declarations.values()].some(({ isNew }) => isNew)
    )
  }

  wantsFirstRun(name: string): boolean {
    return this.#declarations.get(name)?.call.wantsFirstRun === true
  }

  /** Undefined if the job is not declared. */
  digestOf(name: string): string | undefined {
    return this.#declarations.get(name)?.digest
  }

  /** Undefined if there are no declarations. */
  get digests(): string[] | undefined {
    if (this.#declarations.size === 0) return undefined
    return [...this.#declarations.values()].map(({ digest }) => digest)
  }

  /**
   * Resolves when the job is stored, in this version or in that of another running node.
   *
   * @param job a result of `toPlainJob`.
   */
  add(job: CronJob, call: Call): Promise<void> {
    const text = serializeDeclaration(job)
    const digest = createHash('sha256').update(text).digest('base64url').slice(0, DIGEST_LENGTH)
    const earlier = this.#declarations.get(job.name)
    if (call.isReschedule && earlier?.digest === digest && !earlier.isRefused) {
      earlier.call = call
      return earlier.stored.promise
    }
    const unsettled = earlier?.isNew ? earlier : undefined
    const stored = unsettled?.isRefused === false ? unsettled.stored : Promise.withResolvers<void>()
    const left = new Set(unsettled?.left)
    if (call.isReschedule && earlier !== undefined) left.add(earlier.digest)
    const state = { isNew: true, isWriting: false, isRefused: false, waitsUntilMs: undefined }
    const isAgain = this.#withdrawnNames.delete(job.name)
    this.#declarations.set(job.name, { job, digest, call, left, isAgain, stored, ...state })
    this.#withdrawals.get(job.name)?.resolve()
    this.#withdrawals.delete(job.name)
    return stored.promise
  }

  /** Withdraws a declaration. Resolves when the job is removed, unless it is paused or has a node. */
  withdraw(name: string): Promise<void> {
    const declaration = this.#declarations.get(name)!
    this.#declarations.delete(name)
    this.#ownJobs.forget(name)
    if (this.#withdrawnNames.size < WITHDRAWN_MAX) this.#withdrawnNames.add(name)
    declaration.stored.resolve()
    return new Promise((resolve, reject) =>
      this.#withdrawals.set(name, { declaration, resolve, reject }),
    )
  }

  /** Rejects the calls to {@link add} and {@link withdraw} that have not resolved. */
  rejectAll(error: unknown): void {
    for (const { stored } of this.#declarations.values()) stored.reject(error)
    for (const { reject } of this.#withdrawals.values()) reject(error)
  }

  /** Whether this node is about to store other options, so that it should claim nothing yet. */
  isPending(index: LiveIndex, stored: IndexedJob, wallMs: number): boolean {
    const own = this.#declarations.get(stored.value.name)
    if (own === undefined || own.isRefused || !mayReplace(index, own, stored, wallMs)) return false
    return planReplacement(index, own, stored, wallMs) !== undefined
  }

  /** Replaces or removes the stored job if necessary. */
  check(context: ClaimContext, name: string, wallMs: number, touch: Touch): void {
    const withdrawal = this.#withdrawals.get(name)
    if (withdrawal !== undefined) void this.#remove(context, withdrawal, touch)
    const own = this.#declarations.get(name)
    if (own === undefined) return
    const { index, client } = context
    const stored = index.jobs.get(name)
    if (!mayReplace(index, own, stored, wallMs)) {
      this.#accept(own, stored)
      return
    }
    if (own.isWriting) return
    // The others would take the job for one that no node declares, and replace it again.
    if (!isDeclared(index, own.digest)) return
    const next = stored && planReplacement(index, own, stored, wallMs)
    if (stored !== undefined && next === undefined) {
      own.waitsUntilMs ??= client.clock.now() + DUE_WAIT_MS + (stored.value.jitterMs ?? 0)
      if (client.clock.now() < own.waitsUntilMs) {
        touch(name, RECHECK_MS)
        return
      }
    }
    void this.#replace(context, own, next ?? own, stored, wallMs).then((ms) => touch(name, ms))
  }

  /** Of several nodes that withdraw a job together, the last to register sees no other handler. */
  async #remove(context: ClaimContext, withdrawal: Withdrawal, touch: Touch): Promise<void> {
    const { client, keys, index, node } = context
    const { declaration } = withdrawal
    const { name } = declaration.job
    if (declaration.isWriting || index.members.get(node)?.value.handlers.includes(name)) return
    declaration.isWriting = true
    try {
      const read = isHandled(index, name) ? index : await readNodes(client, keys, keys.pause(name))
      const [pause] = read.pausesFor(name)
      if (!isHandled(read, name) && !pause?.value.paused) {
        const { succeeded } = await client
          .txn()
          .if(compare(keys.pause(name)).modRevision('=', pause?.modRevision ?? 0))
          .then(...createRemoveOps(keys, name))
          .commit()
        if (!succeeded) return touch(name, RECHECK_MS)
      }
      withdrawal.resolve()
    } catch (error) {
      if (isTransient(error) || isOutcomeUnknown(error)) return touch(name, RECHECK_MS)
      withdrawal.reject(error)
    } finally {
      declaration.isWriting = false
    }
    if (this.#withdrawals.get(name) === withdrawal) this.#withdrawals.delete(name)
  }

  #accept(own: Declaration, stored: IndexedJob | undefined): void {
    const { name } = own.job
    own.isNew = false
    own.waitsUntilMs = undefined
    if (stored !== undefined && !this.#ownJobs.has(name))
      this.#ownJobs.add(name, stored.modRevision)
    own.stored.resolve()
  }

  /** @returns the delay before the next check, in milliseconds. */
  async #replace(
    { client, keys, reports }: ClaimContext,
    own: Declaration,
    { job, digest }: Replacement,
    stored: IndexedJob | undefined,
    wallMs: number,
  ): Promise<number> {
    const before = stored?.value.declaration
    const digests = before === undefined ? [] : [before.digest, ...before.replaced]
    const replaced = digests.filter((one) => !one.endsWith(INTERIM))
    const declaration = {
      digest,
      replaced: [...new Set(replaced)].slice(0, REPLACED_MAX),
      ...(own.call.isReschedule && { atMs: own.call.atMs }),
    }
    const key = keys.job(job.name)
    own.isWriting = true
    try {
      await client
        .txn()
        .if(compare(key).modRevision('=', stored?.modRevision ?? 0))
        .then(
          op.put(key, jobCodec.encode(createJobRecord({ ...job, declaration }, wallMs, stored))),
        )
        .commit()
      // Either way the job has changed, and the index may have that already.
      return RECHECK_MS
    } catch (error) {
      if (isTransient(error)) return RECHECK_MS
      own.isRefused = true
      // A later call that shares the promise may still succeed.
      if (this.#declarations.get(job.name) === own) own.stored.reject(error)
      reports.reportRetry(error, FAILED_RETRY_MS)
      return FAILED_RETRY_MS
    } finally {
      own.isWriting = false
    }
  }
}

function mayReplace(
  index: LiveIndex,
  { job, digest, call, left, isNew, isAgain }: Declaration,
  stored: IndexedJob | undefined,
  wallMs: number,
): boolean {
  const current = stored?.value.declaration
  if (current?.digest === digest) return false
  // A job that runs once would run again.
  if (!isNew && job.runAtMs !== undefined && job.runAtMs <= wallMs) return false
  if (current === undefined) return true
  // A time in the future comes from a wrong clock.
  const { atMs = 0 } = current
  if (call.atMs < atMs && atMs <= wallMs) return false
  if (isNew && (isAgain || left.has(current.digest) || !current.replaced.includes(digest)))
    return true
  return !isDeclared(index, current.digest)
}

function isDeclared({ members }: LiveIndex, digest = ''): boolean {
  return [...members.values()].some(({ value }) => value.declared?.includes(digest))
}

function isHandled({ members, standbys }: LiveIndex, name: string): boolean {
  const records = [...members.values()].map(({ value }) => value).concat(standbys)
  return records.some(({ handlers }) => handlers.includes(name))
}

/** Returns what to store now. Undefined while the due ticks of the stored schedule come first. */
function planReplacement(
  index: LiveIndex,
  own: Declaration,
  stored: IndexedJob,
  wallMs: number,
): Replacement | undefined {
  const { value } = stored
  if (hasSameDueTicks(value, own.job as JobRecord, wallMs) || !hasDueTick(index, stored, wallMs))
    return own
  const current = value.declaration?.digest
  if (current?.endsWith(INTERIM) || isDeclared(index, current)) return undefined
  const times = Object.fromEntries(TICK_OPTIONS.map((name) => [name, value[name]]))
  return { job: { ...own.job, ...times }, digest: own.digest + INTERIM }
}

function hasDueTick(index: LiveIndex, job: IndexedJob, wallMs: number): boolean {
  const { name, sinceMs } = job.value
  if (index.pausesFor(name).some((pause) => pause?.value.paused)) return false
  const lanes = index.lanesOf(name)
  return (lanes.length > 0 ? lanes : [{ state: undefined }]).some(({ state }) => {
    const tickMs = job.ticks.next(computeCountedUpToMs({ job, state, floorMs: sinceMs }))
    return tickMs !== undefined && tickMs <= wallMs
  })
}
