/**
 * Databases whose commits can fail, as on a full or failing disk.
 *
 * After a batch has failed, the database accepts no more batches, so the member must shut down.
 */

import type { Database, Databases } from '../../server/host/database/database.js'
import { DiskError } from '../../server/host/disk/disk-error.js'

/** Returns the error code with which the next commit fails, or undefined if it succeeds. */
export type CommitFaults = () => 'EIO' | 'ENOSPC' | undefined

/** Wraps databases. `faults` is called once for each batch. */
export function withCommitFaults(inner: Databases, faults: CommitFaults): Databases {
  return {
    open: async (path, tables) =>
      createFaultyDatabase(await inner.open(path, tables), path, faults),
    replace: (from, to) => inner.replace(from, to),
    remove: (path) => inner.remove(path),
  }
}

function createFaultyDatabase(inner: Database, path: string, faults: CommitFaults): Database {
  let failure: DiskError | undefined
  return {
    get: (table, key) => inner.get(table, key),
    entries: (table, range) => inner.entries(table, range),
    snapshot: () => inner.snapshot(),
    sizes: () => inner.sizes(),
    close: () => inner.close(),
    async write(batch) {
      const code = failure === undefined ? faults() : undefined
      if (code !== undefined) failure = new DiskError(code, path)
      // If this batch fails, write an empty one, so that earlier batches complete first.
      await inner.write(failure === undefined ? batch : [])
      if (failure !== undefined) throw failure
    },
  }
}
