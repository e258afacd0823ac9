/**
 * Keeps the stored jobs equal to those that the program declares, while several versions of it run.
 *
 * Each node lists the digests of its declarations in its registration. It replaces a stored job if
 *
 * - no running node declares the stored one, or
 * - the node has just made its declaration, and the stored one has not replaced that before.
 *
 * A new version therefore takes effect at once, an old one that restarts changes nothing, and a
 * rollback takes effect when the last new node has left.
 *
 * `reschedule` adds two rules. It may return to a replaced declaration, if it leaves the stored one.
 * And no call that had settled at an earlier revision replaces what it has stored, even when its node
 * is gone.
 *
 * A node claims no tick while it is about to replace the job, so a due tick follows the new one.
 */

import { createHash } from 'node:crypto'
import { compare } from '../../../client/index.js'
import { isOutcomeUnknown, isTransient } from '../../core/errors.js'
import { serializeDeclaration } from '../store/codecs.js'
import type { CronJob } from '../store/job.js'
import { createJobRecord } from '../store/job-record.js'
import { createRemoveOps } from '../store/job-store.js'
import type { IndexedJob, LiveIndex } from '../store/live-index.js'
import { readNodes } from '../store/read-group.js'
import { changeJob } from './change-job.js'
import type { ClaimContext } from './claim-context.js'
import type { OwnJobs } from './own-jobs.js'

/** The call that declares a job. */
interface Call {
  readonly wantsFirstRun: boolean
  /** Set by `reschedule`. Gives the node its earlier handler back if the cluster refuses the job. */
  readonly undo?: (() => void) | undefined
}

interface Declaration {
  readonly job: CronJob
  readonly digest: string
  call: Call
  /** Revision of the stored job when the call settled. Undefined until then. A repeated call
   * makes it infinite, until the next check. */
  settledRevision: number | undefined
  isWriting: boolean
  /** Set once the cluster has refused to store the job. */
  isRefused: boolean
  /** Set if the program has withdrawn the job before, so that an earlier schedule is no rollback. */
  readonly isAgain: boolean
  /** The declaration that `reschedule` leaves, until the call has settled. */
  previous: Declaration | undefined
  readonly stored: PromiseWithResolvers<void>
}

/** A job that this node no longer declares, until it is removed or left to other nodes. */
interface Withdrawal {
  readonly declaration: Declaration
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Upper bound on the digests of earlier declarations that a job remembers. */
const REPLACED_MAX = 16
const DIGEST_LENGTH = 12
/** Upper bound on the withdrawn names that a node remembers. */
const WITHDRAWN_MAX = 10_000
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
      this.#withdrawals.size === 0 &&
      [...this.#declarations.values()].every(({ settledRevision }) => settledRevision !== undefined)
    )
  }

  wantsFirstRun(name: string): boolean {
    return this.#declarations.get(name)?.call.wantsFirstRun === true
  }

  /** Undefined if the job is not declared. */
  digestOf(name: string): string | undefined {
    return this.#declarations.get(name)?.digest
  }

  /**
   * Undefined if there are no declarations. Those that `reschedule` leaves count until it has settled,
   * or another node would put its own in between.
   */
  get digests(): string[] | undefined {
    if (this.#declarations.size === 0) return undefined
    return [...this.#declarations.values()].flatMap(listChain).map(({ digest }) => digest)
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
    if (call.undo && earlier?.digest === digest && !earlier.isRefused) {
      // A refusal returns to the handler from before both calls.
      const isPending = earlier.settledRevision === undefined
      earlier.call = isPending ? { ...call, undo: earlier.call.undo } : call
      if (!isPending) earlier.settledRevision = Number.POSITIVE_INFINITY
      return earlier.stored.promise
    }
    const stored = Promise.withResolvers<void>()
    const state = { settledRevision: undefined, isWriting: false, isRefused: false }
    const isAgain = this.#withdrawnNames.delete(job.name)
    this.#declarations.set(job.name, {
      job,
      digest,
      call,
      previous: earlier,
      isAgain,
      stored,
      ...state,
    })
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
    for (const { stored } of listChain(declaration)) stored.resolve()
    return new Promise((resolve, reject) =>
      this.#withdrawals.set(name, { declaration, resolve, reject }),
    )
  }

  /** Rejects the calls to {@link add} and {@link withdraw} that have not resolved. */
  rejectAll(error: unknown): void {
    for (const { stored } of [...this.#declarations.values()].flatMap(listChain))
      stored.reject(error)
    for (const { reject } of this.#withdrawals.values()) reject(error)
  }

  /** Whether this node is about to store other options, so that it should claim nothing yet. */
  isPending(index: LiveIndex, stored: IndexedJob, wallMs: number): boolean {
    const own = this.#declarations.get(stored.value.name)
    return own !== undefined && !own.isRefused && mayReplace(index, own, stored, wallMs)
  }

  /** Replaces or removes the stored job if necessary. Returns whether {@link digests} has changed. */
  check(context: ClaimContext, name: string, wallMs: number): boolean {
    const withdrawal = this.#withdrawals.get(name)
    if (withdrawal !== undefined) void this.#remove(context, withdrawal)
    const own = this.#declarations.get(name)
    if (own === undefined) return false
    const { index } = context
    const stored = index.jobs.get(name)
    if (stored && own.settledRevision! > stored.modRevision)
      own.settledRevision = stored.modRevision
    if (!mayReplace(index, own, stored, wallMs)) return this.#accept(own, stored!)
    // Before it is registered, the others would take the job for one that no node declares.
    if (!own.isWriting && isDeclared(index, own.digest))
      void this.#replace(context, own, stored, wallMs).then((ms) => context.touch(name, ms))
    return false
  }

  /** Of several nodes that withdraw a job together, the last to register sees no other handler. */
  async #remove(context: ClaimContext, withdrawal: Withdrawal): Promise<void> {
    const { client, keys, index, node, touch } = context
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

  /** Settles the call, after the earlier ones that it has overtaken. Returns whether there are any. */
  #accept(own: Declaration, stored: IndexedJob): boolean {
    const { job, previous } = own
    const { name } = job
    if (!this.#ownJobs.has(name)) this.#ownJobs.add(name, stored.modRevision)
    own.settledRevision ??= stored.modRevision
    for (const one of listChain(own)) one.stored.resolve()
    own.previous = undefined
    return previous !== undefined
  }

  /** @returns the delay before the next check, in milliseconds. */
  async #replace(
    context: ClaimContext,
    own: Declaration,
    stored: IndexedJob | undefined,
    wallMs: number,
  ): Promise<number> {
    const { job, digest } = own
    const before = stored?.value.declaration
    const digests = before === undefined ? [] : [before.digest, ...before.replaced]
    const replaced = [...new Set(digests)].slice(0, REPLACED_MAX)
    const declaration = { digest, replaced, ...(own.call.undo && { atMs: wallMs }) }
    own.isWriting = true
    try {
      const record = createJobRecord({ ...job, declaration }, wallMs, stored)
      await changeJob(context, stored, record, wallMs)
      // Either way a record of the job has changed, and the index may have that already.
      return RECHECK_MS
    } catch (error) {
      // A later call may still succeed.
      const isOvertaken = this.#declarations.get(job.name) !== own
      if (isOvertaken || isTransient(error)) return RECHECK_MS
      own.stored.reject(error)
      if (own.call.undo && own.settledRevision === undefined) {
        if (own.previous) this.#declarations.set(job.name, own.previous)
        else this.#declarations.delete(job.name)
        own.call.undo()
        return 0
      }
      own.isRefused = true
      context.reports.reportRetry(error, FAILED_RETRY_MS)
      return FAILED_RETRY_MS
    } finally {
      own.isWriting = false
    }
  }
}

/** Lists a declaration and those that it leaves, oldest first. */
function listChain(declaration: Declaration): Declaration[] {
  const chain = []
  for (let one: Declaration | undefined = declaration; one; one = one.previous) chain.push(one)
  return chain.reverse()
}

function mayReplace(
  index: LiveIndex,
  own: Declaration,
  stored: IndexedJob | undefined,
  wallMs: number,
): boolean {
  const { job, digest, settledRevision } = own
  const current = stored?.value.declaration
  if (current?.digest === digest) return false
  if (settledRevision === undefined) {
    if (current === undefined || own.isAgain || !current.replaced.includes(digest)) return true
    if (listChain(own).some((one) => one.digest === current.digest)) return true
  } else {
    // A job that runs once would run again.
    if (job.runAtMs !== undefined && job.runAtMs <= wallMs) return false
    if (current === undefined) return true
    if (current.atMs !== undefined && stored!.modRevision > settledRevision) return false
  }
  return !isDeclared(index, current.digest)
}

function isDeclared({ members }: LiveIndex, digest = ''): boolean {
  return [...members.values()].some(({ value }) => value.declared?.includes(digest))
}

function isHandled({ members, standbys }: LiveIndex, name: string): boolean {
  const records = [...members.values()].map(({ value }) => value).concat(standbys)
  return records.some(({ handlers }) => handlers.includes(name))
}
