/** The keys that form the queue for a mutex or an election. */

import {
  type Compare,
  ConclaveError,
  compare,
  type Holder,
  type Keyspace,
  type KeyValue,
  type Op,
  type OpResult,
  op,
  type Range,
  type RequestOptions,
} from '../../client/index.js'
import { checkOptionNames, withToJson } from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { REQUEST_NAMES } from '../core/session/options.js'
import type { Blockers, GrantPolicy } from './grant-policy.js'

const FIRST_NAMES = { ...REQUEST_NAMES, revision: true } as const

/**
 * The keys `<name>/<lease id in hex>`. etcd's own clients use the same format, so `etcdctl lock`,
 * `etcdctl elect` and Go's `concurrency` package can join the same queues.
 *
 * The key with the lowest create revision is granted. As with etcd, every key under `<name>/`
 * counts, so the names `a` and `a/b` are not independent.
 */
export class LockQueue implements GrantPolicy {
  readonly client: Keyspace
  readonly name: string
  /** Range of all keys in the queue. */
  readonly range: { readonly prefix: string }

  /** @throws {ConclaveError} `invalid-argument`: the name is empty or ends in `/`. */
  constructor(client: Keyspace, name: string) {
    checkName(name)
    this.client = client
    this.name = name
    this.range = { prefix: `${name}/` }
  }

  get queuePrefix(): string {
    return this.range.prefix
  }

  /** Reads the granted key. */
  async readFirst(options: RequestOptions & { readonly revision?: number } = {}) {
    checkOptionNames(options, FIRST_NAMES)
    const oldest = { sort: 'createRevision', order: 'ascending', limit: 1 } as const
    const { kvs, revision } = await this.client.kv.getAll(this.range, { ...options, ...oldest })
    return { kv: kvs[0], revision }
  }

  async readHolder(options: RequestOptions): Promise<Holder | undefined> {
    const { kv } = await this.readFirst(options)
    return kv && withToJson(toHolder(kv))
  }

  /** Reads all keys, oldest first. */
  async readAll(options: RequestOptions = {}): Promise<KeyValue[]> {
    checkOptionNames(options, REQUEST_NAMES)
    const oldest = { sort: 'createRevision', order: 'ascending' } as const
    return (await this.client.kv.getAll(this.range, { ...options, ...oldest })).kvs
  }

  /** Condition that the queue is empty. */
  get emptyCondition(): Compare {
    return compare(this.range).missing()
  }

  /**
   * Returns the operation that reads the key directly in front of the one with the create revision
   * `token`. Without a token, it also reads the key that the same transaction creates.
   */
  createReadOps(token: number | undefined): Op[] {
    return [createNewestKeysOp(this.range, token === undefined ? 2 : 1, token)]
  }

  findBlockers([read]: readonly OpResult[], token: number): Blockers | undefined {
    const kvs = read?.type === 'get' ? read.kvs : []
    if (kvs.some(({ createRevision }) => createRevision > token))
      throw new ConclaveError(
        'internal',
        'The server returned a key newer than the one it created.',
      )
    const before = kvs.find(({ createRevision }) => createRevision < token)
    if (before === undefined) return undefined
    return {
      watched: [{ keyOrRange: before.key, filters: ['no-put'] }],
      reason: describeKeyInFront(before),
    }
  }
}

/** Describes the client that a key in a queue belongs to. */
export function toHolder(kv: KeyValue, owner = kv.text()): Holder {
  return { owner, fencingToken: kv.createRevision, leaseId: kv.lease, key: kv.keyString }
}

/** Returns a clause that names a blocking key, with a warning if that key never expires. */
export function describeKeyInFront({ keyString, lease }: KeyValue): string {
  const text = `the key '${keyString}' is in front`
  return lease === 0n ? `${text} and has no lease, so it blocks until it is deleted` : text
}

/**
 * Returns an operation that reads the newest keys in a range, newest first. With `before`, it reads
 * only keys that were created before that revision.
 */
export function createNewestKeysOp(
  range: Range,
  limit: number,
  before?: number,
  keysOnly = true,
): Op {
  return op.get(range, {
    sort: 'createRevision',
    order: 'descending',
    limit,
    keysOnly,
    maxCreateRevision: before === undefined ? 0 : before - 1,
  })
}
