/**
 * Exclusive kernel locks on files, which are released when the process ends: open file description
 * locks on Linux, `flock` on macOS, `LockFileEx` on Windows.
 */

import { createRequire } from 'node:module'

/** The native part of `fs-native-extensions`. */
interface Binding {
  /**
   * Locks a part of a file; length 0 means up to its end. Throws EAGAIN, or EBUSY on Windows, if
   * another descriptor has a lock.
   */
  tryLock(fd: number, offset: number, length: number, exclusive: boolean): void
}

let binding: Binding | undefined

/**
 * Offset and length of the lock. macOS locks only whole files. On Windows, other processes cannot
 * read locked bytes, so the lock is on a byte beyond the end of the file.
 */
const [OFFSET, LENGTH] = process.platform === 'win32' ? [2 ** 30, 1] : [0, 0]

/**
 * Tries to lock an open file. To release the lock, call the result and close the descriptor.
 *
 * @returns undefined if another descriptor has a lock, in this process or another.
 * @throws {Error} if the file system does not support locks, or there is no native module for this
 *   platform.
 */
export function tryLockFile(fd: number, path: string): (() => void) | undefined {
  // The native module calls a function of libuv that Deno lacks, which would end the process.
  if ('deno' in process.versions) return tryLockOnDeno(path)
  binding ??= loadBinding()
  try {
    binding.tryLock(fd, OFFSET, LENGTH, true)
    return () => {}
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EAGAIN' || code === 'EBUSY') return undefined
    throw error
  }
}

function tryLockOnDeno(path: string): (() => void) | undefined {
  const file = Reflect.get(globalThis, 'Deno').openSync(path, { write: true })
  if (file.tryLockSync(true)) return () => file.close()
  file.close()
  return undefined
}

/**
 * Loads the native module directly. The package's own loader finds none on Alpine Linux, even
 * though musl has every function that the one for glibc calls.
 */
function loadBinding(): Binding {
  const platform = `${process.platform}-${process.arch}`
  const path = `fs-native-extensions/prebuilds/${platform}/fs-native-extensions.node`
  // A CommonJS bundle has no import.meta.url.
  const from = typeof __filename === 'string' ? __filename : import.meta.url
  return createRequire(from)(path) as Binding
}
