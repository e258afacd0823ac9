/** Decides which keys of a mutex, election, read-write lock or semaphore hold it. */

import type { KeyValue } from '../../client/index.js'
import { toHolder } from '../locks/key-descriptions.js'
import { RWLockKeys } from '../locks/rwlock-keys.js'
import { SemaphoreKeys, toPermitParticipants } from '../locks/semaphore-keys.js'
import type { StoredLimit } from '../locks/semaphore-limit.js'
import { findContenderPath } from './lock-search.js'
import type { Reader } from './reader.js'
import type { Contender } from './summaries.js'

/** A contender without its times. */
export type Untimed = Omit<Contender, 'requestedMs' | 'sinceMs' | 'isGrantUnknown'>

/** The rule by which a lock is granted. */
export interface LockRule {
  readonly path: string
  readonly shape: 'exclusive' | 'rwlock' | 'semaphore'
  /** Permits of a semaphore. */
  readonly limit: StoredLimit | undefined
}

/** Recognizes the kind of a lock by the keys under its path. */
export function findShape(path: string, kvs: readonly KeyValue[]): LockRule['shape'] {
  const paths = new Set(kvs.map(findContenderPath))
  if (paths.has(path)) return 'exclusive'
  if (paths.has(`${path}/permits`)) return 'semaphore'
  return paths.has(`${path}/read`) || paths.has(`${path}/write`) ? 'rwlock' : 'exclusive'
}

/** Reads the permits of a semaphore. @param revision Default: the reader's. */
export async function readLimit(
  reader: Reader,
  path: string,
  revision?: number,
): Promise<StoredLimit | undefined> {
  const { limit } = new SemaphoreKeys(reader.client, path)
  return limit.decode((await reader.read(limit.range, revision ? { revision } : {})).kvs)
}

/** @param kvs the oldest keys, oldest first. */
export function markContenders(
  { client }: Reader,
  { path, shape, limit }: LockRule,
  kvs: readonly KeyValue[],
): Untimed[] {
  if (shape === 'semaphore') return toPermitParticipants(kvs, limit, 1)
  if (shape === 'exclusive') return kvs.map((kv, i) => toContender(kv, i === 0))
  return new RWLockKeys(client, path)
    .markHolders(kvs)
    .map(({ kv, kind, holds }) => ({ ...toContender(kv, holds), access: kind }))
}

function toContender(kv: KeyValue, holds: boolean): Untimed {
  return { state: holds ? 'holding' : 'waiting', ...toHolder(kv) }
}
