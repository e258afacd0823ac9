/**
 * The keys of a set of shards, under `<prefix>/shards/<service>/<set>`.
 *
 *     <path>/added                 written by each transaction that adds shards
 *     <path>/left                  when an instance last closed, for `doctor`
 *     <path>/shards/<shard>        exists from `add` until `remove`
 *     <path>/owners/<shard>        on the owner's lease; its create revision is the fencing token
 *     <path>/members/<lease id>    on the lease of an instance that takes shards
 *
 * The value of an owner or a member is the name of its instance. The other values are the time
 * of their write, in milliseconds since 1970, since etcd does not record it.
 */

import { describeValue, invalidArgument } from '../../client/internal.js'
import { decodeName, encodeName } from '../core/name.js'

/** Upper bound on the shards of a set. */
export const SHARDS_MAX = 10_000

/** Upper bound on the length of a shard's name, in UTF-16 code units. */
export const SHARD_NAME_LENGTH_MAX = 512

/** The folders of a set. */
export type ShardFolder = 'shards' | 'owners' | 'members'

/** Builds and parses the keys of one set. */
export class ShardKeys {
  /** Covers all keys of the set. */
  readonly prefix: string
  readonly added: string
  readonly left: string

  constructor(path: string) {
    this.prefix = `${path}/`
    this.added = `${path}/added`
    this.left = `${path}/left`
  }

  toRange(folder: ShardFolder): { readonly prefix: string } {
    return { prefix: `${this.prefix}${folder}/` }
  }

  toKey(folder: ShardFolder, name: string): string {
    return `${this.prefix}${folder}/${encodeName(name)}`
  }

  /** Returns the folder and the name in a key of the set. Both are empty for a key outside the folders. */
  parse(key: string): [folder: string, name: string] {
    const end = key.indexOf('/', this.prefix.length)
    if (end < 0) return ['', '']
    return [key.slice(this.prefix.length, end), decodeName(key.slice(end + 1))]
  }
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkShardName(name: unknown): asserts name is string {
  if (typeof name !== 'string' || name === '' || name.length > SHARD_NAME_LENGTH_MAX)
    throw invalidArgument(
      `The name of a shard must be a string of 1 to ${SHARD_NAME_LENGTH_MAX} characters, not ${describeValue(name)}.`,
    )
}
