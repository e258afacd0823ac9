/** The v2 operation `get`. */

import { nextTurn } from '../../client/host/clock.js'
import { isHiddenIn, parentOf, type V2Event, type V2Node } from './layout.js'
import { PathView, withPathScope } from './path-view.js'
import { scanNodes } from './scan.js'
import { findFailureName, type V3Store } from './v3-store.js'

/** Nodes in one listing. */
const LISTING_NODES_MAX = 100_000
/** Nodes that are added to a listing in one turn of the event loop. */
const NODES_PER_TURN = 2_000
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
  for (const [i, node] of (await scanNodes(view, recursive, LISTING_NODES_MAX)).entries()) {
    if ((i + 1) % NODES_PER_TURN === 0) await nextTurn(view.store.clock)
    if (isHiddenIn(view.path, node.path)) continue
    const siblings = lists.get(parentOf(node.path))!
    if (!node.isDirectory) {
      siblings.push(node)
      continue
    }
    const children: V2Node[] = []
    lists.set(node.path, children)
    // Nodes arrive in the order of their keys, in which the directory `a/` follows `a.b`.
    let at = siblings.length
    while (sorted && siblings[at - 1]?.path.startsWith(node.path)) at--
    siblings.splice(at, 0, { ...node, children })
  }
  return lists.get(view.path)!
}
