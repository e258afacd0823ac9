/** Verifies the passwords of users, and remembers those that were right. */

import { createHash } from 'node:crypto'
import type { Random } from '../../../client/host/random.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { UserRecord } from '../../../client/wire/generated/command.js'
import { PASSWORDS_WAITING_MAX } from '../../config/limits.js'
import type { Passwords } from '../../host/auth/passwords.js'

/** Maximum number of users whose last password is remembered. */
const REMEMBERED_MAX = 10_000

/**
 * bcrypt hash of a random password, with cost 10. It is verified if a user does not exist, so that
 * the response time does not reveal which users exist.
 */
const UNKNOWN_USER_HASH = '$2a$10$fcvEpaS2zuVeKxBJrZy2aOGb8I/DOHMvdcLCi.KQpthWGcA4SPqx.'

/**
 * Verifies passwords. bcrypt is slow on purpose, so if many clients of one user log in, only the
 * first login uses it. For the others, a digest with a random key is enough, which exists only in
 * the memory of this process.
 */
export class PasswordVerifier {
  readonly #passwords: Passwords
  readonly #key: Uint8Array
  /** Digest of the last right password, by the bcrypt hash that it belongs to. */
  readonly #digests = new Map<string, string>()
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
  async verify(
    user: UserRecord | undefined,
    password: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const hash = Buffer.from(user?.passwordHash ?? UNKNOWN_USER_HASH).toString('latin1')
    const digest = createHash('sha256').update(this.#key).update(password).digest('base64')
    if (this.#digests.get(hash) === digest) return true
    if (this.#waitingCount >= PASSWORDS_WAITING_MAX) throw etcdErrors.requestTooManyRequests.error()
    this.#waitingCount++
    try {
      const isRight = await this.#passwords.verify(password, hash, signal)
      if (isRight && user !== undefined) this.#remember(hash, digest)
      return isRight && user !== undefined
    } finally {
      this.#waitingCount--
    }
  }

  #remember(hash: string, digest: string): void {
    this.#digests.set(hash, digest)
    if (this.#digests.size > REMEMBERED_MAX)
      this.#digests.delete(this.#digests.keys().next().value!)
  }
}
