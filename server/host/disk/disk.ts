/**
 * Interface of the file system.
 *
 * The content of a file is durable after `File.sync`, and its name after `Disk.syncDirectory`. A
 * crash may keep, lose or corrupt each later change independently. After a failed sync, data may be
 * lost even if the next sync succeeds.
 */

/** Releases a lock. */
export type Release = () => Promise<void>

/** An open file. Offsets and sizes in bytes. */
export interface File {
  /** Current size, including pending writes. */
  readonly size: number
  /** Reads up to `length` bytes. May return fewer, even if the file is longer. */
  readAt(offset: number, length: number): Promise<Uint8Array>
  /** Writes all chunks in sequence. They are not durable until the next {@link sync}. */
  writeAt(offset: number, chunks: readonly Uint8Array[]): Promise<void>
  /**
   * Writes all chunks in sequence and makes them durable, but not earlier writes. Faster than
   * `writeAt` and `sync`.
   *
   * @param mayBlock whether a small write may block the event loop. Default false.
   */
  writeDurably(offset: number, chunks: readonly Uint8Array[], mayBlock?: boolean): Promise<void>
  /** Makes all previous writes durable. */
  sync(): Promise<void>
  truncate(size: number): Promise<void>
  close(): Promise<void>
}

/**
 * Whether to open an existing file for reading, open it for reading and writing, or create a file.
 */
export type OpenMode = 'read' | 'write' | 'create'

/** A file system. Errors have a system error `code` such as ENOENT, ENOSPC or EIO. */
export interface Disk {
  /** Opens a file. Mode `create` fails with EEXIST if the file exists. */
  open(path: string, mode: OpenMode): Promise<File>
  /** Renames a file, replacing `to`. */
  rename(from: string, to: string): Promise<void>
  remove(path: string): Promise<void>
  /** Lists the names in a directory in sorted order. */
  list(directory: string): Promise<string[]>
  /** Creates a directory and its parents if they do not exist. */
  makeDirectory(directory: string): Promise<void>
  /** Makes all changes to the names in a directory durable. */
  syncDirectory(directory: string): Promise<void>
  /** Returns the permission bits of a path, such as 0o700; undefined if the system has none. */
  readMode?(path: string): Promise<number | undefined>
  /** Locks a directory for this process. Fails with code `ELOCKED` if it is already locked. */
  lock(directory: string): Promise<Release>
}
