/** What the recipes of a coordinator need from it. */

import type { Keyspace } from '../../client/index.js'
import type { TtlLeases } from '../../client/internal.js'
import type { OutageBuffer } from '../core/outage/outage-buffer.js'
import type { RunningCallbacks } from './running-callbacks.js'

/** A coordinator, seen from its recipes. */
export interface Owner {
  readonly client: Keyspace
  readonly ttlLeases: TtlLeases
  /** Undefined without `outageMsMax`. */
  readonly buffer: OutageBuffer | undefined
  /** The callbacks for which closing waits. */
  readonly handlers: RunningCallbacks
  /** Throws once closing waits for the last callbacks. @throws {ConclaveError} `closed`. */
  checkMayHold(): void
  /** Throws once closing has ended. @throws {ConclaveError} `closed`. */
  checkOpen(): void
  /** Calls the listener when closing has ended. Returns a function that removes it. */
  onClosed(listener: () => void): () => void
}
