/** Options and events of persistent nodes. */

import type { KeyValue, ValueCodec } from '../../client/index.js'
import type { Known } from '../../client/internal.js'
import type { RecoveryEvents } from '../core/failure-reporter.js'
import { RELEASE_NAMES } from '../core/session/release-options.js'
import type { SessionSourceOptions } from '../core/session/resolve-session-source.js'
import type { AbsenceReason } from './key-reconciler.js'

/** Options for a {@link PersistentNode}. */
export interface PersistentNodeOptions<T> extends SessionSourceOptions {
  /**
   * `ephemeral`: the key is attached to a session's lease, and disappears with the process.
   * `persistent`: the key has no lease, and remains. Default: `ephemeral`.
   */
  readonly mode?: 'ephemeral' | 'persistent'
  /** Encoding of values. Default: JSON. */
  readonly codec?: Pick<ValueCodec<unknown, T>, 'encode'>
  /**
   * Returns whether to replace the key if another client, for example an earlier process, already
   * holds it when the node starts. Default for ephemeral keys: false, so the node waits until the
   * key is free. Default for persistent keys: true, since they never expire.
   *
   * If it throws or rejects, the node emits `error`, waiting calls fail, and it is asked again
   * after a delay.
   */
  readonly takeOver?: (holder: KeyValue) => boolean | Promise<boolean>
}

/** Names of the {@link PersistentNodeOptions}. */
export const PERSISTENT_NODE_NAMES: Known<keyof PersistentNodeOptions<unknown>> = {
  mode: true,
  codec: true,
  takeOver: true,
  sessions: true,
  ttlSeconds: true,
  ...RELEASE_NAMES,
}

/** Events of a {@link PersistentNode}. */
export interface PersistentNodeEvents extends RecoveryEvents {
  /** This process holds the key. */
  readonly present: { readonly fencingToken: number }
  /** This process does not hold the key, or cannot be sure that it does. */
  readonly absent: { readonly reason: AbsenceReason }
  /**
   * Putting the key failed with a {@link TakenError}, `LostError` or other `ConclaveError`. The put
   * is retried.
   */
  readonly error: Error
}
