/**
 * Authentication: logs users in, and finds the user that a call's token belongs to.
 *
 *     login   verify the password -> propose the login -> applied: all members accept the token
 *     call    token -> caller, whose permissions the authorizer checks
 */

import { type Random, randomLetters } from '../../client/host/random.js'
import type { Metadata } from '../../client/host/transport.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors, findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import type { Command } from '../../client/wire/generated/command.js'
import type { AuthenticateRequest, AuthenticateResponse } from '../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { type Passwords, PasswordTooLong } from '../host/passwords.js'
import type { AppliedLogin } from '../state/apply-auth.js'
import { authErrors } from '../state/auth-errors.js'
import type { AuthStore } from '../state/auth-store.js'
import { ANONYMOUS, type Caller } from '../state/authorize.js'
import { PasswordVerifier } from './password-verifier.js'
import type { SimpleTokens } from './simple-tokens.js'

/** What identifies a caller. The context of a call has these fields. */
export interface Credentials {
  /** May contain a token. */
  readonly metadata: Metadata
  /** Common name of the client's verified certificate. */
  readonly commonName?: string | undefined
}

/** Options for {@link Authentication}. */
export interface AuthenticationOptions {
  readonly random: Random
  readonly passwords: Passwords
  readonly tokens: SimpleTokens
  readonly auth: () => AuthStore
  readonly appliedIndex: () => number
  readonly readBarrier: () => Promise<void>
  /** Proposes a command. Rejects with etcd's errors. */
  readonly propose: (command: Init<Command>) => Promise<unknown>
  /** Cost of the hashes of new passwords. */
  readonly bcryptCost: number
  /** Called when users, roles or permissions have changed. */
  readonly onChanged: () => void
  /** Called when authentication has been enabled. */
  readonly onEnabled: () => void
}

/** Length of the random part of a token, as in etcd. */
const TOKEN_LETTERS = 16

/** How often a password is verified again because users have changed in the meantime. */
const LOGIN_ATTEMPTS_MAX = 5

/** The logins and tokens of one member. */
export class Authentication {
  readonly #options: AuthenticationOptions
  readonly #verifier: PasswordVerifier
  /** The state at the last call of {@link onApplied}. */
  #wasEnabled: boolean
  #revision: number

  constructor(options: AuthenticationOptions) {
    this.#options = options
    const { isEnabled, revision } = options.auth()
    this.#wasEnabled = isEnabled
    this.#revision = revision
    this.#verifier = new PasswordVerifier(options.passwords, options.random)
  }

  /** Whether calls need a token. */
  get isEnabled(): boolean {
    return this.#options.auth().isEnabled
  }

  /**
   * Returns the caller that the token belongs to. Without a token, returns the user that the
   * certificate names, or `ANONYMOUS`. Waits only if the token is newer than the state of this member.
   *
   * @throws invalidAuthToken
   */
  identify({ metadata, commonName }: Credentials): Caller | Promise<Caller> {
    if (!this.isEnabled) return ANONYMOUS
    const text = metadata['token'] ?? metadata['authorization']
    if (text === undefined) {
      // A JSON gateway sets this header, and its certificate is not that of its caller.
      if (!commonName || 'grpcgateway-accept' in metadata) return ANONYMOUS
      return { username: commonName, revision: this.#options.auth().revision }
    }
    const token = text.replace(/^Bearer /, '')
    const caller = this.#findCaller(token)
    if (caller !== undefined) return caller
    if (this.#isFromFuture(token)) return this.#identifyLater(token)
    throw etcdErrors.invalidAuthToken.error()
  }

  /**
   * Verifies a password and returns a token.
   *
   * @param signal aborted when the caller has gone.
   * @throws authNotEnabled, authFailed, noPasswordUser, requestTooManyRequests
   */
  async login(
    { name, password }: AuthenticateRequest,
    signal: AbortSignal,
  ): Promise<Init<AuthenticateResponse>> {
    const { auth, readBarrier, random, propose } = this.#options
    await readBarrier()
    for (let attempt = 1; ; attempt++) {
      if (!auth().isEnabled) throw etcdErrors.authNotEnabled.error()
      const user = auth().findUser(name)
      if (user?.hasNoPassword) throw authErrors.noPasswordUser.error()
      const { revision } = auth()
      if (!(await this.#verifier.verify(user, password, signal)))
        throw etcdErrors.authFailed.error()
      const login = { name, tokenPrefix: randomLetters(random, TOKEN_LETTERS), revision }
      try {
        return (await propose({ auth: { login } })) as Init<AuthenticateResponse>
      } catch (error) {
        const mayRetry = attempt < LOGIN_ATTEMPTS_MAX && isOldRevision(error)
        if (!mayRetry) throw error
      }
    }
  }

  /** Returns the hash of a new password, as requests contain it. @throws {RpcError} if too long. */
  async hashPassword(password: string): Promise<string> {
    const { passwords, bcryptCost } = this.#options
    try {
      return Buffer.from(await passwords.hash(password, bcryptCost)).toString('base64')
    } catch (error) {
      if (!(error instanceof PasswordTooLong)) throw error
      throw new RpcError(Status.UNKNOWN, 'bcrypt: password length exceeds 72 bytes')
    }
  }

  /** Accepts the token of an applied login. */
  onLogin(login: AppliedLogin): void {
    this.#options.tokens.add(login)
  }

  /** Reports changes. Called after log entries or a snapshot have been applied. */
  onApplied(): void {
    const { auth, tokens, onEnabled, onChanged } = this.#options
    const { isEnabled, revision } = auth()
    if (isEnabled === this.#wasEnabled && revision === this.#revision) return
    const isNew = isEnabled && !this.#wasEnabled
    this.#wasEnabled = isEnabled
    this.#revision = revision
    if (!isEnabled) tokens.clear()
    if (isNew) onEnabled()
    onChanged()
  }

  #findCaller(token: string): Caller | undefined {
    const { tokens, auth } = this.#options
    const login = tokens.find(token)
    if (login === undefined) return undefined
    const { username } = login
    const user = auth().findUser(username)
    const isValid = user !== undefined && login.revision >= user.revision
    return isValid ? { username, revision: auth().revision } : undefined
  }

  /** Whether the log entry of a token's login has not been applied yet. */
  #isFromFuture(token: string): boolean {
    const [, index] = /^[A-Za-z]+\.(\d+)$/.exec(token) ?? []
    return index !== undefined && Number(index) > this.#options.appliedIndex()
  }

  async #identifyLater(token: string): Promise<Caller> {
    await this.#options.readBarrier()
    const caller = this.#findCaller(token)
    if (caller === undefined) throw etcdErrors.invalidAuthToken.error()
    return caller
  }
}

function isOldRevision(error: unknown): boolean {
  return error instanceof RpcError && findEtcdErrorName(error.details) === 'authOldRevision'
}
