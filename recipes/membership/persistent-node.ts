/** A key that is put back whenever it disappears. */

import {
  type Compare,
  ConclaveError,
  compare,
  json,
  type Keyspace,
  type KeyValue,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkFunction,
  checkOptions,
  describeValue,
  encodeValue,
  invalidArgument,
  type Known,
  type Listener,
  runInCleanContext,
  TypedEvents,
} from '../../client/internal.js'
import { copyData, getSharedCopy } from '../core/cached-values.js'
import { checkName } from '../core/checks/names.js'
import { checkClient, checkCodec } from '../core/checks/values.js'
import { isTransient, NotHeldError, TakenError, withOutcomeUnknown } from '../core/errors.js'
import {
  createEmittingListener,
  FAILURE_EVENTS,
  type FailureReporter,
  logListenerErrors,
} from '../core/failure-reporter.js'
import { Scope } from '../core/scope/scope.js'
import { resolveSessionSource } from '../core/session/resolve-session-source.js'
import type { SessionSource } from '../core/session/source.js'
import { WAIT_OPTIONS, type WaitOptions, withClientTimeout } from '../core/waiting/limits.js'
import { waitWithCloseTimeout } from '../core/waiting/time-limit.js'
import { Waiters } from '../locks/waiters.js'
import { type AbsenceReason, KeyReconciler } from './key-reconciler.js'
import { OwnKeyState } from './own-key-state.js'
import {
  PERSISTENT_NODE_OPTIONS,
  type PersistentNodeEvents,
  type PersistentNodeOptions,
} from './persistent-node-options.js'

const EVENTS: Known<keyof PersistentNodeEvents> = {
  present: true,
  absent: true,
  ...FAILURE_EVENTS,
}

/**
 * Keeps a key with the latest value in the store, from {@link start} to {@link close}.
 *
 * If the session is lost, the key is deleted or the server returns an error, the node puts the key
 * back, and retries until it succeeds. A key that another client holds is left alone until it is
 * deleted. After a lost session, a key that still exists on the old lease is replaced in one
 * transaction, so other clients see an update and not a deletion.
 *
 * If two nodes in one process use the same key and session, the second one waits for the first. If
 * the client or the shared session source is closed first, calls fail with `closed`.
 *
 * @example
 * const node = new PersistentNode(client, 'workers/7', { address: '10.0.0.7:80' })
 * node.on('absent', ({ reason }) => console.log('key missing:', reason))
 * await node.start()
 * await node.update({ address: '10.0.0.8:80' })
 * await node.close()
 */
export class PersistentNode<T = unknown> implements AsyncDisposable {
  readonly client: Keyspace
  readonly key: string
  readonly #events: TypedEvents<PersistentNodeEvents>
  readonly #sessions: SessionSource
  readonly #ownsSessions: boolean
  readonly #isPersistent: boolean
  readonly #codec: Pick<ValueCodec<unknown, T>, 'encode'>
  readonly #takeOver: (holder: KeyValue) => boolean | Promise<boolean>
  /** Last known state of the key, kept from `pause()` to `resume()`. */
  readonly #keyState = new OwnKeyState()
  /** The calls that wait, and the number of updates that each needs to be written. */
  readonly #waiters = new Map<Waiters, number>()
  #updateCount = 0
  #value: T
  #bytes: Uint8Array
  #state: 'new' | 'started' | 'paused' | 'closed' = 'new'
  #reconciler: KeyReconciler | undefined
  /** Ends the current run. */
  #stopController = new AbortController()
  #running: Promise<void> | undefined
  #closing: Promise<void> | undefined
  #failureReporter: FailureReporter
  /** @internal Receives the refusals. A registration replaces it before the first start. */
  scope: Scope
  #removeSessionListener = () => {}
  /**
   * Why the node stopped without `pause()` or `close()`: its client or session source was closed.
   */
  #endError: Error | undefined

  /**
   * Creates the node without sending anything.
   *
   * @param key must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, key: string, value: T, options: PersistentNodeOptions<T> = {}) {
    checkClient(client)
    checkName(key, 'The key of a persistent node')
    checkOptions(options, PERSISTENT_NODE_OPTIONS)
    const { mode = 'ephemeral', takeOver, codec = json<T>() } = options
    const { sessions, ownsSessions } = resolveSessionSource(client, options)
    if (mode !== 'ephemeral' && mode !== 'persistent')
      throw invalidArgument(`mode must be 'ephemeral' or 'persistent', not ${describeValue(mode)}.`)
    if (takeOver !== undefined) checkFunction(takeOver, 'takeOver')
    checkCodec(codec, ['encode'])
    this.client = client
    this.key = key
    this.scope = new Scope(client, key)
    this.#events = new TypedEvents(
      EVENTS,
      logListenerErrors(client, `the key ${key}`),
      this.scope.work,
    )
    this.#codec = codec
    this.#bytes = this.#encode(value)
    this.#value = copyData(value)
    this.#isPersistent = mode === 'persistent'
    this.#takeOver = takeOver ?? (() => this.#isPersistent)
    this.#ownsSessions = ownsSessions
    this.#sessions = sessions
    this.#failureReporter = this.#createFailureReporter()
  }

  /** The desired value. */
  get value(): T {
    return getSharedCopy(this.#value)
  }

  /** Whether this process holds the key. False as soon as the lease deadline has passed. */
  get present(): boolean {
    return this.fencingToken !== undefined
  }

  /** @internal The last leases on which this node may have put its key. */
  get ownLeases(): readonly bigint[] {
    return this.#keyState.ownLeases
  }

  /** @internal Revision at which the state of the key is known, such as that of its deletion. */
  get revision(): number {
    return this.#keyState.revision
  }

  /** @internal Why the key cannot be put. */
  get problem(): string | undefined {
    return this.#state === 'started' ? this.#failureReporter.problem : undefined
  }

  /**
   * Revision at which this process got the key, higher than that of any earlier holder. Undefined
   * if it does not hold the key.
   */
  get fencingToken(): number | undefined {
    return this.#reconciler?.token
  }

  /**
   * Returns transaction conditions that fail once this process no longer holds the key. For a
   * persistent key, they also fail after an update.
   *
   * @throws {NotHeldError} if this process does not hold the key.
   */
  guard(): Compare[] {
    const kv = this.#reconciler?.kv
    if (!this.present || kv === undefined) throw new NotHeldError(`The key ${this.key}`)
    const target = compare(this.key)
    if (this.#isPersistent) return [target.modRevision('=', kv.modRevision)]
    return [target.createRevision('=', kv.createRevision), target.lease('=', kv.lease)]
  }

  /** Adds a listener. */
  on<K extends keyof PersistentNodeEvents>(
    name: K,
    listener: Listener<PersistentNodeEvents[K]>,
  ): this {
    this.#events.on(name, listener)
    return this
  }

  /** Removes a listener. */
  off<K extends keyof PersistentNodeEvents>(
    name: K,
    listener: Listener<PersistentNodeEvents[K]>,
  ): this {
    this.#events.off(name, listener)
    return this
  }

  /**
   * Puts the key, and keeps it in the store until {@link close}. If the wait fails, the node keeps
   * trying in the background, and the error has `outcomeUnknown`.
   *
   * @throws the same errors as {@link ready}.
   */
  async start(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    this.begin()
    return this.#waitForWrite(options)
  }

  /** @internal Like {@link start}, without the wait. */
  begin(): void {
    if (this.#state === 'new') this.#startRun()
  }

  /**
   * Waits until the key has the value that is the latest now, or a later one.
   *
   * @throws {ConclaveError} `cancelled`; `deadline-exceeded`, with the last failure as its cause;
   *   `permission-denied` and other failures that a retry cannot fix;
   *   `failed-precondition`: the node is not started, or is paused; `closed`.
   */
  async ready(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    if (this.#state === 'closed') throw createClosedError()
    if (this.#state !== 'started')
      throw new ConclaveError(
        'failed-precondition',
        `The persistent node ${this.key} is not running. Call start() or resume() first.`,
      )
    if (this.#endError !== undefined) throw this.#endError
    if (this.#reconciler?.isSettled) return
    const waiter = new Waiters(this.client, `The key ${this.key}`)
    this.#waiters.set(waiter, this.#updateCount)
    try {
      await waiter.wait(
        options,
        () => this.#failureReporter.currentError ?? this.#sessions.failureReporter.currentError,
      )
    } finally {
      this.#waiters.delete(waiter)
    }
  }

  /**
   * Changes the value, and waits until the key has it. Resolves at once while the node is paused or
   * not started. If there are several updates in quick succession, only the last may be written.
   * The wait has the client's `timeoutMs` by default. After it, the value is still written later, so
   * the error has `outcomeUnknown`.
   *
   * @throws {ConclaveError} `invalid-argument`: the value cannot be encoded. Otherwise the same as
   *   {@link ready}.
   */
  async update(value: T, options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    if (this.#state === 'closed') throw createClosedError()
    this.#bytes = this.#encode(value)
    this.#value = copyData(value)
    this.#updateCount++
    this.#reconciler?.wake()
    if (this.#state === 'started') await this.#waitForWrite(withClientTimeout(this.client, options))
  }

  /**
   * Deletes the key. Call {@link resume} to put it back.
   *
   * @throws {ConclaveError} `closed`; `unavailable`: no member responded for 3 s. The key is
   *   deleted once the cluster responds, or expires with its lease.
   */
  async pause(): Promise<void> {
    if (this.#state === 'closed') throw createClosedError()
    this.#state = 'paused'
    if (await this.#stopRun(new ConclaveError('cancelled', `The key ${this.key} was paused.`)))
      return
    throw createUnconfirmedDeletionError(this.key)
  }

  /** Puts the key back after {@link pause}. Throws the same errors as {@link ready}. */
  async resume(options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    if (this.#state === 'paused') this.#startRun()
    return this.#waitForWrite(options)
  }

  /**
   * Deletes the key if this process holds it, and stops. Idempotent. Takes at most 6 s if the
   * cluster does not respond; the key then expires with its lease.
   *
   * @throws {ConclaveError} `unavailable`: a persistent key may still exist.
   */
  close(): Promise<void> {
    this.#closing ??= this.scope.work.finishAfter(0, () => this.#close())
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The write goes on after the wait has ended, which the error must say. */
  async #waitForWrite(options: WaitOptions): Promise<void> {
    try {
      await this.ready(options)
    } catch (error) {
      const goesOn = this.#state === 'started' && this.#endError === undefined
      throw goesOn ? withOutcomeUnknown(error) : error
    }
  }

  async #close(): Promise<void> {
    this.#state = 'closed'
    const stopping = this.#stopRun(createClosedError())
    // A persistent key has no lease: delete it before the session is closed.
    if (this.#isDeletedWithSession) stopping.catch(() => {})
    else await stopping.catch(() => {})
    if (this.#ownsSessions) await this.#sessions.close()
    if (!(await stopping) && this.#isPersistent) throw createUnconfirmedDeletionError(this.key)
  }

  /** Whether closing the node's own session deletes the key. */
  get #isDeletedWithSession(): boolean {
    return this.#state === 'closed' && this.#ownsSessions && !this.#isPersistent
  }

  #startRun(): void {
    this.#state = 'started'
    this.#failureReporter = this.#createFailureReporter()
    this.#removeSessionListener = this.#sessions.failureReporter.addListener(
      createEmittingListener(this.#events),
    )
    this.#endError = undefined
    const controller = new AbortController()
    this.#stopController = controller
    const reconciler = new KeyReconciler(
      this.#createReconcilerOptions(),
      this.#keyState,
      controller.signal,
    )
    const before = this.#running
    this.#running = (async () => {
      await before?.catch(() => {})
      this.#reconciler = reconciler
      await runInCleanContext(() => reconciler.run())
    })()
    this.#running.catch((error) => {
      // If pause() or close() stopped the run, that call throws the error.
      if (controller.signal.aborted) return
      this.#endError = error
      this.#rejectWaiters(error)
    })
  }

  /** Returns whether the key is deleted. If not, the deletion continues in the background. */
  async #stopRun(reason: ConclaveError): Promise<boolean> {
    this.#stopController.abort()
    this.#reconciler?.wake()
    this.#rejectWaiters(reason)
    this.#removeSessionListener()
    return waitWithCloseTimeout(this.client, this.#running ?? Promise.resolve())
  }

  #createReconcilerOptions() {
    return {
      key: this.key,
      sessions: this.#sessions,
      isPersistent: this.#isPersistent,
      takeOver: this.#takeOver,
      shouldRemove: () => !this.#isDeletedWithSession,
      value: () => this.#bytes,
      beforePut: () => {
        const count = this.#updateCount
        return () => this.#resolveWaiters(count)
      },
      onSettled: () => {
        this.#failureReporter.reportRecovery()
        this.#resolveWaiters(this.#updateCount)
      },
      onPresent: (fencingToken: number) => this.#events.emit('present', { fencingToken }),
      onAbsent: (reason: AbsenceReason) => this.#events.emit('absent', { reason }),
      onFailure: (error: Error) => this.#reportFailure(error),
    }
  }

  #createFailureReporter(): FailureReporter {
    return this.scope.createReporter(
      'registration',
      `Putting the key ${this.key}`,
      () => !this.problem,
      createEmittingListener(this.#events),
    )
  }

  #reportFailure(error: Error): void {
    this.#failureReporter.reportFailure(error)
    if (!isTransient(error) && !(error instanceof TakenError)) this.#rejectWaiters(error)
  }

  #resolveWaiters(writtenCount: number): void {
    for (const [waiter, count] of this.#waiters) if (count <= writtenCount) waiter.resolve()
  }

  #rejectWaiters(error: unknown): void {
    for (const waiter of this.#waiters.keys()) waiter.reject(error)
  }

  #encode(value: T): Uint8Array {
    const encoded = encodeValue(this.#codec, value)
    return typeof encoded === 'string' ? new TextEncoder().encode(encoded) : encoded
  }
}

function createUnconfirmedDeletionError(key: string): ConclaveError {
  const text = `Could not confirm that the key ${key} was deleted.`
  return new ConclaveError('unavailable', text, { outcomeUnknown: true })
}

function createClosedError(): ConclaveError {
  return new ConclaveError('closed', 'The persistent node is closed. Create a new one.')
}
