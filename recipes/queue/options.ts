/** The options of a queue and of its calls. */

import type { ValueCodec } from '../../client/index.js'
import type { Known } from '../../client/internal.js'
import type { SessionOptions } from '../core/session/options.js'
import { RELEASE_NAMES, type ReleaseOptions } from '../core/session/release-options.js'
import { WAIT_NAMES, type WaitOptions } from '../core/waiting/wait-context.js'
import { WAIT_LIMIT_NAMES, type WaitLimitOptions } from '../core/waiting/wait-limit.js'
import { ITEM_NAMES } from './producer/new-item.js'
import type { KeepOptions } from './store/keep.js'
import type { RetryOptions } from './worker/retry-rule.js'

/** Options for a {@link Queue}. */
export interface QueueOptions<Out = unknown, In = Out>
  extends RetryOptions,
    ReleaseOptions,
    Pick<SessionOptions, 'ttlSeconds' | 'marginMs' | 'blockedMsMax' | 'owner'> {
  /**
   * How values are stored. Default: JSON.
   *
   * If the codec rejects a value, the consumer logs a warning, and other consumers try it. When
   * none is left, the attempt counts as failed.
   *
   * If `decode` is async, `value` is a promise. A consumer starts the handler once it has resolved,
   * and treats a rejection as above. After `claim`, `receive`, `get` and `dead.list`, await it
   * yourself: it rejects with `invalid-value`.
   */
  readonly codec?: ValueCodec<Out, In>
  /**
   * Upper bound on ready, delayed and claimed items; dead letters do not count. It is exact if all
   * producers set the same value. Default: no limit.
   *
   * Near the limit, an enqueue takes one more round trip to count the items. While the queue is
   * full, it needs a watch.
   */
  readonly lengthMax?: number
  /**
   * How long the id of an enqueued item is remembered, in seconds: an integer from 10 to 86,400. It
   * may be remembered for up to twice as long. This also limits how long an enqueue is retried.
   * With 0, an id is free as soon as its item is done or cancelled. Default: 60.
   */
  readonly dedupSeconds?: number
  /** Which finished items and dead letters stay. A consumer's option comes before a producer's. */
  readonly keep?: KeepOptions
}

export const QUEUE_OPTION_NAMES: Known<keyof QueueOptions<unknown, unknown>> = {
  codec: true,
  lengthMax: true,
  dedupSeconds: true,
  keep: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  backoffMs: true,
  ttlSeconds: true,
  ...RELEASE_NAMES,
  marginMs: true,
  blockedMsMax: true,
  owner: true,
}

/** Options for {@link Queue.enqueue}. */
export interface EnqueueOptions extends WaitOptions {
  /**
   * Whether to fail or to wait for room, at `lengthMax` (`QueueFullError`) and when the store has
   * no room for the queue (`no-space`). Default: `fail`, or `wait` for an enqueue with `waitMs`.
   *
   * A call that does not wait for room and has no `timeoutMs` fails once the cluster has not
   * responded for the client's `timeoutMs`.
   */
  readonly whenFull?: 'fail' | 'wait'
  /**
   * How long to wait for room, in milliseconds; 0 does not wait. The call then fails with
   * `deadline-exceeded`. Beside it, `timeoutMs` limits only how long the cluster may be silent.
   * Default with `whenFull: 'wait'`: no limit.
   */
  readonly waitMs?: number | undefined
}

export const ENQUEUE_NAMES: Known<keyof EnqueueOptions> = {
  whenFull: true,
  waitMs: true,
  signal: true,
  timeoutMs: true,
}

export const ENQUEUE_ITEM_NAMES = { ...ITEM_NAMES, ...ENQUEUE_NAMES }

export const NEW_ITEM_NAMES = { ...ITEM_NAMES, value: true } as const

/** Options for {@link Queue.replace}. */
export interface ReplaceOptions extends WaitOptions {
  /** New priority, an integer from -1000 to 1000. Default: unchanged. */
  readonly priority?: number
  /** New delay from now, in milliseconds, from 0 to 100 years. Default: the due time is kept. */
  readonly delayMs?: number
}

export const REPLACE_NAMES: Known<keyof ReplaceOptions> = {
  ...WAIT_NAMES,
  priority: true,
  delayMs: true,
}

/** Options for {@link Queue.claim}. */
export interface ClaimOptions extends WaitLimitOptions {
  /** Upper bound on the items, from 1 to 1000. Default: 1. */
  readonly max?: number
}

export const CLAIM_NAMES: Known<keyof ClaimOptions> = { max: true, ...WAIT_LIMIT_NAMES }
