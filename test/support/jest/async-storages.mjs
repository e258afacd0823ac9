/**
 * Tracks the enabled instances of `AsyncLocalStorage`. Up to Node 22, each slows down every promise
 * of the worker. Jest leaves one for each file, and so does a callback that a test never ends.
 */

import { AsyncLocalStorage } from 'node:async_hooks'

const enabled = new Set()
const { run, disable } = AsyncLocalStorage.prototype

Object.assign(AsyncLocalStorage.prototype, {
  run(...args) {
    enabled.add(this)
    return run.apply(this, args)
  },
  disable() {
    enabled.delete(this)
    disable.call(this)
  },
})

/** Returns the storages that are enabled now. */
export function listStorages() {
  return [...enabled]
}

/** Disables all storages except those in `kept`. A call to `run()` enables a storage again. */
export function disableStorages(kept = []) {
  for (const storage of enabled) if (!kept.includes(storage)) storage.disable()
}
