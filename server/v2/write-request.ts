/** The parameters of a v2 write, and the action that they select. */

import type { WriteAction } from './layout.js'
import type { PathView } from './path-view.js'
import { V2Error } from './v2-error.js'

/** A write, with the names of the HTTP API. POST creates an in-order key below the path. */
export interface WriteRequest {
  readonly method: 'PUT' | 'POST' | 'DELETE'
  readonly path: string
  /** Default: empty. */
  readonly value?: Uint8Array | undefined
  /** In seconds. Default: the node does not expire. */
  readonly ttl?: number | undefined
  /** Whether to create a directory, or to allow the deletion of an empty one. */
  readonly dir?: boolean | undefined
  readonly recursive?: boolean | undefined
  /** Whether to keep the value, and to hide the write from watches. */
  readonly refresh?: boolean | undefined
  readonly prevExist?: boolean | undefined
  /** An empty value and the index 0 are no conditions. */
  readonly prevValue?: Uint8Array | undefined
  readonly prevIndex?: number | undefined
}

/** Returns the action of a request. */
export function toAction({ method, prevExist, prevValue, prevIndex }: WriteRequest): WriteAction {
  const compares = prevValue?.length || prevIndex
  if (method === 'DELETE') return compares ? 'compareAndDelete' : 'delete'
  if (method === 'POST' || prevExist === false) return 'create'
  if (compares) return 'compareAndSwap'
  return prevExist ? 'update' : 'set'
}

/** @throws {V2Error} unless the path is a file with the request's previous value and index. */
export function assertMatches(view: PathView, { prevValue, prevIndex }: WriteRequest): void {
  const { value, modifiedIndex } = view.get()
  if (value === undefined) throw new V2Error('notFile', view.path, view.revision)
  const failures: string[] = []
  if (prevValue?.length && Buffer.compare(prevValue, value) !== 0)
    failures.push(`[${Buffer.from(prevValue)} != ${Buffer.from(value)}]`)
  if (prevIndex && prevIndex !== modifiedIndex) failures.push(`[${prevIndex} != ${modifiedIndex}]`)
  if (failures.length > 0) throw new V2Error('compareFailed', failures.join(' '), view.revision)
}
