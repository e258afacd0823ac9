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
 */

import { createHash } from 'node:crypto'
import { compare, op } from '../../../client/index.js'
import { isTransient } from '../../core/errors.js'
import type { CronJob } from '../store/job.js'
import { createJobRecord } from '../store/job-record.js'
import { computeCountedUpToMs } from '../store/job-times.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import type { ClaimContext } from './claim-context.js'
import type { OwnJobs } from './own-jobs.js'

interface Declaration {
  readonly job: CronJob
  readonly digest: string
  /** True until the job has been stored, or has yielded to another declaration. */
  isNew: boolean
  isWriting: boolean
  /** Monotonic time up to which the replacement waits for due ticks. */
  waitsUntilMs: number | undefined
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Has a job examined again after this many milliseconds. */
type Touch = (name: string, ms: number) => void

/** Upper bound on the digests of earlier declarations that a job remembers. */
const REPLACED_MAX = 16
const DIGEST_LENGTH = 12
/** How long a replacement waits for due ticks, not counting jitter, in milliseconds. */
const DUE_WAIT_MS = 5_000
/** Delays before a declaration is checked again, in milliseconds. */
const RECHECK_MS = 100
const FAILED_RETRY_MS = 2_000

/** The jobs that one node declares. */
export class Declarations {
  readonly #declarations = new Map<string, Declaration>()
  readonly #ownJobs: OwnJobs

  constructor(ownJobs: OwnJobs) {
    this.#ownJobs = ownJobs
  }

  names(): Iterable<string> {
    return this.#declarations.keys()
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
  add(job: CronJob): Promise<void> {
    const text = JSON.stringify(job, Object.keys(job).sort()) + JSON.stringify(listParts(job))
    const digest = createHash('sha256').update(text).digest('base64url').slice(0, DIGEST_LENGTH)
    const earlier = this.#declarations.get(job.name)
    const stored = new Promise<void>((resolve, reject) => {
      const state = { isNew: true, isWriting: false, waitsUntilMs: undefined }
      this.#declarations.set(job.name, { job, digest, resolve, reject, ...state })
    })
    if (earlier !== undefined) stored.then(earlier.resolve, earlier.reject)
    return stored
  }

  /** Rejects the calls to {@link add} that have not resolved. */
  rejectAll(error: unknown): void {
    for (const { reject } of this.#declarations.values()) reject(error)
  }

  /** Replaces the stored job if necessary. */
  check(context: ClaimContext, name: string, wallMs: number, touch: Touch): void {
    const own = this.#declarations.get(name)
    if (own === undefined) return
    const { index, node, client } = context
    const stored = index.jobs.get(name)
    if (!mayReplace(index, own, stored, wallMs)) {
      this.#accept(own, stored)
      return
    }
    if (own.isWriting) return
    // The others would take the job for one that no node declares, and replace it again.
    if (!index.members.get(node)?.value.declared?.includes(own.digest)) return
    if (stored !== undefined && hasDueTick(index, stored, wallMs)) {
      own.waitsUntilMs ??= client.clock.now() + DUE_WAIT_MS + (stored.value.jitterMs ?? 0)
      if (client.clock.now() < own.waitsUntilMs) {
        touch(name, RECHECK_MS)
        return
      }
    }
    void this.#replace(context, own, stored, wallMs).then((ms) => touch(name, ms))
  }

  #accept(own: Declaration, stored: IndexedJob | undefined): void {
    const { name } = own.job
    own.isNew = false
    own.waitsUntilMs = undefined
    if (stored !== undefined && !this.#ownJobs.has(name))
      this.#ownJobs.add(name, stored.modRevision)
    own.resolve()
  }

  /** @returns the delay before the next check, in milliseconds. */
  async #replace(
    { client, keys, reports }: ClaimContext,
    own: Declaration,
    stored: IndexedJob | undefined,
    wallMs: number,
  ): Promise<number> {
    const { job, digest } = own
    const before = stored?.value.declaration
    const replaced = before === undefined ? [] : [before.digest, ...before.replaced]
    const declaration = { digest, replaced: [...new Set(replaced)].slice(0, REPLACED_MAX) }
    const key = keys.job(job.name)
    own.isWriting = true
    try {
      await client
        .txn()
        .if(compare(key).modRevision('=', stored?.modRevision ?? 0))
        .then(op.put(key, JSON.stringify({ ...createJobRecord(job, wallMs, stored), declaration })))
        .commit()
      // Either way the job has changed, and the index may have that already.
      return RECHECK_MS
    } catch (error) {
      if (isTransient(error)) return RECHECK_MS
      own.reject(error)
      reports.reportRetry(error, FAILED_RETRY_MS)
      return FAILED_RETRY_MS
    } finally {
      own.isWriting = false
    }
  }
}

/** Returns the options that are objects, which a list of property names would filter. */
function listParts({ data, retry, tags, after }: CronJob): unknown[] {
  return [data, retry, tags, after]
}

function mayReplace(
  index: LiveIndex,
  { job, digest, isNew }: Declaration,
  stored: IndexedJob | undefined,
  wallMs: number,
): boolean {
  const current = stored?.value.declaration
  if (current?.digest === digest) return false
  // A job that runs once would run again.
  if (!isNew && job.runAtMs !== undefined && job.runAtMs <= wallMs) return false
  if (current === undefined || (isNew && !current.replaced.includes(digest))) return true
  return ![...index.members.values()].some(({ value }) => value.declared?.includes(current.digest))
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
