/** Maintains members: status, alarms, checksums, snapshots, leadership transfers and downgrades. */

import type { Calls } from '../calls/calls.js'
import {
  checkFunction,
  checkInteger,
  checkList,
  checkNotNegative,
  checkString,
  toCount,
} from '../checks.js'
import type { Connection } from '../connection/connection.js'
import { describeValue } from '../describe-value.js'
import { ConclaveError, createError, invalidArgument } from '../errors.js'
import { writeFileAtomically } from '../host/files/write-file-atomically.js'
import { withToJson } from '../kv/json-form.js'
import { checkOptions, checkRequestOptions } from '../kv/request-checks.js'
import { type Header, toHeader } from '../kv/requests.js'
import { SERVICE_NAMES, SNAPSHOT_NAMES } from '../options/names.js'
import type { RequestOptions } from '../options/request-options.js'
import { withTimeLeft } from '../options/time-left.js'
import type { RevisionAtResponse } from '../wire/generated/history.js'
import { AlarmAction, AlarmType, DowngradeAction } from '../wire/generated/rpc.js'
import { History, Maintenance } from '../wire/methods.js'
import { askHistory } from './ask-history.js'
import { toMemberId } from './cluster.js'
import { EndpointProbe } from './endpoint-probe.js'
import { findConclaveVersion, sumMetrics } from './member-metrics.js'
import { type SnapshotChunk, type SnapshotOptions, takeSnapshot } from './snapshot.js'

/** Members accept this many revisions in one request for their times. */
const REVISIONS_PER_CALL = 10_000

/** Status of a member. */
export interface MemberStatus {
  /** etcd version that the member implements. */
  readonly version: string
  /** Version of the storage format. Empty if the member is older than etcd 3.6. */
  readonly storageVersion: string
  /** Size of the database file in bytes. */
  readonly dbSizeBytes: number
  /** Bytes of the database file that are in use. */
  readonly dbSizeInUseBytes: number
  /** Database quota in bytes. 0 if the member is older than etcd 3.6. */
  readonly dbSizeQuotaBytes: number
  /** Member id of the leader; 0n if the member knows of no leader. */
  readonly leader: bigint
  readonly raftTerm: number
  readonly raftIndex: number
  readonly raftAppliedIndex: number
  readonly isLearner: boolean
  /** Active problems, such as alarms. */
  readonly errors: string[]
  /** `memberId` is the member that responded. */
  readonly header: Header
}

/** Alarm that a member has raised. */
export interface Alarm {
  readonly memberId: bigint
  /**
   * `no-space`: the database or the memory is full. `corrupt`: the member's data differs from that
   * of other members.
   */
  readonly kind: 'no-space' | 'corrupt' | 'unknown'
}

/** Checksum of a member's database file. It may differ between members with the same data. */
export interface DatabaseHash {
  readonly hash: number
  /** `memberId` is the member that responded. */
  readonly header: Header
}

/**
 * Checksum of a member's keys and their history. Healthy members return the same checksum for the
 * same `hashRevision` and `compactRevision`.
 */
export interface KeysHash {
  readonly hash: number
  /** Highest revision included. 0 if the member is older than etcd 3.6. */
  readonly hashRevision: number
  /** Revision up to which the history has been compacted; 0 or less if it never was. */
  readonly compactRevision: number
  /** `memberId` is the member that responded. */
  readonly header: Header
}

/** Result of saving a snapshot to a file. */
export interface SavedSnapshot {
  /** Size of the file: the database, then a SHA-256 digest of 32 bytes. */
  readonly bytes: number
  /** Version of the storage format. Empty if the member is older than etcd 3.6. */
  readonly version: string
}

/**
 * Maintains individual members of the cluster.
 *
 * An `endpoint` argument must be one of the client's endpoints. The call goes only to that member
 * and is not retried.
 *
 * @example
 * for (const endpoint of client.endpoints) {
 *   const { version, dbSizeInUseBytes, errors } = await client.maintenance.status(endpoint)
 *   console.log(endpoint, version, dbSizeInUseBytes, errors)
 * }
 */
export class MaintenanceClient {
  readonly #connection: Connection
  readonly #calls: Calls

  constructor(connection: Connection, calls: Calls) {
    this.#connection = connection
    this.#calls = calls
  }

  /**
   * Returns the status of a member.
   *
   * @param endpoint default: the endpoint in use.
   */
  async status(endpoint?: string, options: RequestOptions = {}): Promise<MemberStatus> {
    checkRequestOptions(options, 'maintenance.status()')
    const { status } = Maintenance
    const response = await this.#calls.call(status, {}, 'read', { ...options, endpoint })
    return withToJson({
      version: response.version,
      storageVersion: response.storageVersion,
      dbSizeBytes: response.dbSize,
      dbSizeInUseBytes: response.dbSizeInUse,
      dbSizeQuotaBytes: response.dbSizeQuota,
      leader: response.leader,
      raftTerm: response.raftTerm,
      raftIndex: response.raftIndex,
      raftAppliedIndex: response.raftAppliedIndex,
      isLearner: response.isLearner,
      errors: response.errors,
      header: toHeader(response.header),
    })
  }

  /**
   * Reads metrics from a member's `/metrics`, over HTTP with the client's TLS settings.
   *
   * @param names such as `process_resident_memory_bytes`.
   * @returns the sum of each metric over its labels. Metrics that the member lacks are left out.
   * @throws {ConclaveError} `unimplemented` (a custom transport, or no such path), `unavailable`
   *   (also if the port serves only gRPC, or more than 8 MiB), `deadline-exceeded`.
   */
  async memberMetrics<Name extends string>(
    endpoint: string,
    names: readonly Name[],
    options: RequestOptions = {},
  ): Promise<Partial<Record<Name, number>>> {
    checkRequestOptions(options, 'maintenance.memberMetrics()')
    checkString(endpoint, 'endpoint')
    checkList(names, 'names')
    for (const name of names) checkString(name, 'each of names')
    return sumMetrics(await this.#connection.getText(endpoint, '/metrics', options), names)
  }

  /**
   * Returns the version of conclave that a member runs; {@link status} has that of etcd's API.
   * Undefined for etcd. Throws the same errors as {@link memberMetrics}.
   */
  async conclaveVersion(
    endpoint: string,
    options: RequestOptions = {},
  ): Promise<string | undefined> {
    checkRequestOptions(options, 'maintenance.conclaveVersion()')
    checkString(endpoint, 'endpoint')
    return findConclaveVersion(await this.#connection.getText(endpoint, '/metrics', options))
  }

  /** @internal Returns the requests with which the checks of a cluster ask one endpoint. */
  probe(endpoint: string, options: RequestOptions): EndpointProbe {
    return new EndpointProbe(this.#connection, endpoint, options)
  }

  /** Returns all active alarms. The request adds an entry to the log, and needs a quorum. */
  async alarms(options: RequestOptions = {}): Promise<Alarm[]> {
    const request = { action: AlarmAction.GET, alarm: AlarmType.NONE }
    const { alarms } = await this.#calls.call(
      Maintenance.alarm,
      request,
      'read',
      checkRequestOptions(options, 'maintenance.alarms()'),
    )
    return alarms.map(({ memberID, alarm }) =>
      withToJson({ memberId: memberID, kind: toAlarmKind(alarm) }),
    )
  }

  /**
   * Clears alarms once their cause has been removed, so that writes are accepted again. A member
   * that still exceeds its quota raises its alarm again on the next write.
   *
   * conclave clears `no-space` by itself. On etcd, first delete keys, call `kv.compact` with the
   * current revision and `physical`, and {@link defragment} each member.
   *
   * @param alarm one of the alarms returned by {@link alarms}. Default: all of them.
   * @returns the cleared alarms.
   * @throws {ConclaveError} `outcome-unknown`.
   */
  async disarm(alarm?: Alarm, options: RequestOptions = {}): Promise<Alarm[]> {
    const left = withTimeLeft(this.#connection.clock, options)
    const known = async () => (await this.alarms(left)).filter(({ kind }) => kind !== 'unknown')
    if (alarm !== undefined && (typeof alarm !== 'object' || alarm === null))
      throw invalidArgument(
        `The alarm must be one returned by maintenance.alarms(), not ${describeValue(alarm)}.`,
      )
    const disarmed = alarm === undefined ? await known() : [alarm]
    for (const { memberId, kind } of disarmed) {
      const request = {
        action: AlarmAction.DEACTIVATE,
        memberID: memberId,
        alarm: toAlarmType(kind),
      }
      await this.#calls.call(
        Maintenance.alarm,
        request,
        'write',
        checkRequestOptions(left, 'maintenance.disarm()'),
      )
    }
    return disarmed
  }

  /**
   * Defragments a member's database, which returns free space to the file system. An etcd member
   * serves no requests in the meantime, so defragment one member at a time, the leader last.
   *
   * @param options.timeoutMs set it higher than the default: the whole database is rewritten.
   * @throws {ConclaveError} `outcome-unknown`.
   */
  async defragment(endpoint: string, options: RequestOptions = {}): Promise<void> {
    checkRequestOptions(options, 'maintenance.defragment()')
    checkString(endpoint, 'endpoint')
    await this.#calls.call(Maintenance.defragment, {}, 'write', { ...options, endpoint })
  }

  /**
   * Returns a checksum of a member's database file.
   *
   * @param endpoint default: the endpoint in use.
   */
  async hash(endpoint?: string, options: RequestOptions = {}): Promise<DatabaseHash> {
    checkRequestOptions(options, 'maintenance.hash()')
    const { hash } = Maintenance
    const response = await this.#calls.call(hash, {}, 'read', { ...options, endpoint })
    return { hash: response.hash, header: toHeader(response.header) }
  }

  /**
   * Returns a checksum of a member's keys and their history, to compare members.
   *
   * @param endpoint default: the endpoint in use.
   * @param options.revision highest revision to include. Default: the latest.
   * @throws {ConclaveError} `compacted`, `future-revision`.
   */
  async hashKv(
    endpoint?: string,
    options: RequestOptions & { readonly revision?: number | undefined } = {},
  ): Promise<KeysHash> {
    checkOptions(options, SERVICE_NAMES.hashKv, 'maintenance.hashKv()')
    const request = { revision: toCount(options.revision, 'revision') }
    const { hashKV } = Maintenance
    const response = await this.#calls.call(hashKV, request, 'read', { ...options, endpoint })
    const { hash, hashRevision, compactRevision } = response
    return { hash, hashRevision, compactRevision, header: toHeader(response.header) }
  }

  /**
   * Returns when revisions were written, in milliseconds since 1970 on the clock of a member.
   * Recent times are usually accurate to about a second, old ones to about 1% of their age.
   *
   * With the default election timeout, the error is at most about 4 s or 2% of the age. A member
   * has no times for restored revisions, for its last 5 s before a crash, or for times that lay in
   * the future after its clock was set back. The client then asks its other endpoints.
   *
   * @example
   * const { revision } = await client.kv.put('color', 'green')
   * const [writtenAtMs] = await client.maintenance.revisionTimes([revision])
   *
   * @returns one time for each revision. It is undefined if no member that responds has a record
   *   of it, and always on etcd and on members that do not record times.
   */
  async revisionTimes(
    revisions: readonly number[],
    options: RequestOptions = {},
  ): Promise<(number | undefined)[]> {
    checkRequestOptions(options, 'maintenance.revisionTimes()')
    checkList(revisions, 'revisions')
    for (const revision of revisions) checkInteger(revision, 'revision', 0)
    const times: (number | undefined)[] = []
    try {
      for (let at = 0; at < revisions.length; at += REVISIONS_PER_CALL) {
        const request = { revisions: revisions.slice(at, at + REVISIONS_PER_CALL) }
        const { timesMs } = await askHistory(this.#connection, this.#calls, options, {
          method: History.revisionTimes,
          request,
          isComplete: (known) => !known.timesMs.includes(0),
          merge: (known, other) => ({
            ...known,
            timesMs: known.timesMs.map((timeMs, i) => timeMs || (other.timesMs[i] ?? 0)),
          }),
        })
        for (const timeMs of timesMs) times.push(timeMs === 0 ? undefined : timeMs)
      }
    } catch (error) {
      if (!(error instanceof ConclaveError) || error.code !== 'unimplemented') throw error
    }
    return revisions.map((_, position) => times[position])
  }

  /**
   * Returns the revision that was current at a time, as accurately as {@link revisionTimes}. The
   * revision may have been compacted since.
   *
   * @param timeMs milliseconds since 1970.
   * @returns undefined if no member that responds has a record of that time.
   * @throws {ConclaveError} `unimplemented` on etcd and on members that do not record times.
   */
  async revisionAt(timeMs: number, options: RequestOptions = {}): Promise<number | undefined> {
    checkRequestOptions(options, 'maintenance.revisionAt()')
    checkNotNegative(timeMs, 'timeMs')
    const { revision } = await this.readHistoryAt(timeMs, options)
    return revision === 0 ? undefined : revision
  }

  /** @internal Like {@link revisionAt}, but also returns how far back the history reaches. */
  readHistoryAt(timeMs: number, options: RequestOptions): Promise<RevisionAtResponse> {
    return askHistory(this.#connection, this.#calls, options, {
      method: History.revisionAt,
      request: { timeMs: Math.min(Math.floor(timeMs), Number.MAX_SAFE_INTEGER) },
      isComplete: (known) => known.revision > 0,
      merge: (known, other) => (other.revision > 0 ? other : known),
    })
  }

  /**
   * Streams a copy of a member's database in the format that `etcdctl snapshot restore` reads. The
   * member sends no faster than the caller reads.
   *
   * Do not use the copy unless the iteration ends without an error: only then is it complete and
   * its checksum verified.
   *
   * @throws {ConclaveError} `snapshot-damaged` (incomplete, or wrong checksum), `unavailable`,
   *   `deadline-exceeded`, `cancelled`, `closed`.
   */
  snapshot(options: SnapshotOptions = {}): AsyncGenerator<SnapshotChunk, void, undefined> {
    checkOptions(options, SNAPSHOT_NAMES.snapshot, 'maintenance.snapshot()')
    return takeSnapshot(this.#connection, options)
  }

  /**
   * Saves a {@link snapshot} to a file. The file is written under a temporary name, synced and
   * renamed, so `path` never contains an incomplete snapshot. Only its owner can read it.
   *
   * @example
   * await client.maintenance.saveSnapshot('backup.db', {
   *   onProgress: ({ receivedBytes }) => console.log(`${receivedBytes} bytes received`),
   * })
   *
   * @param options.onProgress called after each chunk.
   * @throws {ConclaveError} the same codes as {@link snapshot}, and `file-not-written` with the
   *   system error as `cause`.
   */
  async saveSnapshot(
    path: string,
    options: SnapshotOptions & {
      readonly onProgress?: ((chunk: SnapshotChunk) => void) | undefined
    } = {},
  ): Promise<SavedSnapshot> {
    checkOptions(options, SNAPSHOT_NAMES.saveSnapshot, 'maintenance.saveSnapshot()')
    if (typeof path !== 'string' || path === '')
      throw invalidArgument(`The path must be a non-empty string, not ${describeValue(path)}.`)
    if (options.onProgress !== undefined) checkFunction(options.onProgress, 'onProgress')
    let last: SnapshotChunk | undefined
    const chunks = takeSnapshot(this.#connection, options)
    async function* readWithProgress(): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        yield chunk.bytes
        last = chunk
        options.onProgress?.(chunk)
      }
    }
    try {
      await writeFileAtomically(path, readWithProgress())
    } catch (error) {
      if (error instanceof ConclaveError || !isSystemError(error)) throw error
      const message = `Could not write '${path}': ${error.message}.`
      throw new ConclaveError('file-not-written', message, { cause: error })
    }
    return { bytes: last?.receivedBytes ?? 0, version: last?.version ?? '' }
  }

  /**
   * Transfers leadership to another member. The current leader must be one of the client's
   * endpoints.
   *
   * @param id the new leader. If it is already the leader, nothing happens.
   * @throws {ConclaveError} `not-leader` (no endpoint is the leader), `invalid-argument` (not a
   *   member, or a learner), `outcome-unknown` (the member did not take over in time).
   */
  async moveLeader(id: bigint, options: RequestOptions = {}): Promise<void> {
    checkRequestOptions(options, 'maintenance.moveLeader()')
    const request = { targetID: toMemberId(id) }
    const left = withTimeLeft(this.#connection.clock, options)
    const leader = await this.#leaderEndpoint(left)
    const { moveLeader } = Maintenance
    await this.#calls.call(moveLeader, request, 'write', { ...left, endpoint: leader })
  }

  /**
   * Checks whether the cluster can be downgraded to the given version.
   *
   * @param version such as `3.5`.
   * @returns the current cluster version.
   * @throws {ConclaveError} `invalid-argument` (the cluster cannot be downgraded to this version),
   *   `failed-precondition` (a downgrade is in progress), `unimplemented` (servers older than etcd
   *   3.6, and conclave servers).
   */
  async validateDowngrade(version: string, options: RequestOptions = {}): Promise<string> {
    return this.#downgrade(
      DowngradeAction.VALIDATE,
      toVersion(version),
      'read',
      checkRequestOptions(options, 'maintenance.validateDowngrade()'),
    )
  }

  /**
   * Enables a downgrade: members can then be restarted with the older version, one by one.
   *
   * @param version such as `3.5`.
   * @returns the current cluster version.
   * @throws {ConclaveError} the same codes as {@link validateDowngrade}, and `outcome-unknown`.
   */
  async enableDowngrade(version: string, options: RequestOptions = {}): Promise<string> {
    return this.#downgrade(
      DowngradeAction.ENABLE,
      toVersion(version),
      'write',
      checkRequestOptions(options, 'maintenance.enableDowngrade()'),
    )
  }

  /**
   * Cancels a downgrade that was enabled with {@link enableDowngrade}.
   *
   * @returns the current cluster version.
   * @throws {ConclaveError} `failed-precondition` (no downgrade is in progress), `unimplemented`,
   *   `outcome-unknown`.
   */
  async cancelDowngrade(options: RequestOptions = {}): Promise<string> {
    return this.#downgrade(
      DowngradeAction.CANCEL,
      '',
      'write',
      checkRequestOptions(options, 'maintenance.cancelDowngrade()'),
    )
  }

  async #downgrade(
    action: DowngradeAction,
    version: string,
    intent: 'read' | 'write',
    options: RequestOptions,
  ): Promise<string> {
    const { downgrade } = Maintenance
    return (await this.#calls.call(downgrade, { action, version }, intent, options)).version
  }

  /** Finds the endpoint of the leader. @throws {ConclaveError} `not-leader`. */
  async #leaderEndpoint(options: RequestOptions): Promise<string> {
    const addresses = this.#connection.endpoints.all.map(({ address }) => address)
    const responses = await Promise.allSettled(
      addresses.map((address) => this.status(address, options)),
    )
    for (const [i, response] of responses.entries())
      if (
        response.status === 'fulfilled' &&
        response.value.header.memberId === response.value.leader
      )
        return addresses[i]!
    const failed = responses.find((response) => response.status === 'rejected')
    if (failed !== undefined && responses.every(({ status }) => status === 'rejected'))
      throw failed.reason
    throw createError('not-leader', failed && { cause: failed.reason })
  }
}

function toAlarmKind(alarm: AlarmType): Alarm['kind'] {
  if (alarm === AlarmType.NOSPACE) return 'no-space'
  return alarm === AlarmType.CORRUPT ? 'corrupt' : 'unknown'
}

function toAlarmType(kind: Alarm['kind']): AlarmType {
  if (kind === 'no-space') return AlarmType.NOSPACE
  if (kind === 'corrupt') return AlarmType.CORRUPT
  throw invalidArgument(
    `The kind of the alarm must be 'no-space' or 'corrupt', not ${describeValue(kind)}.`,
  )
}

function toVersion(version: unknown): string {
  if (typeof version === 'string' && /^\d+\.\d+(\.\d+)?$/.test(version)) return version
  throw invalidArgument(
    `The version must be a string such as '3.5', not ${describeValue(version)}.`,
  )
}

/**
 * Whether the operating system reported the error. `instanceof Error` would be false for errors
 * from another realm, such as a `vm` context.
 */
function isSystemError(error: unknown): error is Error {
  return typeof error === 'object' && error !== null && 'syscall' in error
}
