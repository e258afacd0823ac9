/**
 * Authentication: logs users in, and finds the user of a call.
 *
 *     login   verify the password -> issue a token
 *     call    token or certificate -> caller, whose permissions the authorizer checks
 */

import type { Random } from '../../../client/host/random.js'
import type { Metadata } from '../../../client/host/transport.js'
import { etcdErrors, findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { AuthenticateRequest } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import { type Passwords, PasswordTooLong } from '../../host/auth/passwords.js'
import type { AppliedLogin } from '../../state/applied.js'
import { authErrors } from '../../state/auth/auth-errors.js'
import type { AuthStore } from '../../state/auth/auth-store.js'
import { ANONYMOUS, type Caller } from '../../state/auth/authorize.js'
import { PasswordVerifier } from './password-verifier.js'
import type { TokenProvider } from './token-provider.js'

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
  readonly tokens: TokenProvider
  readonly auth: () => AuthStore
  readonly readBarrier: () => Promise<void>
  /** Cost of the hashes of new passwords. */
  readonly bcryptCost: number
}

/** How often a password is verified again because users have changed in the meantime. */
const LOGIN_ATTEMPTS_MAX = 5

/** The logins and tokens of one member. */
export class Authentication {
  readonly #options: AuthenticationOptions
  readonly #verifier: PasswordVerifier

  constructor(options: AuthenticationOptions) {
    this.#options = options
    this.#verifier = new PasswordVerifier(options.passwords, options.random)
  }

  /** Whether calls need a token. */
  get isEnabled(): boolean {
    return this.#options.auth().isEnabled
  }

  /**
   * Returns the caller that the token belongs to. Without a token, returns the user that the
   * certificate names, or `ANONYMOUS`.
   *
   * @throws the errors of {@link TokenProvider.identify}
   */
  identify({ metadata, commonName }: Credentials): Caller | Promise<Caller> {
    if (!this.isEnabled) return ANONYMOUS
    const text = metadata['token'] ?? metadata['authorization']
    if (text === undefined) {
      // A JSON gateway sets this header, and its certificate is not that of its caller.
      if (!commonName || 'grpcgateway-accept' in metadata) return ANONYMOUS
      return { username: commonName, revision: this.#options.auth().revision }
    }
    return this.#options.tokens.identify(text.replace(/^Bearer /, ''))
  }

  /**
   * Verifies a password and returns a token.
   *
   * @param signal aborted when the caller has gone.
   * @throws authNotEnabled, authFailed, noPasswordUser, verifyOnly, requestTooManyRequests
   */
  async login({ name, password }: AuthenticateRequest, signal: AbortSignal): Promise<string> {
    const { auth, readBarrier, tokens } = this.#options
    await readBarrier()
    for (let attempt = 1; ; attempt++) {
      if (!auth().isEnabled) throw etcdErrors.authNotEnabled.error()
      const user = auth().findUser(name)
      if (user?.hasNoPassword) throw authErrors.noPasswordUser.error()
      const { revision } = auth()
      if (!(await this.#verifier.verify({ name, password, user, revision }, signal)))
        throw etcdErrors.authFailed.error()
      try {
        return await tokens.issue(name, revision)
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
    this.#options.tokens.onLogin?.(login)
  }

  /** Completes the logins that wait for their log entries. */
  onSnapshotInstalled(): void {
    this.#options.tokens.onSnapshotInstalled?.()
  }
}

function isOldRevision(error: unknown): boolean {
  return error instanceof RpcError && findEtcdErrorName(error.details) === 'authOldRevision'
}
