/** The options of a queue and of its calls. */

import type { ValueCodec } from '../../client/index.js'
import type { OptionTable } from '../../client/internal.js'
import type { SessionOptions } from '../core/session/options.js'
import { RELEASE_OPTIONS, type ReleaseOptions } from '../core/session/release-options.js'
import {
  WAIT_LIMIT_OPTIONS,
  WAIT_OPTIONS,
  type WaitLimitOptions,
  type WaitOptions,
} from '../core/waiting/limits.js'
import { ITEM_OPTIONS } from './producer/new-item.js'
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
  readonly codec?: ValueCodec<Out, In> | undefined
  /**
   * Upper bound on unfinished items, at which `enqueue` throws a `QueueFullError`. Set the same
   * value in every producer. Default: no limit.
   *
   * Ready, delayed and claimed items count, and dead letters do not. Near the limit, an enqueue
   * takes one more round trip to count the items. While the queue is full, it needs a watch.
   */
  readonly lengthMax?: number | undefined
  /**
   * How long an id is remembered after its enqueue, in seconds. It can last twice as long. With 0,
   * an id is free as soon as its item is done. Default: 60.
   *
   * It must be 0, or an integer from 10 to 86,400. It also limits how long an enqueue is retried,
   * and for how long a dead letter makes its id a duplicate.
   */
  readonly dedupSeconds?: number | undefined
  /**
   * How many finished items and dead letters stay, and for how long: `{ done: { count, ageMs },
   * dead: { count, ageMs } }`. Default: only dead letters stay, forever.
   *
   * A consumer's option comes before a producer's.
   */
  readonly keep?: KeepOptions | undefined
}

export const QUEUE_OPTIONS: OptionTable<QueueOptions<unknown, unknown>> = {
  codec: true,
  lengthMax: true,
  dedupSeconds: true,
  keep: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  backoffMs: true,
  ttlSeconds: true,
  ...RELEASE_OPTIONS,
  marginMs: true,
  blockedMsMax: true,
  owner: true,
}

/** Options for {@link Queue.enqueue}. */
export interface EnqueueOptions extends WaitOptions {
  /**
   * Whether to `fail` or to `wait` when the queue has reached `lengthMax` or the store has no room.
   * Default: `fail`, or `wait` if you pass `waitMs`.
   *
   * The call fails with a `QueueFullError` at `lengthMax`, and with `no-space` in a full store. A
   * call that does not wait for room and has no `timeoutMs` fails once the cluster has not
   * responded for the client's `timeoutMs`.
   */
  readonly whenFull?: 'fail' | 'wait' | undefined
  /**
   * How long to wait for room, in milliseconds, before the call fails with `deadline-exceeded`.
   * Default with `whenFull: 'wait'`: no limit.
   *
   * 0 does not wait. Beside this option, `timeoutMs` limits only how long the cluster may be
   * silent.
   */
  readonly waitMs?: number | undefined
}

export const ENQUEUE_OPTIONS: OptionTable<EnqueueOptions> = {
  whenFull: true,
  waitMs: true,
  signal: true,
  timeoutMs: true,
}

export const ENQUEUE_ITEM_OPTIONS = { ...ITEM_OPTIONS, ...ENQUEUE_OPTIONS }

export const RUN_OPTIONS = { ...ITEM_OPTIONS, whenFull: true, ...WAIT_LIMIT_OPTIONS } as const

export const NEW_ITEM_OPTIONS = { ...ITEM_OPTIONS, value: true } as const

/** Options for {@link Queue.replace}. */
export interface ReplaceOptions extends WaitOptions {
  /** New priority, an integer from -1000 to 1000. Default: unchanged. */
  readonly priority?: number | undefined
  /** New delay from now, in milliseconds, from 0 to 100 years. Default: the due time is kept. */
  readonly delayMs?: number | undefined
}

export const REPLACE_OPTIONS: OptionTable<ReplaceOptions> = {
  ...WAIT_OPTIONS,
  priority: true,
  delayMs: true,
}

/** Options for {@link Queue.claim}. */
export interface ClaimOptions extends WaitLimitOptions {
  /** Upper bound on the items, from 1 to 1000. Default: 1. */
  readonly max?: number | undefined
}

export const CLAIM_OPTIONS: OptionTable<ClaimOptions> = { max: true, ...WAIT_LIMIT_OPTIONS }
