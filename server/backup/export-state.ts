/**
 * Presents a member's database as the buckets of etcd's database. Members, alarms and pipeline
 * sessions belong to the running cluster, and are left out.
 */

import { NO_BYTES } from '../../client/wire/codec.js'
import { Role, User } from '../../client/wire/generated/auth.js'
import {
  AuthStateRecord,
  LeaseRecord,
  RoleRecord,
  UserRecord,
} from '../../client/wire/generated/command.js'
import type { DatabaseReader, KeyRange } from '../host/database/database.js'
import { KV_TABLE } from '../mvcc/kv-record.js'
import { mainOf, revisionKey } from '../mvcc/revision.js'
import { SLICE_RECORDS } from '../mvcc/slices.js'
import { readMark } from '../mvcc/store-meta.js'
import { readAppliedPoint } from '../state/applied-state.js'
import { AUTH_RECORDS } from '../state/auth/auth-store.js'
import { numberKey } from '../state/id-key.js'
import { TableScan } from '../storage/table-scan.js'
import type { Table } from '../storage/tables.js'
import type { Pair } from './bolt-format.js'
import type { BucketSources } from './bolt-writer.js'

/** The first version of the format. etcd 3.6 refuses files that state a later one. */
const FILE_STORAGE_VERSION = '3.6.0'

const SLICE_BUDGET = { records: SLICE_RECORDS, bytes: 512 * 1024 }

/** Returns the buckets for a view of the database. The view must not change while they are read. */
export function exportState(view: DatabaseReader): BucketSources {
  const empty = () => []
  return {
    alarm: empty,
    auth: () => [exportAuthState(view)],
    authRoles: () => exportByName(view, AUTH_RECORDS.rolePrefix, exportRole),
    authUsers: () => exportByName(view, AUTH_RECORDS.userPrefix, exportUser),
    cluster: empty,
    key: (needsOnlyLengths) => exportVersions(view, needsOnlyLengths),
    lease: () => exportLeases(view),
    members: empty,
    members_removed: empty,
    meta: () => [exportMeta(view)],
  }
}

function* exportVersions(view: DatabaseReader, needsOnlyLengths: boolean): Generator<Pair[]> {
  const revision = readMark(view, 'mvcc/revision') ?? 1
  let lastRevision = 1
  // Later records belong to a log entry that has only been committed in part.
  for (const slice of readSlices(view, KV_TABLE, {
    to: revisionKey(revision + 1, 0),
    needsOnlyLengths,
  })) {
    lastRevision = mainOf(slice.at(-1)![0])
    yield slice
  }
  // etcd's tools take the revision from the last record, and store a bumped one in this way.
  if (lastRevision < revision) yield [[revisionKey(revision, 0), NO_BYTES]]
}

/** etcd's record of a lease consists of the first three fields of ours. */
function* exportLeases(view: DatabaseReader): Generator<Pair[]> {
  for (const slice of readSlices(view, 'lease', {}))
    yield slice.map(([key, bytes]) => {
      const { ID, ttlSeconds, remainingSeconds } = LeaseRecord.decode(bytes)
      return [key, LeaseRecord.encode({ ID, ttlSeconds, remainingSeconds }).finish()]
    })
}

function exportAuthState(view: DatabaseReader): Pair[] {
  const stored = view.get(AUTH_RECORDS.table, AUTH_RECORDS.stateKey)
  const { isEnabled, revision } = AuthStateRecord.decode(stored ?? NO_BYTES)
  return [
    ['authEnabled', Uint8Array.of(Number(isEnabled))],
    ['authRevision', Buffer.from(numberKey(Math.max(1, revision)), 'latin1')],
  ]
}

/** Users and roles are stored by a hash of their name, so they have to be sorted. */
function* exportByName(
  view: DatabaseReader,
  prefix: string,
  convert: (record: Uint8Array) => Pair,
): Generator<Pair[]> {
  const pairs: Pair[] = []
  for (const slice of readSlices(view, AUTH_RECORDS.table, { from: prefix, to: `${prefix}\xff` })) {
    for (const [, record] of slice) pairs.push(convert(record))
    yield []
  }
  pairs.sort((a, b) => (a[0] < b[0] ? -1 : 1))
  for (let at = 0; at < pairs.length; at += SLICE_RECORDS) yield pairs.slice(at, at + SLICE_RECORDS)
}

function exportUser(record: Uint8Array): Pair {
  const { passwordHash: password, hasNoPassword, roles, ...user } = UserRecord.decode(record)
  const name = Buffer.from(user.name)
  const options = { noPassword: hasNoPassword }
  return [name.toString('latin1'), User.encode({ name, password, roles, options }).finish()]
}

function exportRole(record: Uint8Array): Pair {
  const role = RoleRecord.decode(record)
  const name = Buffer.from(role.name)
  return [name.toString('latin1'), Role.encode({ name, keyPermission: role.permissions }).finish()]
}

function exportMeta(view: DatabaseReader): Pair[] {
  const { index, term } = readAppliedPoint(view)
  const toKey = (mark: number | undefined) => (mark === undefined ? mark : revisionKey(mark, 0))
  const values = {
    consistent_index: numberKey(index),
    finishedCompactRev: toKey(readMark(view, 'mvcc/compact/finished')),
    scheduledCompactRev: toKey(readMark(view, 'mvcc/compact/scheduled')),
    storageVersion: FILE_STORAGE_VERSION,
    term: numberKey(term),
  }
  return Object.entries(values).flatMap(([key, value]): Pair[] =>
    value === undefined ? [] : [[key, Buffer.from(value, 'latin1')]],
  )
}

/** Reads a range in slices that are not empty. */
function* readSlices(view: DatabaseReader, table: Table, range: KeyRange): Generator<Pair[]> {
  const scan = new TableScan(view, [table], SLICE_BUDGET, range)
  for (let slice = scan.readSlice(); slice.length > 0; slice = scan.readSlice()) yield slice
}
