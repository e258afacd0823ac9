/** Gives offline commands access to the database of a stopped member. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { NodeDisk } from '../../../server/host/disk/node.js'
import { DataDirectory, DataDirectoryError } from '../../../server/storage/data-directory.js'
import { CliError, ExitCode } from '../../core/cli-error.js'

const LOCK_RETRY_MS = 100

/** Returns the path of the database in a data directory. @throws {CliError} if there is none. */
export function findDatabase(dataDir: string): string {
  const path = join(dataDir, 'member', 'db')
  if (existsSync(path)) return path
  throw new CliError(
    ExitCode.ERROR,
    `${path} does not exist: --data-dir must be the data directory of a conclave member`,
  )
}

/**
 * Locks a data directory while `use` works on its database.
 *
 * @param timeoutMs longest wait for the lock. 0 waits forever, and undefined does not wait.
 * @throws {CliError | DataDirectoryError} if the directory has no database, or is in use.
 */
export async function withStoppedMember<T>(
  dataDir: string,
  timeoutMs: number | undefined,
  use: (databasePath: string) => Promise<T>,
): Promise<T> {
  const path = findDatabase(dataDir)
  const waitMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : (timeoutMs ?? 0)
  const directory = await lock(dataDir, nodeClock.now() + waitMs)
  return use(path).finally(() => directory.close())
}

async function lock(dataDir: string, deadlineMs: number): Promise<DataDirectory> {
  for (;;) {
    try {
      return await DataDirectory.open(new NodeDisk(), dataDir)
    } catch (error) {
      const isInUse =
        error instanceof DataDirectoryError &&
        (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ELOCKED'
      if (!isInUse || nodeClock.now() >= deadlineMs) throw error
      await sleep(nodeClock, LOCK_RETRY_MS)
    }
  }
}
