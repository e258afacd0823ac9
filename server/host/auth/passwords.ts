/** Interface for hashing passwords. */

/** Hashes passwords with bcrypt. This takes tens of milliseconds, outside of the event loop. */
export interface Passwords {
  /**
   * Returns the bcrypt hash of a password.
   *
   * @param cost 4 to 31. Each increment doubles the time.
   * @throws {PasswordTooLong}
   */
  hash(password: string, cost: number): Promise<string>
  /**
   * Returns whether the hash belongs to the password. False for text that is not a hash.
   *
   * @param signal if it is aborted before the work starts, the result is false.
   */
  verify(password: string, hash: string, signal?: AbortSignal): Promise<boolean>
}

/** bcrypt uses only this many bytes of a password. Longer ones are rejected. */
export const PASSWORD_BYTES_MAX = 72

/** The password has more than {@link PASSWORD_BYTES_MAX} bytes. */
export class PasswordTooLong extends Error {
  override readonly name = 'PasswordTooLong'

  constructor() {
    super(`The password has more than ${PASSWORD_BYTES_MAX} bytes`)
  }
}
