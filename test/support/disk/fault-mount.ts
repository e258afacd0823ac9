/** The `Disk` port as one process on a `FaultDisk` sees it. */

import { dirname } from 'node:path'
import type { Disk, File, OpenMode, Release } from '../../../server/host/disk/disk.js'
import { DiskError } from '../../../server/host/disk/disk-error.js'
import type { SeededRandom } from '../random.js'
import type { DiskFault, DiskOperation } from './disk-faults.js'
import { FaultFile, SECTOR_BYTES, type Write } from './fault-file.js'
import { cleanPath, type FaultNames } from './fault-names.js'

/** The part of a call that takes effect only when the call completes. */
export class DeferredEffect<T> {
  constructor(readonly finish: () => T) {}
}

/** The part of a `FaultDisk` that its mounts share. */
interface SharedDisk {
  readonly random: SeededRandom
  readonly names: FaultNames
  readonly locks: Map<string, number>
  readonly capacityBytes: number
  readonly usedBytes: number
  writesBeyondCapacity: number
  run<T>(
    process: number,
    operation: DiskOperation,
    path: string,
    effect: (fault: DiskFault | undefined) => T | DeferredEffect<T>,
  ): Promise<T>
}

/** Implements {@link Disk} for one process. */
export class FaultMount implements Disk {
  constructor(
    readonly disk: SharedDisk,
    readonly process: number,
  ) {}

  open(path: string, mode: OpenMode): Promise<File> {
    const operation = mode === 'create' ? 'create' : 'open'
    return this.disk.run(this.process, operation, path, (fault) => {
      const at = cleanPath(path)
      throwFault(fault, path)
      const found = this.disk.names.get(at)
      if (mode !== 'create') {
        if (found === undefined || found === 'directory') throw new DiskError('ENOENT', path)
        return new FaultFileHandle(this, found, path, mode === 'write')
      }
      if (found !== undefined) throw new DiskError('EEXIST', path)
      this.disk.names.requireDirectory(dirname(at))
      const file = new FaultFile()
      this.disk.names.link(at, file)
      return new FaultFileHandle(this, file, path, true)
    })
  }

  rename(from: string, to: string): Promise<void> {
    return this.disk.run(this.process, 'rename', from, (fault) => {
      throwFault(fault, from)
      const node = this.disk.names.get(cleanPath(from))
      if (node === undefined) throw new DiskError('ENOENT', from)
      this.disk.names.requireDirectory(dirname(cleanPath(to)))
      this.disk.names.rename(cleanPath(from), cleanPath(to), node)
    })
  }

  remove(path: string): Promise<void> {
    return this.disk.run(this.process, 'remove', path, (fault) => {
      throwFault(fault, path)
      const node = this.disk.names.get(cleanPath(path))
      if (node === undefined || node === 'directory') throw new DiskError('ENOENT', path)
      this.disk.names.unlink(cleanPath(path), node)
    })
  }

  list(directory: string): Promise<string[]> {
    return this.disk.run(this.process, 'list', directory, (fault) => {
      throwFault(fault, directory)
      return this.disk.names.list(cleanPath(directory))
    })
  }

  makeDirectory(directory: string): Promise<void> {
    return this.disk.run(this.process, 'makeDirectory', directory, (fault) => {
      throwFault(fault, directory)
      const missing: string[] = []
      let at = cleanPath(directory)
      for (; this.disk.names.get(at) === undefined; at = dirname(at)) missing.unshift(at)
      this.disk.names.requireDirectory(at)
      for (const path of missing) this.disk.names.link(path, 'directory')
    })
  }

  syncDirectory(directory: string): Promise<void> {
    return this.disk.run(this.process, 'syncDirectory', directory, (fault) => {
      const at = cleanPath(directory)
      this.disk.names.requireDirectory(at)
      // After an error, the names stay pending: the next crash decides whether they are kept.
      throwFault(fault, directory)
      const marker = this.disk.names.getMarker(at)
      return new DeferredEffect(() => {
        if (fault !== 'lie') this.disk.names.commit(marker)
      })
    })
  }

  lock(directory: string): Promise<Release> {
    return this.disk.run(this.process, 'lock', directory, () => {
      const at = cleanPath(directory)
      this.disk.names.requireDirectory(at)
      const holder = this.disk.locks.get(at)
      if (holder !== undefined)
        throw new DiskError('ELOCKED', directory, `process ${holder} has the directory in use`)
      this.disk.locks.set(at, this.process)
      return async () => {
        if (this.disk.locks.get(at) === this.process) this.disk.locks.delete(at)
      }
    })
  }
}

/** Implements {@link File}. Stays usable after the file's name has been removed. */
class FaultFileHandle implements File {
  readonly #mount: FaultMount
  readonly #file: FaultFile
  readonly #path: string
  readonly #writable: boolean
  #closed = false

  constructor(mount: FaultMount, file: FaultFile, path: string, writable: boolean) {
    this.#mount = mount
    this.#file = file
    this.#path = path
    this.#writable = writable
  }

  get size(): number {
    return this.#file.size
  }

  readAt(offset: number, length: number): Promise<Uint8Array> {
    const { disk, process } = this.#mount
    return disk.run(process, 'read', this.#path, (fault) => {
      this.#check(false)
      throwFault(fault, this.#path)
      const bytes = this.#file.read(offset, length)
      if (bytes.length === 0) return bytes
      if (fault === 'flip')
        bytes[disk.random.between(0, bytes.length - 1)]! ^= 1 << disk.random.between(0, 7)
      return fault === 'short' ? bytes.slice(0, disk.random.between(1, bytes.length)) : bytes
    })
  }

  async writeAt(offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    await this.#write(offset, chunks)
  }

  /** A write and a sync of only this write. Faults can affect each of the two separately. */
  async writeDurably(offset: number, chunks: readonly Uint8Array[]): Promise<void> {
    const change = await this.#write(offset, chunks)
    const { disk, process } = this.#mount
    await disk.run(process, 'sync', this.#path, (fault) => {
      if (fault === 'EIO') {
        this.#file.dropPending(disk.random.chance(0.5))
        throw new DiskError('EIO', this.#path)
      }
      return new DeferredEffect(() => {
        if (fault === 'lie' || change === undefined) return
        // Another sync of the file has failed in the meantime.
        if (!this.#file.commitOnly(change)) throw new DiskError('EIO', this.#path)
      })
    })
  }

  #write(offset: number, chunks: readonly Uint8Array[]): Promise<Write | undefined> {
    const { disk, process } = this.#mount
    return disk.run(process, 'write', this.#path, (fault) => {
      this.#check(true)
      const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
      const growth = Math.max(0, offset + bytes.length - this.#file.size)
      const isBounded = disk.capacityBytes < Number.POSITIVE_INFINITY
      const excess = isBounded ? Math.max(0, disk.usedBytes + growth - disk.capacityBytes) : 0
      const overflows = growth > 0 && excess > 0
      if (overflows) disk.writesBeyondCapacity++
      const full = fault === 'ENOSPC' || overflows
      if (full || fault === 'EIO') {
        const fits = Math.max(0, bytes.length - Math.min(growth, excess))
        this.#file.write(offset, bytes.subarray(0, disk.random.between(0, fits)))
        throw new DiskError(full ? 'ENOSPC' : 'EIO', this.#path)
      }
      return this.#file.write(
        fault === 'misdirect' ? this.#misdirectedOffset(offset) : offset,
        bytes,
      )
    })
  }

  sync(): Promise<void> {
    const { disk, process } = this.#mount
    return disk.run(process, 'sync', this.#path, (fault) => {
      this.#check(false)
      if (fault === 'EIO') {
        this.#file.dropPending(disk.random.chance(0.5))
        throw new DiskError('EIO', this.#path)
      }
      const marker = this.#file.getMarker()
      return new DeferredEffect(() => {
        if (fault !== 'lie') this.#file.commit(marker)
      })
    })
  }

  truncate(size: number): Promise<void> {
    const { disk, process } = this.#mount
    return disk.run(process, 'truncate', this.#path, (fault) => {
      this.#check(true)
      throwFault(fault, this.#path)
      this.#file.truncate(size)
    })
  }

  async close(): Promise<void> {
    this.#closed = true
  }

  /** Returns the same position within a random sector of the file. */
  #misdirectedOffset(offset: number): number {
    const sectors = Math.ceil(Math.max(1, this.#file.size) / SECTOR_BYTES)
    return this.#mount.disk.random.between(0, sectors) * SECTOR_BYTES + (offset % SECTOR_BYTES)
  }

  #check(writing: boolean): void {
    if (this.#closed || (writing && !this.#writable)) throw new DiskError('EBADF', this.#path)
  }
}

function throwFault(fault: DiskFault | undefined, path: string): void {
  if (fault === 'EIO' || fault === 'ENOSPC') throw new DiskError(fault, path)
}
