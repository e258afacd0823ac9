/** The disk of one process in a test cluster. The data outlives the process. */

import type { Disk, File, OpenMode, Release } from '../server/host/disk/disk.js'

/**
 * Implements {@link Disk} for one process. When it ends, its locks are released and its calls never
 * settle.
 */
export class MemberDisk implements Disk {
  readonly #disk: Disk
  readonly #locks = new Set<Release>()
  #isEnded = false

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Ends the process, as SIGKILL does. */
  end(): void {
    this.#isEnded = true
    for (const release of this.#locks) void release()
    this.#locks.clear()
  }

  async open(path: string, mode: OpenMode): Promise<File> {
    const file = await this.#runWhileAlive(() => this.#disk.open(path, mode))
    return this.#wrapFile(file)
  }

  rename(from: string, to: string): Promise<void> {
    return this.#runWhileAlive(() => this.#disk.rename(from, to))
  }

  remove(path: string): Promise<void> {
    return this.#runWhileAlive(() => this.#disk.remove(path))
  }

  list(directory: string): Promise<string[]> {
    return this.#runWhileAlive(() => this.#disk.list(directory))
  }

  makeDirectory(directory: string): Promise<void> {
    return this.#runWhileAlive(() => this.#disk.makeDirectory(directory))
  }

  syncDirectory(directory: string): Promise<void> {
    return this.#runWhileAlive(() => this.#disk.syncDirectory(directory))
  }

  lock(directory: string): Promise<Release> {
    return this.#runWhileAlive(async () => {
      const release = await this.#disk.lock(directory)
      if (this.#isEnded) await release()
      else this.#locks.add(release)
      return async () => {
        if (this.#locks.delete(release)) await release()
      }
    })
  }

  #wrapFile(file: File): File {
    return {
      get size() {
        return file.size
      },
      readAt: (offset, length) => this.#runWhileAlive(() => file.readAt(offset, length)),
      writeAt: (offset, chunks) => this.#runWhileAlive(() => file.writeAt(offset, chunks)),
      writeDurably: (offset, chunks) =>
        this.#runWhileAlive(() => file.writeDurably(offset, chunks)),
      sync: () => this.#runWhileAlive(() => file.sync()),
      truncate: (size) => this.#runWhileAlive(() => file.truncate(size)),
      close: () => this.#runWhileAlive(() => file.close()),
    }
  }

  /** Runs a disk operation. Never settles if the process ends before the operation has finished. */
  async #runWhileAlive<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isEnded) return never()
    try {
      return await work()
    } finally {
      if (this.#isEnded) await never()
    }
  }
}

function never<T>(): Promise<T> {
  return new Promise(() => {})
}
