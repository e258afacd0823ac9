/**
 * Keeps a value that is loaded from files until they change. Each use checks the files, which takes
 * microseconds and, unlike a file watcher, also notices replaced symbolic links.
 */

import { statSync } from 'node:fs'

interface CachedFile {
  readonly path: string
}

/** Loading can fail although the files are intact, for example without free file descriptors. */
const RETRY_MS = 1_000

/** Returns a function that returns or throws the result of `load` for the current files. */
export function cacheUntilChanged<T>(files: readonly CachedFile[], load: () => T): () => T {
  let loadedVersion: string | undefined
  let value: T
  let failure: { readonly error: unknown; readonly retryAtMs: number } | undefined
  return () => {
    const version = files.map(readVersion).join()
    if (version !== loadedVersion || (failure && performance.now() >= failure.retryAtMs)) {
      loadedVersion = version
      try {
        value = load()
        failure = undefined
      } catch (error) {
        failure = { error, retryAtMs: performance.now() + RETRY_MS }
      }
    }
    if (failure !== undefined) throw failure.error
    return value
  }
}

function readVersion({ path }: CachedFile): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path)
    return `${ino} ${size} ${mtimeMs} ${ctimeMs}`
  } catch {
    return 'unreadable'
  }
}
