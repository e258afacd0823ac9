/**
 * The names on a disk that can lose power: a map from paths to files and directories.
 *
 * Changes are visible at once, and durable once their directory has been synced. A crash keeps or
 * drops each pending change independently, but a rename is atomic. If the name of a directory is
 * lost, so is everything in it.
 */

import { dirname, normalize, sep } from 'node:path'
import { DiskError } from '../../../server/host/disk/disk-error.js'
import type { SeededRandom } from '../random.js'
import type { FaultFile } from './fault-file.js'

/** A file or a directory. */
export type FileSystemNode = FaultFile | 'directory'

type Change = { readonly directory: string } & (
  | { readonly kind: 'link'; readonly path: string; readonly node: FileSystemNode }
  | { readonly kind: 'unlink'; readonly path: string; readonly node: FileSystemNode }
  | {
      readonly kind: 'rename'
      readonly from: string
      readonly to: string
      readonly node: FileSystemNode
    }
)

const ROOTS: readonly [string, FileSystemNode][] = [
  [sep, 'directory'],
  ['.', 'directory'],
]

/** Normalizes a path. */
export function cleanPath(path: string): string {
  const normal = normalize(path)
  return normal.length > 1 && normal.endsWith(sep) ? normal.slice(0, -1) : normal
}

/** All names on one disk. Paths must be normalized. */
export class FaultNames {
  #cached = new Map<string, FileSystemNode>(ROOTS)
  #durable = new Map<string, FileSystemNode>(ROOTS)
  #pending: Change[] = []

  get(path: string): FileSystemNode | undefined {
    return this.#cached.get(path)
  }

  /** All files with their paths. */
  *files(): Iterable<readonly [path: string, file: FaultFile]> {
    for (const [path, node] of this.#cached) if (node !== 'directory') yield [path, node]
  }

  /** All directories except the roots. */
  directories(): string[] {
    const roots = new Set(ROOTS.map(([path]) => path))
    return [...this.#cached].flatMap(([path, node]) =>
      node === 'directory' && !roots.has(path) ? [path] : [],
    )
  }

  /** Makes all names durable. */
  commitAll(): void {
    this.#durable = new Map(this.#cached)
    this.#pending = []
  }

  /** @throws {DiskError} if the path is not a directory. */
  requireDirectory(path: string): void {
    const node = this.#cached.get(path)
    if (node === undefined) throw new DiskError('ENOENT', path)
    if (node !== 'directory') throw new DiskError('ENOTDIR', path)
  }

  /** Names in the directory, sorted. */
  list(directory: string): string[] {
    this.requireDirectory(directory)
    const names: string[] = []
    for (const path of this.#cached.keys())
      if (path !== directory && dirname(path) === directory)
        names.push(path.slice(path.lastIndexOf(sep) + 1))
    return names.sort()
  }

  link(path: string, node: FileSystemNode): void {
    this.#change({ kind: 'link', directory: dirname(path), path, node })
  }

  unlink(path: string, node: FileSystemNode): void {
    this.#change({ kind: 'unlink', directory: dirname(path), path, node })
  }

  /** Renames a file or directory. Durable once the directory that contains `to` has been synced. */
  rename(from: string, to: string, node: FileSystemNode): void {
    this.#change({ kind: 'rename', directory: dirname(to), from, to, node })
  }

  /** Returns a marker that tells `commit` to cover all changes in the directory so far. */
  getMarker(directory: string): readonly unknown[] {
    return this.#pending.filter((change) => change.directory === directory)
  }

  /** Makes the changes up to the marker durable. */
  commit(marker: readonly unknown[]): void {
    const covered = new Set(marker)
    for (const change of this.#pending) if (covered.has(change)) apply(this.#durable, change)
    this.#pending = this.#pending.filter((change) => !covered.has(change))
  }

  /** Keeps a random part of the pending changes and drops the others. */
  crash(random: SeededRandom): void {
    for (const change of this.#pending) if (random.chance(0.5)) apply(this.#durable, change)
    this.#pending = []
    for (const path of [...this.#durable.keys()].sort())
      if (!this.#durable.has(dirname(path))) this.#durable.delete(path)
    this.#cached = new Map(this.#durable)
  }

  #change(change: Change): void {
    this.#pending.push(change)
    apply(this.#cached, change)
  }
}

function apply(names: Map<string, FileSystemNode>, change: Change): void {
  switch (change.kind) {
    case 'link':
      names.set(change.path, change.node)
      break
    case 'unlink':
      if (names.get(change.path) === change.node) names.delete(change.path)
      break
    case 'rename':
      if (names.get(change.from) === change.node) names.delete(change.from)
      names.set(change.to, change.node)
  }
}
