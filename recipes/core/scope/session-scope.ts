/** The scope of a recipe whose calls need a session, such as a lock. */

import { ConclaveError, type Keyspace } from '../../../client/index.js'
import { commitUntil } from '../commits/commit.js'
import { hasCode, LostError } from '../errors.js'
import type { ReleaseOptions } from '../session/release-options.js'
import type { Session } from '../session/session.js'
import { chooseSessions } from '../session/shared-sources.js'
import { SessionSource } from '../session/source.js'
import type { Limits } from '../waiting/limits.js'
import { runWait, type WaitContext, type WaitSubject } from '../waiting/wait-context.js'
import type { CoordinatorScope } from './coordinator-scope.js'
import { Scope } from './scope.js'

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

/** Runs the calls of a recipe on one session, or on the sessions from a source. */
export class SessionScope extends Scope {
  readonly sessions: Session | SessionSource
  #lastSession: Session | undefined

  constructor(sessions: Session | SessionSource, name: string, parent?: CoordinatorScope) {
    super(sessions.client, name, parent)
    this.sessions = sessions
  }

  /** Creates the scope of a standalone recipe; see {@link chooseSessions}. @throws {ConclaveError} */
  static on(base: SessionBase, name: string, options: ReleaseOptions): SessionScope {
    return new SessionScope(chooseSessions(base, name, options), name)
  }

  /**
   * The most recently used session.
   *
   * @throws {ConclaveError} `failed-precondition`: no session has been used yet.
   */
  get session(): Session {
    const { sessions } = this
    const session =
      sessions instanceof SessionSource ? (sessions.current ?? this.#lastSession) : sessions
    if (session !== undefined) return session
    throw new ConclaveError(
      'failed-precondition',
      'There is no session yet. It is created by the first call that needs one.',
    )
  }

  /** Runs an acquisition, unless the coordinator is closing and refuses it. */
  async admit<Held extends { admit(scope: Scope): void } | undefined>(
    acquire: () => Promise<Held>,
  ): Promise<Held> {
    try {
      this.checkAccepts('locks')
      const held = await acquire()
      held?.admit(this)
      return held
    } catch (error) {
      return this.rethrow(error)
    }
  }

  /**
   * Calls `run` with a live session, in a wait that ends if that is lost; see {@link runWait}. With a
   * source, a call whose session is lost starts over with the next one, within the same limits.
   *
   * If there is a session, `run` is called at once, so that calls keep their order.
   */
  async run<T>(
    subject: WaitSubject,
    limits: Limits,
    run: (session: Session, waiting: WaitContext) => Promise<T>,
  ): Promise<T> {
    const { client, sessions } = this
    if (!(sessions instanceof SessionSource))
      return await runWait(sessions, subject, limits, (waiting) => run(sessions, waiting))
    for (const call = { startedAtMs: undefined }; ;) {
      const session =
        (!client.closed && sessions.current) ||
        (await runWait(client, subject, limits, (waiting) => getSession(sessions, waiting), call))
      this.#lastSession = session
      try {
        return await runWait(session, subject, limits, (waiting) => run(session, waiting), call)
      } catch (error) {
        if (!(error instanceof LostError)) throw error
        await runWait(client, subject, limits, (waiting) => loseIfRevoked(session, waiting), call)
        if (session.alive) throw error
      }
    }
  }
}

async function getSession(source: SessionSource, waiting: WaitContext): Promise<Session> {
  waiting.throwIfEnded()
  waiting.setObstacle(() => source.failureReporter.currentError)
  try {
    return await source.get({ signal: waiting.signal })
  } catch (error) {
    waiting.throwIfEnded()
    throw error
  }
}

/** A waiter can find its key gone before a renewal has found that the lease is gone. */
async function loseIfRevoked(session: Session, waiting: WaitContext): Promise<void> {
  const { client, signal } = waiting
  const read = () => client.lease.timeToLive(session.id, { signal })
  const shouldStop = () => signal.aborted || !session.alive
  try {
    if (!shouldStop()) await commitUntil(client, shouldStop, read, signal)
  } catch (error) {
    if (hasCode(error, 'lease-not-found')) session.lose('expired', error)
  }
  waiting.throwIfEnded()
}
