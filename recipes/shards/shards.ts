/** A set of shards, each of which has one owner among the instances of a service. */

import { ConclaveError } from '../../client/index.js'
import { checkHandler, checkInternalCall } from '../core/checks/values.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Scope } from '../core/scope/scope.js'
import type { WaitOptions } from '../core/waiting/limits.js'
import { checkShardName } from './keys.js'
import { ShardRunner } from './shard-runner.js'
import { changeShards, listShards, type ShardInfo } from './shard-store.js'
import type { ShardTerm, ShardWork } from './shard-term.js'

/**
 * A set of up to 10,000 shards, from `Coordinator.shards`. Each shard is a leadership. The shares of the
 * instances that call {@link run} differ by at most one, and a healthy shard moves only to restore that.
 *
 * @example
 * const app = new Coordinator({ service: 'worker' })
 * const tenants = app.shards('tenants')
 * await tenants.add(['acme', 'globex'])
 * tenants.run(({ shard, fencingToken }) => console.log('owning', shard, fencingToken))
 * await app.close()
 */
export class Shards {
  /** The path of the set's keys. */
  readonly name: string
  readonly #parent: CoordinatorScope

  /** @internal Use `Coordinator.shards`. */
  constructor(parent: CoordinatorScope, path: string) {
    checkInternalCall(typeof parent?.find === 'function', 'Shards', 'app.shards()')
    this.name = path
    this.#parent = parent
  }

  /**
   * Adds the shards that the set does not have yet. A list of more than 120 takes effect in parts.
   *
   * @param names strings of 1 to 512 characters.
   * @throws {ConclaveError} `invalid-argument`, also if the set would exceed 10,000 shards;
   *   `unavailable`, `permission-denied`, `closed`, …. With `outcomeUnknown`, repeat the call.
   */
  add(names: readonly string[], options: WaitOptions = {}): Promise<void> {
    return this.#call(() => changeShards(this.#parent.client, this.name, 'add', names, options))
  }

  /**
   * Removes the shards that the set has. Their signals abort, and the call does not wait for their callbacks.
   *
   * @throws the same errors as {@link add}.
   */
  remove(names: readonly string[], options: WaitOptions = {}): Promise<void> {
    return this.#call(() => changeShards(this.#parent.client, this.name, 'remove', names, options))
  }

  /**
   * Reads all shards with their owners, as of one moment.
   *
   * @throws {ConclaveError} `unavailable`, `permission-denied`, `closed`, ….
   */
  list(options: WaitOptions = {}): Promise<ShardInfo[]> {
    return this.#call(() => listShards(this.#parent.client, this.name, options))
  }

  /**
   * Returns this instance's term for a shard, from memory. Undefined if it has none, or if its signal has
   * aborted. Any text from a request is a valid argument.
   *
   * @throws {ConclaveError} `invalid-argument`: the name is a number, or anything else but a string.
   */
  owned(name: string): ShardTerm | undefined {
    if (typeof name !== 'string') checkShardName(name)
    return (this.#parent.find(this.name)?.recipe as ShardRunner | undefined)?.findTerm(name)
  }

  /**
   * Takes this instance's share until the coordinator closes, and calls `work` for each shard. The
   * instance owns the shard until `term.signal` aborts, even if `work` returns earlier.
   *
   * The shard moves only when `work` has ended. At a closing or after a loss, `work` has the
   * coordinator's `closeTimeoutMs` for that. If it throws, the shard starts again after up to 10 s.
   *
   * @throws {ConclaveError} `invalid-argument`; `already-exists`; `closed`.
   */
  run(work: ShardWork): void {
    checkHandler(work, 'work')
    const parent = this.#parent
    if (!parent.mayStart()) return
    if (parent.find(this.name) !== undefined)
      throw new ConclaveError(
        'already-exists',
        `This instance already runs the shards of '${this.name}'. Call run() once for each set.`,
      )
    new ShardRunner(parent, this.name, work)
    parent.onWork('shards')
  }

  async #call<T>(send: () => Promise<T>): Promise<T> {
    const scope = new Scope(this.#parent.client, this.name, this.#parent)
    if (scope.refuses('requests')) return scope.rethrow(this.#parent.createClosedError())
    return scope.work.track(send()).catch(this.#parent.rethrow)
  }
}
