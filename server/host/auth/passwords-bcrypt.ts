/** Hashes passwords with the package `bcrypt`, in the thread pool of Node.js. */

import { PASSWORD_BYTES_MAX, type Passwords, PasswordTooLong } from './passwords.js'

/**
 * Maximum number of passwords that are hashed at the same time. The disk uses the same four
 * threads, so most of them must stay free.
 */
const CONCURRENT_MAX = 2

/** The functions of `bcrypt` that are used here. */
interface Bcrypt {
  genSalt(cost: number, version: 'a'): Promise<string>
  hash(password: string, salt: string): Promise<string>
  compare(password: string, hash: string): Promise<boolean>
}

let bcrypt: Promise<Bcrypt> | undefined
let runningCount = 0
const waiting: (() => void)[] = []

/** The {@link Passwords} of a production member. All members in a process share the limit. */
export const bcryptPasswords: Passwords = {
  hash(password, cost) {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX)
      return Promise.reject(new PasswordTooLong())
    return run(async (library) => library.hash(password, await library.genSalt(cost, 'a')))
  },
  verify: (password, hash, signal) =>
    run(async (library) => !signal?.aborted && library.compare(password, toKnownVersion(hash))),
}

/** Go treats all versions alike, such as PHP's `$2y$`. The package knows only `$2a$` and `$2b$`. */
function toKnownVersion(hash: string): string {
  return hash.replace(/^\$2[c-z]?\$/, () => '$2b$')
}

async function run<T>(work: (library: Bcrypt) => Promise<T>): Promise<T> {
  if (runningCount >= CONCURRENT_MAX) await new Promise<void>((resolve) => waiting.push(resolve))
  else runningCount++
  try {
    bcrypt ??= loadBcrypt()
    return await work(await bcrypt)
  } finally {
    const next = waiting.shift()
    if (next === undefined) runningCount--
    else next()
  }
}

/**
 * Loads the package. Bundlers cannot include its native code. They do not follow an import with a
 * computed name, so a bundled program loads the installed package as well.
 */
async function loadBcrypt(): Promise<Bcrypt> {
  const name = ['bcrypt'].join()
  try {
    return ((await import(name)) as { default: Bcrypt }).default
  } catch (error) {
    bcrypt = undefined
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error
    throw new Error(
      'Could not load the package bcrypt, which hashes passwords. Install it where the program runs.',
      { cause: error },
    )
  }
}
