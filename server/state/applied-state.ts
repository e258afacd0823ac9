/**
 * Stores how far the log has been applied, in the table `meta`.
 *
 * The index is written in the same backend batch as the effects of the entry, so that no entry is
 * skipped or applied twice after a crash (etcd #13766).
 */

import { encodeBytes, NO_BYTES } from '../../client/wire/codec.js'
import { ConfState, SnapshotMetadata } from '../../client/wire/generated/raft.js'
import type { DatabaseReader } from '../host/database/database.js'
import type { Backend } from '../storage/backend.js'

const TABLE = 'meta'
const APPLIED = 'applied'
const CONF_STATE = 'confState'
const CLUSTER_VERSION = 'clusterVersion'

/** Reads the log position that a database corresponds to; index 0 if it is empty. */
export function readAppliedPoint(reader: Pick<DatabaseReader, 'get'>): SnapshotMetadata {
  const applied = reader.get(TABLE, APPLIED)
  const confState = reader.get(TABLE, CONF_STATE)
  const { index, term } = SnapshotMetadata.decode(applied ?? NO_BYTES)
  return { index, term, confState: ConfState.decode(confState ?? NO_BYTES) }
}

/** Whether a record is the one that stores the applied index and term. */
export function isAppliedIndexRecord(table: string, key: string): boolean {
  return table === TABLE && key === APPLIED
}

/** Applied index, voters and cluster version, cached in memory. */
export class AppliedState {
  readonly #backend: Backend
  /** Index of the last applied entry; 0 before the first. */
  index = 0
  /** Term of the last applied entry. */
  term = 0
  /** The voters as of `index`. */
  confState: ConfState = ConfState.create()
  /** The version that all members support; empty until the leader has determined it. */
  clusterVersion = ''

  constructor(backend: Backend) {
    this.#backend = backend
    const { index, term, confState } = readAppliedPoint(backend)
    this.index = index
    this.term = term
    this.confState = confState ?? this.confState
    const version = backend.get(TABLE, CLUSTER_VERSION)
    if (version !== undefined) this.clusterVersion = Buffer.from(version).toString('utf8')
  }

  /** Records that an entry has been applied. */
  advance(index: number, term: number): void {
    this.index = index
    this.term = term
    this.#backend.put(TABLE, APPLIED, encodeBytes(SnapshotMetadata, { index, term }))
  }

  setConfState(confState: ConfState): void {
    this.confState = confState
    this.#backend.put(TABLE, CONF_STATE, ConfState.encode(confState).finish())
  }

  setClusterVersion(version: string): void {
    this.clusterVersion = version
    this.#backend.put(TABLE, CLUSTER_VERSION, Buffer.from(version, 'utf8'))
  }
}
