/** Recognizes a store by a key-value pair that the client has seen in it. */

import { ConclaveError } from '../errors.js'
import { isUnbounded } from '../kv/range.js'
import type { Init } from '../wire/codec.js'
import type { Event, KeyValue } from '../wire/generated/kv.js'
import type {
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from '../wire/generated/rpc.js'
import type { Method } from '../wire/method.js'
import { KV } from '../wire/methods.js'

/** Dependencies of a {@link StoreFingerprint}. */
export interface FingerprintDependencies {
  /** Executes a linearizable read. */
  read(request: Init<RangeRequest>): Promise<RangeResponse>
  /** Waits. Rejects if the client is closed. */
  sleep(ms: number): Promise<void>
}

/** Result of {@link StoreFingerprint.check}. */
export interface FingerprintResult {
  readonly header: ResponseHeader
  /** False: the store has a different history. Undefined: unknown. */
  readonly isSame: boolean | undefined
}

interface SeenKeyValue {
  readonly key: Uint8Array
  readonly modRevision: number
  /** Start of the value, of at most {@link VALUE_BYTES_MAX} bytes. */
  readonly value: Uint8Array
  readonly valueLength: number
}

/** Only this many bytes of a value are compared. */
const VALUE_BYTES_MAX = 256
/** Upper bound on the key-value pairs that one check reads. */
const CHECKED_MAX = 4
/** Pause before a failed read is retried, in milliseconds. */
const RETRY_MS = 500

/** Key to read if the client has not read or watched any other. */
const DEFAULT_KEY = Uint8Array.of(0)

/**
 * Remembers a key-value pair, and checks whether the store still has it. The value at a revision
 * never changes, so a read at that revision reveals whether the store has a different history, even
 * if it has reached a higher revision.
 */
export class StoreFingerprint {
  readonly #deps: FingerprintDependencies
  #seen: SeenKeyValue | undefined
  /** What the client had seen at each break since the last check, oldest first. */
  #seenAtBreaks: SeenKeyValue[] = []
  /** Key that the client has permission to read. */
  #readableKey: Uint8Array = DEFAULT_KEY

  constructor(deps: FingerprintDependencies) {
    this.#deps = deps
  }

  /**
   * Keeps the current key-value pair for the checks until {@link unfreeze} is called. Used after a
   * stream has broken, when responses may come from another store. The store may also be replaced
   * at a later break, so each break adds a pair.
   */
  freeze(): void {
    const kept = this.#seenAtBreaks
    if (this.#seen === undefined || kept.at(-1) === this.#seen) return
    if (kept.push(this.#seen) > CHECKED_MAX) kept.splice(1, 1)
  }

  /**
   * Drops the kept key-value pairs. Called when it is known whether the store was replaced.
   */
  unfreeze(): void {
    this.#seenAtBreaks = []
  }

  /** Sets a key that the client has permission to read. */
  setReadableKey(key: Uint8Array): void {
    this.#readableKey = key
  }

  /** Remembers a key-value pair that was read or written. */
  rememberResponse(
    { path }: Pick<Method<unknown, unknown>, 'path'>,
    request: object,
    response: unknown,
  ) {
    if (path === KV.range.path) {
      const { key, keysOnly } = request as Init<RangeRequest>
      const [kv] = (response as RangeResponse).kvs
      if (key !== undefined) this.setReadableKey(key)
      if (kv !== undefined && keysOnly !== true) this.remember(kv)
    } else if (path === KV.put.path)
      this.#rememberPut(request as Init<PutRequest>, (response as PutResponse).header)
    else if (path === KV.txn.path) {
      const { success = [], failure = [], rebase } = request as Init<TxnRequest>
      const { succeeded, header, responses } = response as TxnResponse
      // A rebased put has written another value than the request has.
      const replaced = rebase ? responses[0]?.responsePut?.prevKv : undefined
      if (replaced !== undefined) return this.remember(replaced)
      const ops = succeeded ? success : failure
      const put = ops.find((one) => one.requestPut !== undefined)?.requestPut
      if (put !== undefined && !ops.some(mayUndoPut)) this.#rememberPut(put, header)
    }
  }

  /**
   * Remembers a key-value pair if it is newer than the current one. Copies its bytes, since the
   * program may modify them.
   */
  remember({ key, value, modRevision }: Pick<KeyValue, 'key' | 'value' | 'modRevision'>): void {
    if (modRevision <= (this.#seen?.modRevision ?? 0)) return
    this.#seen = {
      key: Buffer.from(key),
      modRevision,
      value: Buffer.from(value.subarray(0, VALUE_BYTES_MAX)),
      valueLength: value.length,
    }
  }

  /**
   * Remembers the last event if it is a put.
   *
   * @param events must include deletions and end with a whole revision, because a transaction can
   *   delete a key that it has put.
   */
  rememberEvents(events: readonly Event[]): void {
    const { kv, type } = events[events.length - 1]!
    if (type === 0 && kv !== undefined) this.remember(kv)
  }

  /** Forgets the key-value pair after a reset. */
  forget(): void {
    this.#seen = undefined
    this.unfreeze()
  }

  /**
   * Reads the key-value pairs again at their revisions. Returns undefined if the server sends no
   * header.
   *
   * @throws {ConclaveError} `closed`, `permission-denied`.
   */
  async check(): Promise<FingerprintResult | undefined> {
    const [first = this.#seen, ...others] = this.#seenAtBreaks
    let result = await this.#checkPair(first)
    for (const seen of others) if (result?.isSame !== false) result = await this.#checkPair(seen)
    return result
  }

  async #checkPair(pair: SeenKeyValue | undefined): Promise<FingerprintResult | undefined> {
    let seen = pair
    let lacksRevision = false
    if (seen !== undefined)
      try {
        const { key, modRevision: revision } = seen
        const { header, kvs } = await this.#read({ key, revision })
        return header && { header, isSame: isSame(seen, kvs[0]) }
      } catch (error) {
        const { code } = error as ConclaveError
        // The user may have permission only to write this key.
        if (code === 'permission-denied') seen = undefined
        else if (code === 'future-revision') lacksRevision = true
        else if (code !== 'compacted') throw error
      }
    // An error has no header with the store's revision, so the latest state is read as well.
    const { header, kvs } = await this.#read({ key: seen?.key ?? this.#readableKey })
    if (lacksRevision) return header && { header, isSame: false }
    // If the key has been changed or deleted since then, the read proves nothing.
    const isOlder = seen !== undefined && kvs[0] && kvs[0].modRevision <= seen.modRevision
    return header && { header, isSame: seen && isOlder ? isSame(seen, kvs[0]) : undefined }
  }

  #rememberPut(
    { key, value, ignoreValue }: Init<PutRequest>,
    header: ResponseHeader | undefined,
  ): void {
    if (key === undefined || value === undefined || ignoreValue || header === undefined) return
    this.remember({ key, value, modRevision: header.revision })
  }

  async #read(request: Init<RangeRequest>): Promise<RangeResponse> {
    for (;;) {
      try {
        return await this.#deps.read(request)
      } catch (error) {
        if (!ConclaveError.from(error).transient) throw error
      }
      await this.#deps.sleep(RETRY_MS)
    }
  }
}

/** Servers refuse a deletion that covers a put of the same branch, unless its range has no end. */
function mayUndoPut({ requestDeleteRange, requestTxn }: Init<RequestOp>): boolean {
  if (requestTxn === undefined) return isUnbounded(requestDeleteRange?.rangeEnd)
  const { success = [], failure = [] } = requestTxn
  return success.some(mayUndoPut) || failure.some(mayUndoPut)
}

function isSame(seen: SeenKeyValue, kv: KeyValue | undefined): boolean {
  if (kv === undefined) return false
  return (
    kv.modRevision === seen.modRevision &&
    kv.value.length === seen.valueLength &&
    Buffer.compare(kv.value.subarray(0, VALUE_BYTES_MAX), seen.value) === 0
  )
}
