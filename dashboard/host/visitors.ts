/** Decides which client acts for a visitor, and keeps the sessions of those who have logged in. */

import { randomBytes } from 'node:crypto'
import { type Client, ConclaveError, type Credentials } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { readAuthEnabled } from '../../doctor/auth-state.js'
import { hasCode } from '../../recipes/core/errors.js'
import { listMembers } from '../api/cluster-survey.js'
import { REQUEST_TIMEOUT_MS, type Visitor } from '../api/context.js'
import { Refusal } from './responses.js'

/** With more sessions, the one that has been unused longest ends. */
const SESSIONS_MAX = 100
const IDLE_MS_MAX = 8 * 3_600_000
/** How long the answer to whether authentication is enabled is reused. */
const AUTH_STATE_MS = 1_000

/** Only a quorum gives that answer. After this time, the last one may stand in for it. */
const QUORUM_WAIT_MS = 500

const REQUEST = { timeoutMs: REQUEST_TIMEOUT_MS }

/** The visitors of one dashboard. */
export class Visitors {
  /** By token, least recently used first. */
  readonly #sessions = new Map<string, { readonly client: Client; readonly usedMs: number }>()
  #authState: { readonly isEnabled: Promise<boolean>; readonly untilMs: number } | undefined
  #wasAuthEnabled: boolean | undefined
  #isClosed = false

  constructor(
    readonly client: Client,
    readonly login: ((credentials: Credentials) => Client) | undefined,
    readonly allowsAnonymous: boolean,
    isAnonymous: boolean,
  ) {
    // The cluster itself refuses an anonymous client if it has to.
    if (isAnonymous) this.#wasAuthEnabled = false
  }

  /**
   * Finds the visitor. With `isFresh`, reuses no answer to whether authentication is enabled.
   * Without `needsQuorum`, uses the last answer if the cluster gives none.
   *
   * @throws {ConclaveError} `unauthenticated`: the visitor must log in.
   */
  async identify(token: string, { isFresh = false, needsQuorum = true } = {}): Promise<Visitor> {
    if (!(await this.#needsLogin(isFresh, needsQuorum)))
      return { client: this.client, isLoggedIn: false }
    const nowMs = this.client.clock.now()
    for (const [one, { usedMs }] of this.#sessions)
      if (nowMs - usedMs > IDLE_MS_MAX) this.logOut(one)
    const { client } = this.#sessions.get(token) ?? {}
    if (client === undefined)
      throw new ConclaveError('unauthenticated', 'Log in as a user of the cluster.')
    this.#sessions.delete(token)
    this.#sessions.set(token, { client, usedMs: nowMs })
    return { client, isLoggedIn: true }
  }

  /** Returns the token of a new session. @throws {ConclaveError} `unauthenticated`. */
  async logIn(credentials: Credentials): Promise<string> {
    if (!(await this.#needsLogin(true, true)))
      throw new Refusal(409, 'No login is needed. Reload the page.')
    const wrong = new ConclaveError('unauthenticated', 'The user name or the password is wrong.')
    // Clients may take an empty one for a request not to log in.
    if (credentials.username === '' || credentials.password === '') throw wrong
    const client = this.login!(credentials)
    // Such a client would accept every password.
    if (client.username !== credentials.username)
      throw new Error('The option login must pass its argument to connect() as the option auth.')
    try {
      // The client logs in before its first call.
      await listMembers(client, REQUEST)
      this.checkOpen()
    } catch (error) {
      client.close()
      throw hasCode(error, 'unauthenticated') ? wrong : error
    }
    if (this.#sessions.size === SESSIONS_MAX) this.logOut(this.#sessions.keys().next().value!)
    const token = randomBytes(32).toString('base64url')
    this.#sessions.set(token, { client, usedMs: this.client.clock.now() })
    return token
  }

  logOut(token: string): void {
    this.#sessions.get(token)?.client.close()
    this.#sessions.delete(token)
  }

  /** Ends a session that the cluster no longer accepts. Returns the error for the visitor. */
  reject(token: string, error: unknown): unknown {
    this.logOut(token)
    if (this.login !== undefined) return error
    return new Refusal(
      403,
      "The cluster does not accept the dashboard's client. Give it a user, or set the option login.",
    )
  }

  close(): void {
    this.#isClosed = true
    for (const token of this.#sessions.keys()) this.logOut(token)
  }

  /** @throws {Refusal} after {@link close}. */
  checkOpen(): void {
    if (this.#isClosed) throw new Refusal(503, 'The dashboard is closed.')
  }

  async #needsLogin(isFresh: boolean, needsQuorum: boolean): Promise<boolean> {
    if (this.login === undefined) return !this.allowsAnonymous
    const nowMs = this.client.clock.now()
    if (isFresh || this.#authState === undefined || this.#authState.untilMs < nowMs)
      this.#authState = { isEnabled: this.#askCluster(), untilMs: nowMs + AUTH_STATE_MS }
    const { isEnabled } = this.#authState
    if (await (needsQuorum ? isEnabled : this.#orLastAnswer(isEnabled))) return true
    if (this.allowsAnonymous) return false
    throw new Refusal(
      403,
      'The dashboard requires a login, but the cluster has no authentication. Enable it, or set the option allowAnonymous or --allow-anonymous.',
    )
  }

  async #askCluster(): Promise<boolean> {
    this.#wasAuthEnabled = await isAuthEnabled(this.client)
    return this.#wasAuthEnabled
  }

  async #orLastAnswer(answer: Promise<boolean>): Promise<boolean> {
    if (this.#wasAuthEnabled === undefined) return answer
    const ended = new AbortController()
    const waited = sleep(this.client.clock, QUORUM_WAIT_MS, ended.signal)
    await Promise.race([answer, waited]).catch(() => {})
    ended.abort()
    return this.#wasAuthEnabled
  }
}

/** Asks the cluster whether it has authentication enabled. */
export function isAuthEnabled(client: Client): Promise<boolean> {
  return readAuthEnabled(client, REQUEST)
}
