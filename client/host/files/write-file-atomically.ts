/**
 * Writes files atomically: writes to a temporary file, syncs it and renames it. The directory is
 * also synced, so that the new name survives a power failure.
 */

import { randomUUID } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { removeFileIfExists, renameFile, syncDirectory, syncFile } from './file-system.js'

/** Only the owner can access the file, since a database may contain secrets. */
const MODE = 0o600

/** Chunks are joined up to this many bytes, because each write waits for another thread. */
const WRITE_BYTES = 2 ** 20

/** How the temporary file is created. */
export interface TemporaryFile {
  /** Its path, in the folder of the file. Default: a random one that ends in `.part`. */
  readonly unfinished?: string
  /** Default 0600. */
  readonly mode?: number
}

/**
 * Replaces the file at `path`. If this fails, the previous file is unchanged.
 *
 * @param chunks the contents, or a function that gets the temporary file and returns them.
 * @throws file system errors, and errors from `chunks`.
 */
export async function writeFileAtomically(
  path: string,
  chunks: AsyncIterable<Uint8Array> | ((file: FileHandle) => AsyncIterable<Uint8Array>),
  { unfinished = `${path}.${randomUUID()}.part`, mode = MODE }: TemporaryFile = {},
): Promise<void> {
  const file = await open(unfinished, 'wx', mode)
  try {
    try {
      const source = typeof chunks === 'function' ? chunks(file) : chunks
      for await (const chunk of joinChunks(source)) await writeAll(file, chunk)
      await syncFile(file)
    } finally {
      await file.close()
    }
    await renameFile(unfinished, path)
  } catch (error) {
    await removeFileIfExists(unfinished)
    throw error
  }
  await syncDirectory(dirname(path))
}

async function* joinChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const waiting: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    waiting.push(chunk)
    bytes += chunk.length
    if (bytes < WRITE_BYTES) continue
    yield Buffer.concat(waiting.splice(0))
    bytes = 0
  }
  yield Buffer.concat(waiting)
}

async function writeAll(file: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;)
    done += (await file.write(bytes, done, bytes.length - done)).bytesWritten
}
