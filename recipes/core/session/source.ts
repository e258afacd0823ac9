/** Provides a live session, and creates a new one if the last one was lost. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import {
  type AnyOptionTable,
  checkOptions,
  checkSignal,
  recognizeCopies,
} from '../../../client/internal.js'
import { checkClient } from '../checks/values.js'
import { commitUntil } from '../commits/commit.js'
import { FailureReporter } from '../failure-reporter.js'
import { onAbort, waitForAbort } from '../retry/abort.js'
import { BackOff } from '../retry/back-off.js'
import { waitAtMost } from '../waiting/time-limit.js'
import {
  checkSessionOptions,
  DEFAULT_TTL_SECONDS,
  generateOwner,
  SESSION_OPTIONS,
  type SessionOptions,
  type SourceTerms,
} from './options.js'
import { Session } from './session.js'

const GET_OPTIONS: AnyOptionTable = { signal: checkSignal }
const BACKOFF = { minMs: 100, maxMs: 5_000 }

/**
 * A sequence of sessions with the same options, for work that must survive the loss of a session.
 *
 * All callers share the current session, even if they ask for it while it is being created. If the
 * cluster is unavailable, the creation is retried with a growing delay until the source is closed.
 */
export class SessionSource implements AsyncDisposable {
  readonly client: Keyspace
  /** @internal Reports failures to create a session. */
  readonly failureReporter: FailureReporter
  readonly #options: SessionOptions
  readonly #terms: SourceTerms
  readonly #controller = new AbortController()
  #session: Session | undefined
  /** The sessions whose leases are renewed: the current one, and lost ones that drain. */
  readonly #renewed = new Set<Session>()
  #pendingSession: Promise<Session> | undefined
  #owner: string | undefined
  /** Delays a new session if the previous ones were lost soon after they were created. */
  readonly #backOff: BackOff

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(
    client: Keyspace,
    options: SessionOptions = {},
    /** @internal */ terms: SourceTerms = {},
  ) {
    checkClient(client)
    checkOptions(options, SESSION_OPTIONS)
    checkSessionOptions(options, options.ttlSeconds ?? DEFAULT_TTL_SECONDS)
    this.client = client
    this.#options = options
    this.#terms = terms
    this.#backOff = new BackOff(client, this.#controller.signal)
    this.failureReporter = new FailureReporter(client, 'Creating a session')
  }

  /** Owner of all its sessions; see {@link SessionOptions.owner}. */
  get owner(): string {
    this.#owner ??= this.#options.owner ?? generateOwner(this.client)
    return this.#owner
  }

  /** The live session. Undefined if there is none. */
  get current(): Session | undefined {
    return this.#session?.alive ? this.#session : undefined
  }

  /**
   * Returns the live session, or creates one.
   *
   * @throws {ConclaveError} `cancelled`: the signal aborted; `closed`, `permission-denied`, ….
   */
  async get(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<Session> {
    checkOptions(options, GET_OPTIONS)
    const { signal } = options
    for (;;) {
      this.#checkOpen()
      if (signal?.aborted) throw createCancelledError(signal)
      // Read once: the session's deadline may pass between two reads.
      const session = this.current
      if (session !== undefined) return session
      this.#pendingSession ??= this.#createSession().finally(() => {
        this.#pendingSession = undefined
      })
      const pending = this.#pendingSession
      await (signal ? waitAtMost(this.client, pending, 0, signal) : pending)
    }
  }

  /** Closes the session, and stops creating new ones. Idempotent. */
  async close(): Promise<void> {
    this.#controller.abort()
    await this.#pendingSession?.catch(() => {})
    await Promise.all([this.#session, ...this.#renewed].map((session) => session?.close()))
  }

  /** @internal Aborts all signals as {@link close} does, but revokes the lease only when it has drained. */
  abort(): void {
    this.#controller.abort()
    const session = this.current
    if (session === undefined) return
    session.lose('closed')
    // A later `close()` reports a failure.
    waitForAbort(session.renewalEnded)
      .then(() => session.close())
      .catch(() => {})
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** @internal Called with each new session. */
  onCreated?(session: Session): void

  async #createSession(): Promise<Session> {
    const { signal } = this.#controller
    const { owner } = this
    const options = { ...this.#options, owner, signal }
    const create = () => Session.create(this.client, options, this.#terms)
    await this.#backOff.wait(0)
    const session = await commitUntil(this.client, () => this.#isClosed(), create, signal, {
      backoff: BACKOFF,
      reporter: this.failureReporter,
    })
    if (session === undefined) throw createClosedError()
    this.#session = session
    this.#renewed.add(session)
    onAbort(session.renewalEnded, () => this.#renewed.delete(session))
    this.onCreated?.(session)
    return session
  }

  #isClosed(): boolean {
    return this.#controller.signal.aborted || this.client.closed
  }

  #checkOpen(): void {
    if (this.#isClosed()) throw createClosedError()
  }
}
recognizeCopies({ SessionSource })

function createClosedError(): ConclaveError {
  return new ConclaveError('closed', 'The session source is closed. Create a new one.')
}

function createCancelledError({ reason }: AbortSignal): ConclaveError {
  return new ConclaveError('cancelled', 'The wait for a session was aborted.', { cause: reason })
}
