/** The v2 operation `get`. */

import { isHiddenIn, parentOf, type V2Event, type V2Node } from './layout.js'
import { PathView, withPathScope } from './path-view.js'
import { scanNodes } from './scan.js'
import { findFailureName, type V3Store } from './v3-store.js'

/** Nodes in one listing. */
const LISTING_NODES_MAX = 100_000
/** Attempts of a read whose revision is compacted between two pages. */
const ATTEMPTS_MAX = 3

/** A read. The switches default to false. */
export interface ReadRequest {
  readonly path: string
  /** Whether to list the contents of subdirectories too. */
  readonly recursive?: boolean | undefined
  readonly sorted?: boolean | undefined
  /** Whether the read is linearizable. */
  readonly quorum?: boolean | undefined
}

/** Reads a file, or lists a directory. @throws {V2Error}; the errors of Txn and Range */
export async function readNode(store: V3Store, request: ReadRequest): Promise<V2Event> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await withPathScope(store, request.path, async (scope) => {
        const view = await PathView.read(scope, { serializable: !request.quorum })
        const node = view.get()
        const children = node.isDirectory ? await listChildren(view, request) : []
        return { action: 'get', node: { ...node, children }, index: view.revision }
      })
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || findFailureName(error) !== 'compacted') throw error
    }
  }
}

async function listChildren(view: PathView, { recursive = false, sorted }: ReadRequest) {
  const lists = new Map<string, V2Node[]>([[view.path, []]])
  for (const node of await scanNodes(view, recursive, LISTING_NODES_MAX)) {
    if (isHiddenIn(view.path, node.path)) continue
    const children = node.isDirectory ? [] : undefined
    if (children) lists.set(node.path, children)
    lists.get(parentOf(node.path))!.push(children ? { ...node, children } : node)
  }
  // Files arrive in order, but the key of the directory `a` follows that of the file `a.b`.
  for (const list of sorted ? lists.values() : [])
    if (list.some((node) => node.isDirectory))
      list.sort((a, b) => Buffer.compare(Buffer.from(a.path), Buffer.from(b.path)))
  return lists.get(view.path)!
}
