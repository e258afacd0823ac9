/**
 * Replaces a file that several processes write, atomically and never with older contents.
 *
 * A writer creates its temporary file, deletes those of all others, and only then computes the
 * contents. So if its rename succeeds, no other writer that started later has renamed before it.
 */

import { randomBytes } from 'node:crypto'
import { open, readdir, rename, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'

/**
 * Replaces a file, and removes the temporary files of writers that crashed.
 *
 * @param compute returns the contents in parts, or undefined to leave the file as it is.
 * @returns false if another writer interfered; call it again then.
 * @throws the errors of the file system and of `compute`.
 */
export async function replaceFile(
  path: string,
  compute: () => Promise<Iterable<string> | undefined>,
): Promise<boolean> {
  const folder = dirname(path)
  const prefix = `.${basename(path)}.conclave-`
  const ownName = prefix + randomBytes(8).toString('hex')
  const temporary = join(folder, ownName)
  const file = await open(temporary, 'wx')
  try {
    for (const name of await readdir(folder))
      if (name.startsWith(prefix) && name !== ownName) await rm(join(folder, name), { force: true })
    const parts = await compute()
    if (parts === undefined) return true
    for (const part of parts) await file.writeFile(part)
    await file.sync()
    await file.close()
    return await rename(temporary, path).then(
      () => true,
      (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? false : Promise.reject(error)),
    )
  } finally {
    await file.close()
    await rm(temporary, { force: true })
  }
}
