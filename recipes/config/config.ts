/** A typed and validated configuration value, stored under one key. */

import {
  type Bytes,
  type Cache,
  ConclaveError,
  json,
  type Keyspace,
  KeyValue,
  type RequestOptions,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkFunction,
  checkOptions,
  encodeChange,
  encodeValue,
  KeyedLock,
  type OptionTable,
} from '../../client/internal.js'
import { copyData } from '../core/cached-values.js'
import { checkName } from '../core/checks/names.js'
import { checkClient, checkCodec } from '../core/checks/values.js'
import { hasCode } from '../core/errors.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { trackMethods } from '../core/scope/track-methods.js'
import { REQUEST_OPTIONS } from '../core/session/options.js'
import { limitCall, startTimeLimit } from '../core/waiting/limits.js'
import { findOutage, noteResponse } from '../core/waiting/responses.js'
import { runWait, type WaitContext } from '../core/waiting/wait-context.js'
import { Contention } from '../stm/contention.js'
import { CallbackTime } from './callback-time.js'
import { LastValidValue } from './last-valid-value.js'

/** Options for a {@link Config}. */
export interface ConfigOptions<T> {
  /** Encoding of the value. Use `json(schema)` to validate it. Default: JSON without validation. */
  readonly codec?: ValueCodec<T> | undefined
  /** Value to use while the key does not exist, and until it has been read. */
  readonly default?: T | undefined
}

const OPTIONS: OptionTable<ConfigOptions<unknown>> = { codec: true, default: true }

/** Maximum number of attempts before an update fails with `conflict`. */
const UPDATE_TRIES_MAX = 64

/**
 * Watches one key, and keeps its value in memory. Starts reading as soon as it is created.
 *
 * With a `Coordinator`, call `app.config()` instead.
 *
 * {@link get} returns the last valid value, even while the cluster is unreachable. An invalid value
 * never replaces it. Writes fail with `conflict` instead of overwriting a value that this process
 * has not read.
 *
 * @example
 * const limits = new Config(client, 'config/limits', { default: { perSecond: 100 } })
 * limits.on('change', ({ value }) => console.log('new limit:', value.perSecond))
 * limits.on('invalid', ({ error }) => console.error('ignored:', error.message))
 * await limits.ready()
 * await limits.update((value) => ({ ...value, perSecond: value.perSecond * 2 }))
 * limits.close()
 */
export class Config<T> extends LastValidValue<T> {
  readonly key: string
  readonly #codec: ValueCodec<T>
  #leaveParent: (() => void) | undefined
  /** The last key-value pair that was valid. */
  readonly #valid: { kv?: KeyValue }

  static {
    trackMethods(Config.prototype, (one) => one.scope.work, ['set', 'update'])
  }

  /**
   * @param key must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(
    client: Keyspace,
    key: string,
    options: ConfigOptions<T> = {},
    /** @internal */ parent?: CoordinatorScope,
  ) {
    checkClient(client)
    checkName(key, 'The key of a configuration')
    checkOptions(options, OPTIONS)
    const { codec = json<T>() } = options
    checkCodec(codec, ['encode', 'decode'])
    const fallback = 'default' in options ? (options.default as T) : undefined
    const absent = fallback === undefined ? undefined : { value: fallback, isDefault: true }
    const valid: { kv?: KeyValue } = {}
    const read = (cache: Cache) => {
      const kv = cache.get(key)
      if (kv !== undefined) {
        const value = kv.decode(codec)
        valid.kv = kv
        return { value, isDefault: false }
      }
      if (absent !== undefined) return absent
      throw new ConclaveError('failed-precondition', `The key ${key} does not exist.`)
    }
    super(client, key, { from: key, to: `${key}\0` }, read, absent, parent)
    this.key = key
    this.#codec = codec
    this.#valid = valid
    this.#leaveParent = this.scope.join({
      named: { path: key, recipe: this, options },
      listProblems: () => [this.describeReadRefusal()],
      // A configuration that the program closes counts as read.
      waitUntilReady: (signal) =>
        this.ready({ signal }).catch((error) => this.#leaveParent && Promise.reject(error)),
      end: () => this.close(),
    })
  }

  /** Stops watching the store. Idempotent. */
  override close(): void {
    super.close()
    this.#leaveParent?.()
    this.#leaveParent = undefined
  }

  /**
   * Writes the value, unless another client has changed it since this process read it. Waits for
   * the first read, and within its time limit until {@link get} returns this value or a newer one.
   *
   * @returns the revision of the write.
   * @throws {ConclaveError} `conflict`; `invalid-value`: the schema rejects the value, which is not
   *   sent. Other errors are those of `kv.put()`.
   */
  async set(value: T, options: RequestOptions = {}): Promise<number> {
    const encoded = encodeValue(this.#codec, value)
    return this.write(this.key, checkDecodable(this.#codec, encoded, this.key), options)
  }

  /**
   * Changes the value once it has been read. After a conflict, `change` gets the new value.
   * Concurrent updates through one client run one after another. `signal` and `timeoutMs` also end
   * the wait for `change`, which the client's `timeoutMs` does not.
   *
   * It stores what {@link set} would, but keeps what a schema has left out or converted.
   *
   * If `change` does not return, other updates continue after 1 s.
   *
   * Instances of classes in the option `default` are not copied for `change`.
   *
   * @param change gets a copy that it may modify, and returns the new value. May be called several
   *   times.
   * @returns the revision of the write.
   * @throws the error thrown by `change`.
   * @throws {ConclaveError} `conflict` after 64 attempts; `invalid-value`: the stored value is
   *   invalid, or the new one would not be read back. Other errors are those of {@link set}.
   */
  async update(
    change: (value: T) => T | Promise<T>,
    options: RequestOptions = {},
  ): Promise<number> {
    checkFunction(change, 'change')
    checkOptions(options, REQUEST_OPTIONS)
    const { signal, timeoutMs } = options
    let obstacle: string | undefined
    const info = {
      label: `the update of the configuration ${this.key}`,
      getObstacle: () => obstacle,
    }
    const { client } = this
    const lock = new KeyedLock(client, 'advisory')
    /** While others have their turn, the client's time limit runs only in an outage. */
    let isInLine = false
    let isInCallback = false
    const callbacks = new CallbackTime(client, this.key)
    /** Returns undefined after a conflict that may be retried. */
    const attempt = async (waiting: WaitContext, isLast: boolean): Promise<number | undefined> => {
      obstacle = 'other updates are in front'
      await callbacks.awaitTurn(lock.acquire(`config ${this.key}`, waiting))
      waiting.throwIfEnded()
      obstacle = 'the callback did not return'
      const stored = this.storedKeys.get(this.key)
      // Without a default, a deleted key leaves its last value in use.
      const kv = stored ?? (this.isDefault ? undefined : this.#valid.kv)
      // Only the codec can copy an instance of a class.
      const received = kv ? kv.decode(this.#codec) : this.getOriginal()
      const current = copyData(received)
      isInCallback = true
      const value = await callbacks.measure(() => waiting.race(Promise.resolve(change(current)), 0))
      isInCallback = false
      obstacle = undefined
      const encoded = encodeChange(this.#codec, Buffer.from(this.key), kv?.value, value, received)
      const bytes = checkDecodable(this.#codec, encoded, this.key)
      const request = { ...options, signal: waiting.signal }
      try {
        const revision = await this.replace(this.key, bytes, stored?.modRevision ?? 0, request)
        callbacks.noteResponse()
        return revision
      } catch (error) {
        if (!hasCode(error, 'conflict') || isLast) throw error
      }
      callbacks.noteResponse()
      noteResponse(client)
      return undefined
    }
    const run = async (waiting: WaitContext) => {
      const silenceMs = client.timeoutMs
      if (timeoutMs === undefined && silenceMs !== undefined) {
        const getLeftMs = startTimeLimit(client, { silenceMs })
        const isIdle = () => isInCallback || (isInLine && !findOutage(client, silenceMs))
        waiting.timeOutWhenDue(silenceMs, () => (isIdle() ? silenceMs : getLeftMs() + callbacks.ms))
      }
      await this.storedKeys.ready({ signal: waiting.signal })
      const contention = new Contention(waiting)
      try {
        for (let tries = 1; ; tries++) {
          const startedAtMs = client.clock.now()
          const revision = await attempt(waiting, tries === UPDATE_TRIES_MAX)
          if (revision !== undefined) return revision
          obstacle = 'other updates are in front'
          isInLine = true
          if (await contention.wait(this.key, tries > 1, client.clock.now() - startedAtMs))
            noteResponse(client)
          obstacle = undefined
          isInLine = false
          await this.storedKeys.get(this.key, { consistent: true, signal: waiting.signal })
        }
      } finally {
        lock.release()
        contention.end()
      }
    }
    try {
      return await runWait(
        client,
        info,
        limitCall(client, { signal, timeoutMs }, Number.POSITIVE_INFINITY),
        run,
      )
    } finally {
      callbacks.end()
    }
  }
}

/**
 * Checks that an encoded value can be decoded again, and returns its bytes.
 *
 * @throws {ConclaveError} `invalid-value`.
 */
export function checkDecodable<T>(codec: ValueCodec<T>, encoded: Bytes, key: string): Uint8Array {
  const bytes = typeof encoded === 'string' ? new TextEncoder().encode(encoded) : encoded
  const stored = { createRevision: 1, modRevision: 1, version: 1, lease: 0n }
  new KeyValue({ key: new TextEncoder().encode(key), value: bytes, ...stored }).decode(codec)
  return bytes
}
