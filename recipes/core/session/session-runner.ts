/** Runs the calls to a recipe on one session, or on the sessions from a source. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { describeValue, invalidArgument } from '../../../client/internal.js'
import { hasCode, LostError } from '../errors.js'
import { retryUntilSettled } from '../retry/retry-until-settled.js'
import {
  runWithWaitContext,
  WaitContext,
  type WaitOptions,
  withClientTimeout,
} from '../waiting/wait-context.js'
import { DEFAULT_GROUP, getLeaseGroup } from './lease-groups.js'
import { pickReleaseOptions, type ReleaseOptions, rejectReleaseOptions } from './release-options.js'
import type { Session } from './session.js'
import { getSharedSource } from './shared-sources.js'
import { SessionSource } from './source.js'

/**
 * The first constructor argument of locks, elections, semaphores and worker ids.
 *
 * - A `Session`: the object is unusable once the session is lost.
 * - A `SessionSource`: after a loss, the object uses the next session.
 * - A client or a namespace: the same, with a session source that all recipes created with this
 *   client share. Its sessions have a TTL of 10 s, and are closed with the client or after a minute
 *   without use. If the client has a user, only names in the same folder share a source.
 */
export type SessionBase = Session | SessionSource | Keyspace

/**
 * Runs the calls to a recipe.
 *
 * With a session source, a waiting call whose session is lost starts over with the next session,
 * until the call itself times out. Anything already held is lost.
 */
export class SessionRunner {
  readonly client: Keyspace
  readonly #fixedSession: Session | undefined
  readonly #source: SessionSource | undefined
  #lastSession: Session | undefined

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(base: SessionBase) {
    checkSessionBase(base)
    if (isSession(base)) this.#fixedSession = base
    else this.#source = base instanceof SessionSource ? base : getSharedSource(base)
    this.client = (this.#fixedSession ?? this.#source)!.client
  }

  /** Owner of the sessions; see `SessionOptions.owner`. */
  get owner(): string {
    return (this.#fixedSession ?? this.#source)!.owner
  }

  /**
   * The most recently used session.
   *
   * @throws {ConclaveError} `failed-precondition`: no session has been used yet.
   */
  get session(): Session {
    const session = this.#fixedSession ?? this.#source?.current ?? this.#lastSession
    if (session !== undefined) return session
    throw new ConclaveError(
      'failed-precondition',
      'There is no session yet. It is created by the first call that needs one.',
    )
  }

  /** Returns the session for a call that needs one at once. Undefined if none is alive. */
  findLiveSession(): Session | undefined {
    const session = this.#fixedSession ?? this.#source?.current
    if (!session?.alive) return undefined
    this.#lastSession = session
    return session
  }

  /**
   * Calls `run` with a live session and the context of the wait; see {@link runWithWaitContext}.
   *
   * @param label subject of error messages, such as "The lock 'a'".
   */
  async run<T>(
    options: WaitOptions,
    label: string,
    run: (session: Session, waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    const fixed = this.#fixedSession
    if (fixed !== undefined)
      return runWithWaitContext(fixed, options, label, (waiting) => run(fixed, waiting))
    const waiting = new WaitContext(this.client, options, label)
    try {
      for (;;) {
        const session = await this.#getSession(waiting)
        try {
          return await runWithWaitContext(
            session,
            {},
            label,
            (inner) => run(session, inner),
            waiting,
          )
        } catch (error) {
          if (error instanceof LostError && session.alive) await loseIfRevoked(session, waiting)
          waiting.throwIfEnded()
          if (!(error instanceof LostError) || session.alive || this.client.closed) throw error
        }
      }
    } catch (error) {
      throw await waiting.explain(error)
    } finally {
      waiting.close()
    }
  }

  /** Like {@link run}, for a call that waits only for the cluster: the client's time limit applies. */
  runWithClientTimeout<T>(
    options: WaitOptions,
    label: string,
    run: (session: Session, waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    return this.run(withClientTimeout(this.client, options), label, run)
  }

  /** Returns a live session. @throws the reason why the wait ended. */
  async #getSession(waiting: WaitContext): Promise<Session> {
    waiting.throwIfEnded()
    const source = this.#source!
    try {
      let session = source.current
      if (session === undefined) {
        waiting.setObstacle(() => source.failureReporter.currentError)
        session = await source.get({ signal: waiting.signal })
        waiting.setObstacle(undefined)
      }
      this.#lastSession = session
      return session
    } catch (error) {
      waiting.throwIfEnded()
      throw error
    }
  }
}

/** A waiter can find its key gone before a renewal has found that the lease is gone. */
async function loseIfRevoked(session: Session, { signal }: WaitContext): Promise<void> {
  const { client } = session
  const read = () => client.lease.timeToLive(session.id, { signal })
  try {
    await retryUntilSettled(client, () => signal.aborted || !session.alive, read, signal)
  } catch (error) {
    if (hasCode(error, 'lease-not-found')) session.lose('expired', error)
  }
}

function isSession(base: SessionBase): base is Session {
  return typeof (base as Partial<Session> | undefined)?.keyUnder === 'function'
}

/** Checks the first argument of a recipe. @throws {ConclaveError} `invalid-argument`. */
export function checkSessionBase(base: SessionBase): void {
  if (isSession(base) || base instanceof SessionSource || typeof base?.txn === 'function') return
  throw invalidArgument(
    `The first argument must be a client, a SessionSource or a Session, not ${describeValue(base)}. ` +
      'Get one from connect(), new SessionSource(client) or await Session.create(client).',
  )
}

/**
 * Returns the sessions for a recipe: its first argument, or for a client, the source that is shared
 * for these names and release options.
 *
 * @param names the recipe's name or names, which it has yet to check.
 * @param closesWhenIdle false for a recipe that holds keys without a local lock.
 * @throws {ConclaveError} `invalid-argument`, also if `base` is a session or a session source.
 */
export function chooseSessions(
  base: SessionBase,
  names: string | readonly string[],
  options: ReleaseOptions,
  closesWhenIdle = true,
): SessionBase {
  checkSessionBase(base)
  if ('ttlSeconds' in Object(options))
    throw invalidArgument(
      "Unknown option 'ttlSeconds': the TTL belongs to the session. Pass new SessionSource(client, { ttlSeconds }) as the first argument.",
    )
  if ('blockedMsMax' in Object(options))
    throw invalidArgument(
      "Unknown option 'blockedMsMax': it belongs to the session. Pass new SessionSource(client, { blockedMsMax }) as the first argument.",
    )
  // The recipe reports options that are not an object.
  const release = pickReleaseOptions(options ?? {})
  if (base instanceof SessionSource || isSession(base)) {
    if (Object.keys(release).length > 0) rejectReleaseOptions(release)
    return base
  }
  return getSharedSource(base, release, closesWhenIdle, getCommonGroup(base, names))
}

/** Names in several groups use the lease of none of them. */
function getCommonGroup(client: Keyspace, names: unknown): string {
  const toGroup = (name: unknown) =>
    typeof name === 'string' ? getLeaseGroup(client, name) : DEFAULT_GROUP
  if (!Array.isArray(names)) return toGroup(names)
  const first = toGroup(names[0])
  return names.every((name) => toGroup(name) === first) ? first : DEFAULT_GROUP
}
