/** Lists a range for a watch or a cache, at one revision. */

import type { Calls } from '../calls/calls.js'
import { ConclaveError } from '../errors.js'
import type { WireRange } from '../kv/range.js'
import { RangeCursor } from '../kv/range-cursor.js'
import { nextPageSize } from '../kv/range-pieces.js'
import type { RangeResult } from '../kv/requests.js'

/** Dependencies of {@link listPages}. */
export interface ListDependencies {
  readonly calls: Calls
  /** Waits. Rejects if the client is closed or the signal is aborted. */
  sleep(ms: number, signal: AbortSignal): Promise<void>
  /**
   * Returns how many times the store has been replaced, for example by a restored backup. Revisions
   * of a previous store mean nothing in the current one.
   */
  epoch(): number
}

/** Options for {@link listPages}. */
export interface ListOptions {
  /** Revision to read; 0 for the latest. */
  readonly revision: number
  readonly keysOnly: boolean
  /** Aborts listing with `cancelled`. */
  readonly signal: AbortSignal
  /** Called when no member has responded, before the next attempt. */
  onRetry(error: ConclaveError): void
}

/** Number of keys in the first page. */
const PAGE_KEYS = 256
/** Pause after a failed call, in milliseconds. The call has already been retried by then. */
const RETRY_MS = 500

/**
 * Yields the pages of a range, at least one. Retries until a member responds.
 *
 * @throws {ConclaveError} `closed`; `compacted`, which may also happen between two pages.
 */
export async function* listPages(
  deps: ListDependencies,
  range: WireRange,
  { revision, keysOnly, signal, onRetry }: ListOptions,
): AsyncGenerator<RangeResult, void, undefined> {
  const cursor = new RangeCursor(range, { revision, keysOnly })
  let keys = PAGE_KEYS
  for (;;) {
    let page: RangeResult
    try {
      page = await cursor.readPage(deps.calls, keys, { signal })
    } catch (error) {
      const failure = ConclaveError.from(error)
      if (signal.aborted || !failure.transient) throw failure
      onRetry(failure)
      await deps.sleep(RETRY_MS, signal)
      continue
    }
    keys = nextPageSize(keys, page.kvs)
    yield page
    if (!cursor.hasMore) return
  }
}
