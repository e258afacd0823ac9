/** The members of a cluster at its first start, and their form in `--initial-cluster`. */

import { withoutPasswords } from './urls.js'

/** The peer URLs of all members, by name. */
export type InitialCluster = Readonly<Record<string, readonly string[]>>

/** A member that is looking for the other members of its cluster. */
export interface DiscoveringMember {
  readonly name: string
  readonly peerUrls: readonly string[]
  /** Whether `initialClusterState` is `existing`. */
  readonly isJoining: boolean
  readonly log: Record<
    'debug' | 'info' | 'warn' | 'error',
    (message: string, fields?: Record<string, unknown>) => void
  >
}

/**
 * Parses `a=http://h:1,a=http://h:2,b=http://h:3`. Accepts any text, as etcd does; {@link
 * checkInitialCluster} reports errors when the member needs the value.
 */
export function parseInitialCluster(text: string): Record<string, string[]> {
  const cluster: Record<string, string[]> = Object.create(null)
  for (const part of withoutPasswords(text).split(',')) {
    const trimmed = part.trim()
    if (trimmed === '') continue
    const separator = trimmed.indexOf('=')
    const name = separator < 0 ? trimmed : trimmed.slice(0, separator).trim()
    const url = separator < 0 ? '' : trimmed.slice(separator + 1).trim()
    cluster[name] = [...(cluster[name] ?? []), url]
  }
  return cluster
}

/** Formats an initial cluster as the value of `--initial-cluster`. */
export function formatInitialCluster(cluster: InitialCluster): string {
  return Object.entries(cluster)
    .flatMap(([name, urls]) => urls.map((url) => `${name}=${url}`))
    .join(',')
}
