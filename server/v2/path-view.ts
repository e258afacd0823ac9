/** Reads a node and the directories above it at one revision. */

import type { Init } from '../../client/wire/codec.js'
import type { KeyValue } from '../../client/wire/generated/kv.js'
import { type Compare, CompareTarget, type TxnResponse } from '../../client/wire/generated/rpc.js'
import { KV } from '../../client/wire/methods.js'
import {
  listSteps,
  ROOT,
  recordKey,
  type StoredNode,
  toImplicitDirectory,
  toNode,
  valueKey,
} from './layout.js'
import { hasContent } from './scan.js'
import { V2Error } from './v2-error.js'
import { findFailureName, type V3Store } from './v3-store.js'

/** A path, and the part of the way to it that the caller may use. */
export interface PathScope {
  readonly store: V3Store
  readonly path: string
  /** The keys of the nodes on the way, outermost first. The last is the record of the path. */
  readonly keys: readonly Uint8Array[]
}

/**
 * Runs an operation on a path. A role for the prefix `/a/b/` has no access to the directories above
 * it, so each denial repeats the operation without the outermost key.
 *
 * @throws permissionDenied if the keys of the path itself are denied; the errors of `run`
 */
export async function withPathScope<T>(
  store: V3Store,
  path: string,
  run: (scope: PathScope) => Promise<T>,
): Promise<T> {
  const below = listSteps(path).flatMap((step) => [valueKey(step), recordKey(step)])
  for (let keys = [recordKey(ROOT), ...below]; ; keys = keys.slice(1)) {
    try {
      return await run({ store, path, keys })
    } catch (error) {
      if (keys.length === 1 || findFailureName(error) !== 'permissionDenied') throw error
    }
  }
}

/** Returns the condition that a key has a mod revision; 0 if it must not exist. */
export function ifModifiedAt(key: Uint8Array, modRevision: number): Init<Compare> {
  return { key, target: CompareTarget.MOD, modRevision }
}

/** The nodes on the way to a path. */
export class PathView {
  readonly store: V3Store
  readonly path: string
  /** The paths on the way that are in scope, without the root. */
  readonly steps: readonly string[]
  readonly #keys: readonly Uint8Array[]
  readonly #kvs: readonly (KeyValue | undefined)[]
  readonly #nodes = new Map([[ROOT, toImplicitDirectory(ROOT)]])

  /** Reads a view. Default: linearizable, at the current revision. @throws the errors of Txn */
  static async read(
    scope: PathScope,
    options: { revision?: number; serializable?: boolean } = {},
  ): Promise<PathView> {
    const success = scope.keys.map((key) => ({ requestRange: { key, ...options } }))
    return PathView.from(scope, await scope.store.call(KV.txn, { success }), options.revision)
  }

  /** Creates a view from a transaction that has read the keys of the scope. */
  static async from(
    scope: PathScope,
    response: TxnResponse,
    revision = response.header!.revision,
  ): Promise<PathView> {
    const view = new PathView(scope, response, revision)
    for (const path of view.steps) {
      let node = toNode(path, view.#findKv(valueKey(path)), view.#findKv(recordKey(path)))
      if (!node?.isDirectory && (await hasContent({ store: scope.store, path, revision })))
        node = toImplicitDirectory(path)
      if (node !== undefined) view.#nodes.set(path, node)
      if (!node?.isDirectory) break
    }
    return view
  }

  private constructor(
    scope: PathScope,
    response: TxnResponse,
    readonly revision: number,
  ) {
    this.store = scope.store
    this.path = scope.path
    this.#keys = scope.keys
    this.#kvs = response.responses.map(({ responseRange }) => responseRange!.kvs[0])
    this.steps = listSteps(scope.path).filter((step) => this.covers(recordKey(step)))
  }

  /** Whether a key on the way is in scope. */
  covers(key: Uint8Array): boolean {
    return key.length >= this.#keys[0]!.length
  }

  /** Returns a node on the way, by default that of the path, if it exists. */
  find(path = this.path): StoredNode | undefined {
    return this.#nodes.get(path)
  }

  /** Returns the node of the path. @throws {V2Error} notDirectory, keyNotFound */
  get(): StoredNode {
    this.assertNoFile(this.steps.slice(0, -1))
    const missing = this.steps.find((step) => !this.#nodes.has(step))
    if (missing !== undefined) throw new V2Error('keyNotFound', missing, this.revision)
    return this.find()!
  }

  /** @throws {V2Error} notDirectory if one of the paths is a file. */
  assertNoFile(paths: readonly string[]): void {
    const file = paths.find((path) => this.find(path)?.isDirectory === false)
    if (file !== undefined) throw new V2Error('notDirectory', file, this.revision)
  }

  /** Returns the conditions that the keys in scope have not changed, outermost first. */
  ifUnchanged(): Init<Compare>[] {
    return this.#keys.map((key, i) => ifModifiedAt(key, this.#kvs[i]?.modRevision ?? 0))
  }

  #findKv(key: Uint8Array): KeyValue | undefined {
    return this.#kvs.find((kv) => kv?.key.length === key.length)
  }
}
