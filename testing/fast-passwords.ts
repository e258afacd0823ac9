/** Hashes passwords for tests, without the delay and the native code of bcrypt. */

import { createHash } from 'node:crypto'
import {
  PASSWORD_BYTES_MAX,
  type Passwords,
  PasswordTooLong,
} from '../server/host/auth/passwords.js'

function hash(password: string): string {
  return `sha256:${createHash('sha256').update(password).digest('hex')}`
}

/** Passwords for clusters that keep no real data. The hashes are not safe. */
export const fastPasswords: Passwords = {
  async hash(password) {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) throw new PasswordTooLong()
    return hash(password)
  },
  verify: async (password, hashed) => hash(password) === hashed,
}
