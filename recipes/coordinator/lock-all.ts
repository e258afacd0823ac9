/** Takes several of a coordinator's locks at once. */

import { describeValue, invalidArgument } from '../../client/internal.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { SessionScope } from '../core/scope/session-scope.js'
import { MultiLock, type MultiLockHeld } from '../locks/multilock.js'
import { useLock } from '../locks/use-lock.js'
import type { Name } from './keys.js'
import { type LockOptions, toLockWait } from './lock-options.js'

/** What the work of `Coordinator.lockAll` gets. `signal` aborts when any of the locks is lost. */
export interface HeldLocks extends Pick<MultiLockHeld, 'signal' | 'held' | 'guard'> {
  /** The fencing token of each lock, in the order of the names. Pass each resource its own token. */
  readonly fencingTokens: readonly number[]
}

const NAMES_MAX = 128

/** Implements `Coordinator.lockAll`. @param toPath returns the path of one lock. */
export function lockAll<T>(
  parent: CoordinatorScope,
  names: readonly Name[],
  toPath: (name: Name) => string,
  work: (locks: HeldLocks) => T | Promise<T>,
  options: LockOptions,
): Promise<T> {
  const paths = Array.isArray(names) ? Array.from(names, (name) => toPath(name)) : []
  const distinct = [...new Set(paths)]
  if (distinct.length === 0 || distinct.length > NAMES_MAX)
    throw invalidArgument(
      `names must be a list of 1 to ${NAMES_MAX} different names, such as ['a', ['order', 7]], not ${Array.isArray(names) ? `of ${distinct.length}` : describeValue(names)}.`,
    )
  const scope = new SessionScope(parent.getSessions('lock', distinct[0]!), distinct[0]!, parent)
  const locks = new MultiLock(parent.client, distinct, {}, scope)
  const call = (all: MultiLockHeld) =>
    work({
      signal: all.signal,
      fencingTokens: paths.map((path) => all.fencingTokens.get(path)!),
      guard: () => all.guard(),
      get held() {
        return all.held
      },
    })
  return useLock(scope, () => locks.acquire(toLockWait(options)), call, options)
}
