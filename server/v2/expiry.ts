/**
 * Implements TTLs with leases. A node is attached to the lease that ends first: its own, or that of
 * a directory above it. A directory and its contents therefore expire in one revision.
 */

import type { Init } from '../../client/wire/codec.js'
import type { RequestOp } from '../../client/wire/generated/rpc.js'
import { Lease } from '../../client/wire/methods.js'
import {
  changeKey,
  encodeRecord,
  parentOf,
  recordKey,
  type StoredNode,
  valueKey,
} from './layout.js'
import { ifModifiedAt, type PathView } from './path-view.js'
import { scanNodes } from './scan.js'
import type { V3Store } from './v3-store.js'

/** Nodes below a directory whose TTL changes. One transaction moves all of them. */
const MOVED_NODES_MAX = 1_000
/** Nodes in one nested transaction. Nesting keeps each level within `--max-txn-ops`. */
const GROUP_NODES = 32

/** A lease, and its end in milliseconds since 1970. */
export interface Expiry {
  readonly lease: bigint
  readonly atMs: number
}

/** Returns the expiry that the directories on the way, outermost first, pass to their contents. */
export function findInheritedExpiry(view: PathView, directories: readonly string[]): Expiry {
  const nodes = directories.map((path) => view.find(path)).filter((node) => node?.record)
  const lease = nodes.at(-1)?.lease ?? 0n
  const owner = nodes.find((node) => node!.lease === lease && node!.record!.ownsLease)
  return { lease, atMs: owner?.expiresAtMs ?? Infinity }
}

/** The leases that one write grants. Its attempts share them. */
export class WriteLeases {
  readonly #store: V3Store
  readonly #granted = new Map<string, bigint>()
  readonly #used = new Set<bigint>()

  constructor(store: V3Store) {
    this.#store = store
  }

  /**
   * Returns the expiry of a node, with a new lease if its own TTL ends first.
   *
   * @throws the errors of LeaseGrant
   */
  async choose(path: string, atMs: number | undefined, inherited: Expiry): Promise<Expiry> {
    if (atMs === undefined || atMs >= inherited.atMs) return inherited
    const name = `${atMs}${path}`
    const TTL = Math.max(1, Math.ceil((atMs - this.#store.clock.wall()) / 1000))
    const lease = this.#granted.get(name) ?? (await this.#store.call(Lease.leaseGrant, { TTL })).ID
    this.#granted.set(name, lease)
    this.#used.add(lease)
    return { lease, atMs }
  }

  /** Records that the last attempt has certainly not been applied. */
  markUnused(): void {
    this.#used.clear()
  }

  /** Revokes the leases that the write has not used. */
  async revokeUnused(): Promise<void> {
    for (const lease of this.#granted.values()) if (!this.#used.has(lease)) await this.revoke(lease)
    this.#granted.clear()
  }

  /** Revokes a lease. Ignores a failure, because the lease then expires. */
  async revoke(ID: bigint): Promise<void> {
    await this.#store.call(Lease.leaseRevoke, { ID }).catch(() => {})
  }
}

/**
 * Returns the operations that give the contents of a directory its new expiry.
 *
 * @throws {V2Error} beyond 1,000 nodes; the errors of Range and LeaseGrant
 */
export async function moveContents(
  view: PathView,
  expiry: Expiry,
  leases: WriteLeases,
): Promise<Init<RequestOp>[]> {
  const expiries = new Map([[view.path, expiry]])
  const moves: Init<RequestOp>[] = []
  for (const node of await scanNodes(view, true, MOVED_NODES_MAX)) {
    const { path, record, lease, expiresAtMs = Infinity } = node
    const inherited = expiries.get(parentOf(path))!
    const keepsLease = record?.ownsLease && expiresAtMs < inherited.atMs
    const next = keepsLease
      ? { lease, atMs: expiresAtMs }
      : await leases.choose(path, expiresAtMs, inherited)
    expiries.set(path, next)
    const belongsToV3 = !record && (node.isDirectory || ![0n, view.get().lease].includes(lease))
    if (next.lease !== lease && !belongsToV3)
      moves.push(toMove(node, next.lease, next !== inherited))
  }
  return Array.from({ length: Math.ceil(moves.length / GROUP_NODES) }, (_, i) => ({
    requestTxn: { success: moves.slice(i * GROUP_NODES, (i + 1) * GROUP_NODES) },
  }))
}

/** Attaches a node to a lease, unless it has been deleted meanwhile. Its indexes stay. */
function toMove(node: StoredNode, lease: bigint, ownsLease: boolean): Init<RequestOp> {
  const { path, isDirectory, createdIndex, modifiedIndex, expiresAtMs } = node
  const v2 = isDirectory ? 'dir' : 'file'
  const value = encodeRecord({ v2, createdIndex, modifiedIndex, expiresAtMs, ownsLease })
  const key = isDirectory ? recordKey(path) : valueKey(path)
  const success: Init<RequestOp>[] = [{ requestPut: { key: recordKey(path), value, lease } }]
  if (isDirectory) success.push({ requestDeleteRange: { key: changeKey(path) } })
  else success.push({ requestPut: { key, ignoreValue: true, lease } })
  return { requestTxn: { compare: [ifModifiedAt(key, node.modRevision)], success } }
}
