/** Options and events of persistent nodes. */

import type { KeyValue, ValueCodec } from '../../client/index.js'
import type { OptionTable } from '../../client/internal.js'
import type { RecoveryEvents } from '../core/failure-reporter.js'
import { RELEASE_OPTIONS } from '../core/session/release-options.js'
import type { SessionSourceOptions } from '../core/session/resolve-session-source.js'
import type { AbsenceReason } from './key-reconciler.js'

/** Options for a {@link PersistentNode}. */
export interface PersistentNodeOptions<T> extends SessionSourceOptions {
  /**
   * With `ephemeral`, the key has a lease, and disappears after a crash. With `persistent`, it has
   * none, and survives a crash. Default: `ephemeral`.
   */
  readonly mode?: 'ephemeral' | 'persistent' | undefined
  /** Encoding of values. Default: JSON. */
  readonly codec?: Pick<ValueCodec<unknown, T>, 'encode'> | undefined
  /**
   * Function that returns whether a starting node replaces a key that another client holds. By
   * default, an ephemeral node waits, and a persistent one replaces the key.
   *
   * It is called only until the node first holds the key after `start()`, `resume()` or a reset of
   * the store. If it throws or rejects, the node emits `error`, waiting calls fail, and it is asked
   * again after a delay.
   */
  readonly takeOver?: ((holder: KeyValue) => boolean | Promise<boolean>) | undefined
}

/** The checks of the {@link PersistentNodeOptions}. */
export const PERSISTENT_NODE_OPTIONS: OptionTable<PersistentNodeOptions<unknown>> = {
  mode: true,
  codec: true,
  takeOver: true,
  sessions: true,
  ttlSeconds: true,
  ...RELEASE_OPTIONS,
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
