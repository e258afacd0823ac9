/** Turns names from the registry into names that both DNS and Traefik accept. */

import { createHash } from 'node:crypto'
import { isDnsLabel } from '../../core/input/dns-label.js'

const LABEL_LENGTH_MAX = 63
const HASH_LENGTH = 12
/** CoreDNS's wildcard and its own names, Traefik's list indexes, and the converted names. */
const RESERVED = new RegExp(`^(any|dns|\\d+)$|--[\\da-f]{${HASH_LENGTH}}$`)

/**
 * Returns the label of a service: its name if that is a DNS label in lower case, or else a
 * simplified name with a hash. Two names never share a label, whichever of them registers first.
 */
export function toLabel(service: string): string {
  if (isDnsLabel(service) && !RESERVED.test(service)) return service
  const simplified = (service.toLowerCase().match(/[a-z\d]+/g) ?? ['service'])
    .join('-')
    .slice(0, LABEL_LENGTH_MAX - HASH_LENGTH - 2)
  return `${simplified}--${hashName(service, HASH_LENGTH)}`
}

/** Returns the first `length` hex digits of the SHA-256 of a name. */
export function hashName(name: string, length: number): string {
  return createHash('sha256').update(name).digest('hex').slice(0, length)
}
