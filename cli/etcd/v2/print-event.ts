/** The output formats of the v2 commands. */

import { escapeJsonLikeGo } from '../../../server/config/go-values.js'
import { getRemainingTtl, toNodeFields } from '../../../server/v2/event-json.js'
import type { V2Event, V2Node } from '../../../server/v2/layout.js'
import { unsupportedFormat } from '../../core/cli-error.js'
import type { Line } from '../../core/output/output.js'

/**
 * Returns the function that formats a result.
 *
 * @param directorySuffix follows the directories in a simple listing.
 * @throws {CliError} if the format is unknown.
 */
export function createEventPrinter(
  format: string,
  directorySuffix: string,
): (event: V2Event) => Line[] {
  if (format === 'simple') return (event) => formatSimple(event, directorySuffix)
  if (format === 'extended') return formatExtended
  if (format !== 'json') throw unsupportedFormat(format)
  return ({ action, node, prevNode }) => [
    escapeJsonLikeGo(
      JSON.stringify({ action, node: toJson(node), prevNode: prevNode ? toJson(prevNode) : null }),
    ),
  ]
}

function formatSimple({ action, node, prevNode }: V2Event, directorySuffix: string): Line[] {
  const list = ({ children = [] }: V2Node): string[] =>
    children.flatMap((child) => [
      child.path + (child.isDirectory ? directorySuffix : ''),
      ...list(child),
    ])
  if (node.isDirectory) return list(node)
  if (action === 'get') return [node.path]
  return [action === 'delete' ? formatPrevious(prevNode!) : (node.value ?? '')]
}

function formatExtended({ action, node, prevNode, index }: V2Event): Line[] {
  return [
    `Key: ${node.path}`,
    `Created-Index: ${node.createdIndex}`,
    `Modified-Index: ${node.modifiedIndex}`,
    ...(prevNode ? [formatPrevious(prevNode)] : []),
    `TTL: ${getRemainingTtl(node, Date.now())}`,
    `Index: ${index}`,
    ...(action === 'delete' ? [] : ['', node.value ?? '']),
  ]
}

function formatPrevious({ value = new Uint8Array() }: V2Node): Line {
  return Buffer.concat([Buffer.from('PrevNode.Value: '), value])
}

function toJson(node: V2Node): object {
  const { key = '', dir, value = '', expiration, ttl } = toNodeFields(node, Date.now())
  const { children, createdIndex, modifiedIndex } = node
  const nodes = children?.length ? children.map(toJson) : null
  return { key, dir, value, nodes, createdIndex, modifiedIndex, expiration, ttl }
}
