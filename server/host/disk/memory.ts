/** An in-memory disk, used with `storage: 'memory'`. Its data is lost when the process ends. */

import { dirname, normalize, sep } from 'node:path'
import type { Disk, File, OpenMode, Release } from './disk.js'
import { DiskError } from './disk-error.js'

/**
 * Content of a file. If the file is removed while it is open, the open handle keeps the content.
 */
class FileContent {
  bytes: Uint8Array = new Uint8Array(0)
  size = 0

  resize(size: number): void {
    if (size > this.bytes.length) {
      const grown = new Uint8Array(Math.max(size, this.bytes.length * 2, 4096))
      grown.set(this.bytes.subarray(0, this.size))
      this.bytes = grown
    }
    if (size < this.size) this.bytes.fill(0, size, this.size)
    this.size = size
  }
}

class MemoryFile implements File {
  readonly #content: FileContent
  readonly #path: string
  readonly #isWritable: boolean
  #isClosed = false

  constructor(content: FileContent, path: string, writable: boolean) {
    this.#content = content
    this.#path = path
    this.#isWritable = writable
  }

  get size(): number {
    return this.#content.size
  }

  async readAt(offset: number, length: number): Promise<Uint8Array> {
    this.#assertOpen(false)
    const { bytes, size } = this.#content
    return bytes.slice(Math.min(offset, size), Math.min(offset + length, size))
  }

  async writeAt(offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    this.#assertOpen(true)
    const content = this.#content
    let at = offset
    const end = chunks.reduce((sum, chunk) => sum + chunk.length, offset)
    if (end > content.size) content.resize(end)
    for (const chunk of chunks) {
      content.bytes.set(chunk, at)
      at += chunk.length
    }
  }

  writeDurably(offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    return this.writeAt(offset, chunks)
  }

  async sync(): Promise<void> {
    this.#assertOpen(false)
  }

  async truncate(size: number): Promise<void> {
    this.#assertOpen(true)
    this.#content.resize(size)
  }

  async close(): Promise<void> {
    this.#isClosed = true
  }

  #assertOpen(writing: boolean): void {
    if (this.#isClosed || (writing && !this.#isWritable)) throw new DiskError('EBADF', this.#path)
  }
}

/**
 * Implements {@link Disk} in memory, without support for links. The root and the working directory
 * always exist.
 */
export class MemoryDisk implements Disk {
  /** Files by normalized path; `null` for a directory. */
  readonly #entries = new Map<string, FileContent | null>([
    [sep, null],
    ['.', null],
  ])
  readonly #locked = new Set<string>()

  async open(path: string, mode: OpenMode): Promise<File> {
    const at = normalizePath(path)
    const found = this.#entries.get(at)
    if (mode === 'create') {
      if (found !== undefined) throw new DiskError('EEXIST', path)
      this.#assertDirectory(dirname(at))
      const content = new FileContent()
      this.#entries.set(at, content)
      return new MemoryFile(content, path, true)
    }
    if (!found) throw new DiskError('ENOENT', path)
    return new MemoryFile(found, path, mode === 'write')
  }

  async rename(from: string, to: string): Promise<void> {
    const found = this.#entries.get(normalizePath(from))
    if (!found) throw new DiskError('ENOENT', from)
    this.#assertDirectory(dirname(normalizePath(to)))
    this.#entries.delete(normalizePath(from))
    this.#entries.set(normalizePath(to), found)
  }

  async remove(path: string): Promise<void> {
    if (!this.#entries.get(normalizePath(path))) throw new DiskError('ENOENT', path)
    this.#entries.delete(normalizePath(path))
  }

  async list(directory: string): Promise<string[]> {
    const at = normalizePath(directory)
    this.#assertDirectory(at)
    const names: string[] = []
    for (const path of this.#entries.keys())
      if (path !== at && dirname(path) === at) names.push(path.slice(path.lastIndexOf(sep) + 1))
    return names.sort()
  }

  async makeDirectory(directory: string): Promise<void> {
    for (let at = normalizePath(directory); this.#entries.get(at) !== null; at = dirname(at)) {
      if (this.#entries.has(at)) throw new DiskError('ENOTDIR', directory)
      this.#entries.set(at, null)
    }
  }

  async syncDirectory(directory: string): Promise<void> {
    this.#assertDirectory(normalizePath(directory))
  }

  async lock(directory: string): Promise<Release> {
    const at = normalizePath(directory)
    this.#assertDirectory(at)
    if (this.#locked.has(at))
      throw new DiskError('ELOCKED', directory, 'this process has the directory in use')
    this.#locked.add(at)
    return async () => {
      this.#locked.delete(at)
    }
  }

  #assertDirectory(path: string): void {
    const found = this.#entries.get(path)
    if (found === undefined) throw new DiskError('ENOENT', path)
    if (found !== null) throw new DiskError('ENOTDIR', path)
  }
}

function normalizePath(path: string): string {
  const normal = normalize(path)
  return dirname(normal) !== normal && normal.endsWith(sep) ? normal.slice(0, -1) : normal
}
