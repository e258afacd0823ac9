/** Verifies the passwords of users, and remembers the results. */

import { createHash } from 'node:crypto'
import type { Random } from '../../../client/host/random.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { UserRecord } from '../../../client/wire/generated/command.js'
import { PASSWORDS_WAITING_MAX } from '../../config/limits.js'
import type { Passwords } from '../../host/auth/passwords.js'

/** Maximum number of users whose last password is remembered, and of remembered wrong logins. */
const REMEMBERED_MAX = 10_000

/**
 * bcrypt hash of a random password, with cost 10. It is verified if a user does not exist, so that
 * the response time does not reveal which users exist.
 */
const UNKNOWN_USER_HASH = '$2a$10$fcvEpaS2zuVeKxBJrZy2aOGb8I/DOHMvdcLCi.KQpthWGcA4SPqx.'

/** A login, and the state that it is verified against. */
export interface LoginAttempt {
  readonly name: string
  readonly password: string
  /** Undefined if the user does not exist. */
  readonly user: UserRecord | undefined
  /** Revision of all users and roles. */
  readonly revision: number
}

/** One run of bcrypt, which equal logins share. */
interface Verification {
  readonly isRight: Promise<boolean>
  /** Aborted when no login needs the result any more. */
  readonly controller: AbortController
  loginCount: number
}

/**
 * Verifies passwords. bcrypt is slow on purpose, so if clients repeat a login, only the first one
 * uses it. For the others, a digest with a random key is enough, which exists only in the memory of
 * this process. Each new guess still needs bcrypt.
 */
export class PasswordVerifier {
  readonly #passwords: Passwords
  readonly #key: Uint8Array
  /** Digest of the last right password, by the bcrypt hash that it belongs to. */
  readonly #digests = new Map<string, string>()
  /** Digests of wrong logins, the least recently repeated first. */
  readonly #wrongLogins = new Set<string>()
  /** By the digest of the login. */
  readonly #verifications = new Map<string, Verification>()
  #waitingCount = 0

  constructor(passwords: Passwords, random: Random) {
    this.#passwords = passwords
    this.#key = random.bytes(32)
  }

  /**
   * Whether this is the password of a user. False if the user does not exist.
   *
   * @param signal aborted when the result is no longer needed.
   * @throws requestTooManyRequests
   */
  async verify(attempt: LoginAttempt, signal: AbortSignal): Promise<boolean> {
    const { name, password, user, revision } = attempt
    const hash = Buffer.from(user?.passwordHash ?? UNKNOWN_USER_HASH).toString('latin1')
    const digest = this.#toDigest(password)
    if (this.#digests.get(hash) === digest) return true
    // Without the name, unknown users would share their results. Without the revision, a slow
    // refusal would show that this very user has been added or changed.
    const login = this.#toDigest(JSON.stringify([revision, name, hash, digest]))
    if (!this.#wrongLogins.delete(login)) {
      const isRight = await this.#runBcrypt(login, password, hash, signal)
      if (isRight && user !== undefined) {
        dropOldest(this.#digests.set(hash, digest))
        return true
      }
      // The password may not have been checked.
      if (signal.aborted) return false
    }
    dropOldest(this.#wrongLogins.add(login))
    return false
  }

  async #runBcrypt(
    login: string,
    password: string,
    hash: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (signal.aborted) return false
    if (this.#waitingCount >= PASSWORDS_WAITING_MAX) throw etcdErrors.requestTooManyRequests.error()
    const verification = this.#verifications.getOrInsertComputed(login, () =>
      this.#start(password, hash),
    )
    const leave = () => {
      signal.removeEventListener('abort', leave)
      if (--verification.loginCount > 0) return
      this.#verifications.delete(login)
      verification.controller.abort()
    }
    signal.addEventListener('abort', leave)
    verification.loginCount++
    this.#waitingCount++
    try {
      return await verification.isRight
    } finally {
      this.#waitingCount--
      if (!signal.aborted) leave()
    }
  }

  #start(password: string, hash: string): Verification {
    const controller = new AbortController()
    const isRight = this.#passwords.verify(password, hash, controller.signal)
    return { isRight, controller, loginCount: 0 }
  }

  #toDigest(text: string): string {
    return createHash('sha256').update(this.#key).update(text).digest('base64')
  }
}

function dropOldest(remembered: Map<string, string> | Set<string>): void {
  if (remembered.size > REMEMBERED_MAX) remembered.delete(remembered.keys().next().value!)
}
