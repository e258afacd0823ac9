/** Acquires the keys that represent locks, permits and leaderships. */

import type { Compare, Holder, KeyValue } from '../../client/index.js'
import { LostError } from '../core/errors.js'
import { PendingWork } from '../core/pending/pending-work.js'
import type { LocalLock } from '../core/session/local-lock.js'
import type { Session } from '../core/session/session.js'
import type { SessionRunner } from '../core/session/session-runner.js'
import {
  type WaitContext,
  type WaitOptions,
  withClientTimeout,
} from '../core/waiting/wait-context.js'
import type { WaitLimitOptions } from '../core/waiting/wait-limit.js'
import { acquireWithin } from './acquire-within.js'
import { isReadByCaller, releaseLostEnclosing, rethrowNamingOwnHold } from './enclosing-locks.js'
import type { GrantPolicy, ResumableQueue } from './grant-policy.js'
import { LeftKeys } from './left-keys.js'
import { type AcquireRequest, type KeyOwnership, LockAttempt } from './lock-protocol.js'
import { type LockSubject, observeAcquisition, observeHold } from './lock-telemetry.js'
import type { SentJoin } from './sent-join.js'
import { waitInSharedPlace } from './shared-places.js'

/** Runs the steps of an acquisition: get a session, get the local lock, queue on the server. */
export class LockAcquirer {
  readonly #sessionRunner: SessionRunner
  readonly #label: string
  readonly #subject: LockSubject
  readonly #getLocalLock: (session: Session) => LocalLock
  readonly #pending: PendingWork

  /**
   * @param label subject of error messages, such as "The lock 'a'".
   * @param getLocalLock returns the local lock for an acquisition on the given session.
   */
  constructor(
    sessionRunner: SessionRunner,
    label: string,
    subject: LockSubject,
    getLocalLock: (session: Session) => LocalLock,
  ) {
    this.#sessionRunner = sessionRunner
    this.#label = label
    this.#subject = subject
    this.#getLocalLock = getLocalLock
    this.#pending = new PendingWork(sessionRunner.client, subject.name)
  }

  /**
   * Like {@link acquire}, with a caller's `waitMs`.
   *
   * @param getFreeCondition returns the condition on which nothing blocks a new key.
   */
  acquireWithin(
    policy: GrantPolicy,
    getFreeCondition: () => Compare,
    request: AcquireRequest,
    options: WaitLimitOptions,
    sent?: SentJoin,
  ): Promise<KeyOwnership> {
    return acquireWithin(options, {
      label: this.#label,
      acquire: (wait) => this.acquire(policy, request, wait, sent),
      tryAcquire: (wait) => this.tryAcquire(policy, [getFreeCondition()], request, wait),
      readHolder: (read) => policy.readHolder(read),
      isHeldHere: (holder) => this.#isHeldHere(holder),
    })
  }

  /** Waits until the key is granted. @param sent the join, if the caller has already sent it. */
  acquire(
    policy: GrantPolicy,
    request: AcquireRequest,
    options: WaitOptions,
    sent?: SentJoin,
  ): Promise<KeyOwnership> {
    const { value, shareAs } = request
    const text = typeof value === 'string' ? value : [Buffer.from(value).toString('base64')]
    const groupId = JSON.stringify([this.#label, shareAs, text])
    return this.#runObserved(options, (localLock, callerWait, session) => {
      callerWait.setHolderReader((read) => policy.readHolder(read))
      return waitInSharedPlace(session, policy, groupId, callerWait, async (waiting, reads) => {
        const joining = sent?.take(localLock)
        const shared = joining ? undefined : await localLock.acquire(waiting, shareAs)
        if (shared !== undefined) return shared as KeyOwnership
        const attempt = new LockAttempt(policy, localLock, waiting, this.#label, request)
        return (await attempt.run(reads, joining))!
      })
    }).catch(rethrowNamingOwnHold)
  }

  /**
   * Acquires the key if all `freeConditions` hold and nothing blocks it. Returns undefined otherwise.
   */
  tryAcquire(
    policy: GrantPolicy,
    freeConditions: readonly Compare[],
    request: AcquireRequest,
    options: WaitOptions,
  ): Promise<KeyOwnership | undefined> {
    return this.#runObserved(
      this.#withClientTimeout(options),
      async (localLock, waiting, session) => {
        for (; localLock.isLocked; localLock = this.#getLocalLock(session))
          if (await localLock.contention.isBusy(waiting))
            return localLock.acquireShared(request.shareAs) as KeyOwnership | undefined
        await localLock.acquire(waiting)
        return new LockAttempt(
          policy,
          localLock,
          waiting,
          this.#label,
          request,
          freeConditions,
        ).run()
      },
    )
  }

  /**
   * Returns the oldest granted key that an earlier process left on the lease. Deletes all of that
   * process's keys in the queue that have not been granted.
   *
   * @param policyOf returns the grant policy of a key. Undefined if the caller wants another kind.
   * @param shareAs see {@link AcquireRequest.shareAs}.
   */
  resume(
    queue: ResumableQueue,
    policyOf: (kv: KeyValue) => GrantPolicy | undefined,
    options: WaitOptions,
    shareAs?: string,
  ): Promise<{ readonly held: KeyOwnership; readonly kv: KeyValue } | undefined> {
    const accepts = (kv: KeyValue) => policyOf(kv) !== undefined
    return this.#runTracked(this.#withClientTimeout(options), async (session, waiting) => {
      const left = new LeftKeys(session, queue)
      for (const kv of (await left.dropWaiters(waiting)).filter(accepts)) {
        const localLock = left.getLocalLock(kv.keyString)
        if (localLock.isLocked) continue
        await localLock.acquire(waiting)
        const existing = { from: 'earlier-process', token: kv.createRevision, accepts } as const
        const request = { value: kv.value, shareAs, existing }
        const attempt = new LockAttempt(policyOf(kv)!, localLock, waiting, this.#label, request, [])
        const held = await attempt.run().catch((error: unknown) => {
          if (error instanceof LostError && error.reason === 'deleted') return undefined
          throw error
        })
        observeHold(held, this.#subject)
        if (held !== undefined) return { held, kv }
      }
      return undefined
    })
  }

  #isHeldHere(holder: Holder | undefined): boolean {
    const { kind, name } = this.#subject
    if (holder === undefined || (kind !== 'read' && kind !== 'write')) return false
    const session = this.#sessionRunner.findLiveSession()
    return holder.leaseId === session?.id || isReadByCaller(this.#sessionRunner.client, name)
  }

  #withClientTimeout(options: WaitOptions): WaitOptions {
    return withClientTimeout(this.#sessionRunner.client, options)
  }

  #runObserved<Held extends KeyOwnership | undefined>(
    options: WaitOptions,
    run: (localLock: LocalLock, waiting: WaitContext, session: Session) => Promise<Held>,
  ): Promise<Held> {
    const { kind, name } = this.#subject
    if (kind === 'mutex' || kind === 'write') releaseLostEnclosing(name)
    const acquire = () =>
      this.#runTracked(options, (session, waiting) =>
        run(this.#getLocalLock(session), waiting, session),
      )
    return observeAcquisition(this.#sessionRunner.client, this.#subject, acquire)
  }

  #runTracked<T>(
    options: WaitOptions,
    run: (session: Session, waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    let current: WaitContext | undefined
    const call = this.#sessionRunner.run(options, this.#label, (session, waiting) => {
      current = waiting
      return run(session, waiting)
    })
    if (this.#subject.kind === 'election') return call
    return this.#pending.trackAcquisition(call, () => current?.obstacle !== undefined)
  }
}
