/**
 * Applies the limit on backlogs (wire/backlog.ts) for servers that do not, such as etcd.
 *
 * One check allows the client to write a small part of the free space, so that checks are rare and
 * a hundred clients together still leave room.
 */

import { applyJitter } from '../backoff.js'
import type { Calls } from '../calls/calls.js'
import { ConclaveError } from '../errors.js'
import { type Clock, sleep } from '../host/clock.js'
import type { Random } from '../host/random.js'
import { toKeyText } from '../kv/key-text.js'
import { prefixEnd } from '../kv/range.js'
import {
  type Backlog,
  refuseBacklog,
  refuseLongBacklog,
  USED_SHARE_MAX,
  weighBacklog,
} from '../wire/backlog.js'
import type { Init } from '../wire/codec.js'
import { BacklogTerms, type StatusResponse, type TxnRequest } from '../wire/generated/rpc.js'
import { KV, Maintenance } from '../wire/methods.js'

const MiB = 2 ** 20
/** Share of the free space that one check allows the client to write. */
const ALLOWED_SHARE = 1 / 512
/** Age at which the status of the server is read again, in milliseconds. */
const STATUS_AGE_MS_MAX = 60_000
/** Bounds on how far the size that etcd reports is behind: it commits every 100 ms. */
const UNREPORTED_MS = 500
const UNREPORTED_BYTES = 32 * MiB
/** Bounds on the size of a database in which a backlog is not measured: in all, and per key allowed. */
const ROOMY_BYTES_MAX = 64 * MiB
const ROOMY_KEY_BYTES = 150
/** Times a write's share of the free space: its longest delay, in milliseconds. */
const SPREAD_MS = 4_000
/** Bounds on the values from which the size of a backlog is estimated. */
const SAMPLE = { min: 2, max: 16, bytes: MiB }
/** Keys by which all clients together may exceed the greatest length, and the bytes for each. */
const SPARE_KEYS = 40_000
const KEY_BYTES = 4_000
/**
 * Room that a value needs, in multiples of its size. etcd's quota counts free pages too, and each
 * commit copies the last few values to new pages, which the next commits cannot reuse yet.
 */
const COPIED_VALUES = 12
const REFUSED_PREFIXES_MAX = 1_000
/** Cost of a put in addition to its key and value, as in etcd. */
const PUT_BYTES = 256

/** The database's quota and size in bytes, and the keys and values of one backlog. */
interface Usage {
  readonly quota: number
  readonly used: number
  readonly count: number
  readonly valuesBytes: number
}

/** What one client knows about the room for backlogs. */
export class BacklogRoom {
  /** The database's quota in bytes; undefined before the first check, or if none is reported. */
  quotaBytes: number | undefined
  readonly #calls: Calls
  readonly #clock: Clock
  readonly #random: Random
  /** False if the server applies the limit, or reports no quota to this user. */
  #needsChecks = true
  #statusAtMs = Number.NEGATIVE_INFINITY
  #allowedBytes = 0
  /** Recently reported sizes of the database, oldest first, each with `#sentBytes` at its time. */
  readonly #reports: { bytes: number; atMs: number; sentBytes: number }[] = []
  #sentBytes = 0
  /** Backlogs that must not use what the check of another one has allowed. */
  readonly #refused = new Set<string>()

  constructor(calls: Calls, clock: Clock, random: Random) {
    this.#calls = calls
    this.#clock = clock
    this.#random = random
  }

  /** Counts a write if it may be sent at once. Returns false if it needs a {@link check}. */
  take(txn: Init<TxnRequest>): boolean {
    const isOld = this.#isStatusOld
    if (!this.#needsChecks) {
      if (isOld) this.#readStatus().catch(() => {})
      return true
    }
    const bytes = measurePuts(txn)
    if (isOld || bytes > this.#allowedBytes) return false
    if (this.#refused.size > 0 && this.#refused.has(toKeyText(txn.backlogPrefix!))) return false
    this.#allowedBytes -= bytes
    this.#sentBytes += bytes
    return true
  }

  /** Like {@link take}, for a write that makes no check. Finds out whether later ones need any. */
  takeOrPrepare(txn: Init<TxnRequest>): boolean {
    if (this.take(txn)) return true
    if (this.#isStatusOld) this.#readStatus().catch(() => {})
    return false
  }

  /** Counts a write that needs no check, such as the result of admitted work, towards the next one. */
  spend(txn: Init<TxnRequest>): void {
    if (this.#allowedBytes > 0) this.#allowedBytes -= measurePuts(txn)
  }

  /**
   * Finds out whether there is room for a write, and counts it. Earlier writes must have ended.
   *
   * @param timeLeftShare share of the write's time limit that is left. It shortens the delay.
   * @throws {ConclaveError} `no-space`, or the error of a read that may succeed later.
   */
  async check(txn: Init<TxnRequest>, timeLeftShare: number): Promise<void> {
    const [backlog, bytes] = [toBacklog(txn), measurePuts(txn)]
    if (backlog === undefined) return
    const usage = await this.#measure(backlog, bytes)
    if (usage === undefined) return
    this.#decide(backlog, bytes, usage)
    // Clients that check at the same time do not see each other's writes, so large ones spread out.
    const share = bytes / (usage.quota - usage.used)
    if (share > ALLOWED_SHARE) {
      const spreadMs = SPREAD_MS * Math.min(0.5, share) * timeLeftShare
      await sleep(this.#clock, applyJitter(spreadMs, 'full', this.#random))
      const later = (await this.#measure(backlog, bytes)) ?? usage
      const used = Math.max(later.used, usage.used + later.valuesBytes - usage.valuesBytes)
      this.#decide(backlog, bytes, { ...later, used })
    }
    this.#sentBytes += bytes
  }

  get #isStatusOld(): boolean {
    return this.#clock.now() - this.#statusAtMs > STATUS_AGE_MS_MAX
  }

  async #measure(backlog: Backlog, writeBytes: number): Promise<Usage | undefined> {
    const status = await this.#readStatus()
    if (status === undefined) return undefined
    const quota = status.dbSizeQuota
    const reported = this.#addUnreported(status.dbSizeInUse)
    const roomyBytes = Math.min(quota / 8, ROOMY_BYTES_MAX, ROOMY_KEY_BYTES * backlog.terms.keysMax)
    const isRoomy = reported + UNREPORTED_BYTES < roomyBytes
    const parts = isRoomy ? [] : listParts(backlog)
    const samples = await Promise.all(parts.map((part) => this.#estimateBacklog(part, writeBytes)))
    const add = (field: 'count' | 'bytes') =>
      samples.reduce((sum, one) => sum + (one?.[field] ?? 0), 0)
    const valuesBytes = Math.min(add('bytes'), reported + UNREPORTED_BYTES)
    return { quota, used: Math.max(reported, valuesBytes), count: add('count'), valuesBytes }
  }

  /** Refuses a write, or sets how much may follow it without a check. */
  #decide(
    { prefix, terms }: Backlog,
    bytes: number,
    { quota, used, count, valuesBytes }: Usage,
  ): void {
    const [total, keysLeft] = [used + bytes, terms.keysMax - count]
    const backlog = weighBacklog(count, valuesBytes, { prefix, terms })
    const copies = Math.min(COPIED_VALUES * bytes, 2 * total)
    if (
      keysLeft <= 0 ||
      Math.max(backlog, copies) > quota - total ||
      total > USED_SHARE_MAX * quota
    ) {
      if (this.#refused.size >= REFUSED_PREFIXES_MAX) this.#refused.clear()
      this.#refused.add(toKeyText(prefix))
      if (keysLeft <= 0) throw ConclaveError.from(refuseLongBacklog(count, terms.keysMax))
      const shortage = { name: 'database', quota, total, count, backlog, copies } as const
      throw ConclaveError.from(refuseBacklog('Data and history', shortage))
    }
    this.#refused.delete(toKeyText(prefix))
    this.#allowedBytes =
      ALLOWED_SHARE * Math.min(quota - total, (keysLeft + SPARE_KEYS) * KEY_BYTES)
  }

  /** Returns undefined if the client has nothing to check. */
  async #readStatus(): Promise<StatusResponse | undefined> {
    this.#statusAtMs = this.#clock.now()
    const status = await this.#calls
      .call(Maintenance.status, { asksAboutBacklogs: true }, 'read')
      .catch(ignoreRefusal)
    this.quotaBytes = status && status.dbSizeQuota > 0 ? status.dbSizeQuota : undefined
    this.#needsChecks = status !== undefined && !status.limitsBacklogs && status.dbSizeQuota > 0
    return this.#needsChecks ? status : undefined
  }

  /** The database has at least a recently reported size, plus all that was sent since then. */
  #addUnreported(bytes: number): number {
    const atMs = this.#clock.now()
    const reports = this.#reports
    reports.push({ bytes, atMs, sentBytes: this.#sentBytes })
    // The writes that followed a report are only known to have ended by the next one.
    while (reports.length > 1 && atMs - reports[1]!.atMs > UNREPORTED_MS) reports.shift()
    // After a compaction, the earlier sizes are too large.
    const sizes = reports.map((one) => Math.min(one.bytes, bytes) + this.#sentBytes - one.sentBytes)
    return Math.max(...sizes)
  }

  /** Returns undefined if the backlog is empty, or the user may not read it. */
  async #estimateBacklog(key: Uint8Array, writeBytes: number) {
    const limit = Math.max(SAMPLE.min, Math.min(SAMPLE.max, Math.floor(SAMPLE.bytes / writeBytes)))
    const found = await this.#calls
      .call(KV.range, { key, rangeEnd: prefixEnd(key), limit }, 'read')
      .catch(ignoreRefusal)
    if (!found?.kvs.length) return undefined
    const { kvs, count } = found
    const sampledBytes = kvs.reduce((sum, { value }) => sum + value.length, 0)
    return { count, bytes: (count * sampledBytes) / kvs.length }
  }
}

/** Returns undefined without valid terms. A member rejects malformed ones, and etcd ignores them. */
function toBacklog({ backlogPrefix, backlogTerms }: Init<TxnRequest>): Backlog | undefined {
  if (!backlogTerms?.length) return undefined
  try {
    return { prefix: backlogPrefix!, terms: BacklogTerms.decode(backlogTerms) }
  } catch {
    return undefined
  }
}

/** A client can sample only the first values of a range, so it reads each part separately. */
function listParts({ prefix, terms: { parts } }: Backlog): Uint8Array[] {
  return parts.length === 0 ? [prefix] : parts.map((part) => Buffer.concat([prefix, part]))
}

/** A user or a proxy that cannot make a read must still be able to write. */
function ignoreRefusal(error: ConclaveError): undefined {
  if (error.transient) throw error
  return undefined
}

/** Returns the size of the puts in the larger branch. */
function measurePuts({ success, failure }: Init<TxnRequest>): number {
  return Math.max(measureBranch(success), measureBranch(failure))
}

function measureBranch(ops: Init<TxnRequest>['success'] = []): number {
  let bytes = 0
  for (const { requestPut: put, requestTxn } of ops) {
    if (put) bytes += PUT_BYTES + (put.key?.length ?? 0) + (put.value?.length ?? 0)
    else if (requestTxn) bytes += measurePuts(requestTxn)
  }
  return bytes
}
