/** Formats v2 events as etcd does. */

import { formatUtcTime } from '../host/log/utc-time.js'
import type { V2Event, V2Node } from './layout.js'

/** Returns the seconds until a node expires, rounded up; 0 if it has no TTL. */
export function getRemainingTtl({ expiresAtMs = 0 }: V2Node, nowMs: number): number {
  return Math.max(0, Math.ceil((expiresAtMs - nowMs) / 1000))
}

/** Returns the fields of a node without its children, in etcd's order. */
export function toNodeFields(node: V2Node, nowMs: number) {
  return {
    key: node.path || undefined,
    value: node.value && Buffer.from(node.value).toString(),
    dir: node.isDirectory || undefined,
    expiration: node.expiresAtMs === undefined ? undefined : formatUtcTime(node.expiresAtMs),
    ttl: getRemainingTtl(node, nowMs) || undefined,
  }
}

/** Yields the JSON of an event in small pieces. @param nowMs milliseconds since 1970. */
export function* formatEvent({ action, node, prevNode }: V2Event, nowMs: number): Iterable<string> {
  yield `{"action":${JSON.stringify(action)},"node":`
  yield* formatNode(node, nowMs)
  if (prevNode !== undefined) yield* [',"prevNode":', ...formatNode(prevNode, nowMs)]
  yield '}\n'
}

function* formatNode(node: V2Node, nowMs: number): Iterable<string> {
  const { children = [], modifiedIndex, createdIndex } = node
  yield JSON.stringify(toNodeFields(node, nowMs)).slice(0, -1)
  for (const [i, child] of children.entries()) {
    yield i === 0 ? ',"nodes":[' : ','
    yield* formatNode(child, nowMs)
  }
  if (children.length > 0) yield ']'
  yield modifiedIndex ? `,"modifiedIndex":${modifiedIndex},"createdIndex":${createdIndex}}` : '}'
}
