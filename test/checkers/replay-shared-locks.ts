/**
 * Replays the holders of read-write locks and semaphores.
 *
 * After each revision the holders are computed from all keys in the order of their creation. A
 * holder keeps the lock until its key is deleted.
 */

import { EventType } from '../../client/wire/generated/kv.js'
import type { ModelEvent } from '../support/model/model.js'
import type { HoldPeriod } from './replay-lock-queue.js'

/** An existing key. */
interface LockKey {
  readonly key: string
  readonly token: number
  readonly lease: bigint
  value: string
  puts: number
}

/** All keys under a name, oldest first, and the limit. */
interface LockKeys {
  readonly claims: readonly LockKey[]
  /** The last value of `<name>/limit`. */
  readonly limit: number
  /** Whether it is from `setLimit()`, and so replaces the options in the claims. */
  readonly isFixed: boolean
}

/** Selects the keys that hold the lock. */
type HoldRule = (state: LockKeys, name: string) => LockKey[]

/**
 * A reader holds the lock if no writer's key is older, and a writer if no other key is older. A
 * second put to a writer's key turns the writer into a reader.
 */
function selectReadersOrWriter({ claims }: LockKeys, name: string): LockKey[] {
  const isWriter = ({ key, puts }: LockKey) => key.startsWith(`${name}/write/`) && puts === 1
  return claims.filter((claim, i) =>
    isWriter(claim) ? i === 0 : !claims.slice(0, i).some(isWriter),
  )
}

/** The oldest keys hold their permits, as long as the sum is within the limit. */
function selectWithinLimit({ claims, limit, isFixed }: LockKeys): LockKey[] {
  let sum = 0
  return claims.filter(({ value }) => {
    const claim = JSON.parse(value) as { permits: number; limit?: number }
    sum += claim.permits
    return sum <= (isFixed ? limit : (claim.limit ?? limit))
  })
}

const RULES: Readonly<Record<'rwlock' | 'semaphore', HoldRule>> = {
  rwlock: selectReadersOrWriter,
  semaphore: selectWithinLimit,
}

/** Returns the hold periods of a lock or semaphore by token. */
export function replaySharedLocks(
  recipe: 'rwlock' | 'semaphore',
  name: string,
  events: readonly ModelEvent[],
): Map<number, HoldPeriod> {
  const holdPeriods = new Map<number, HoldPeriod>()
  // Maps keep insertion order, which here is the order of creation.
  const claims = new Map<string, LockKey>()
  let limit = 0
  let isFixed = false
  const lockEvents = events.filter(({ kv }) => kv.key.startsWith(`${name}/`))
  for (const [i, { revision, type, kv }] of lockEvents.entries()) {
    const { key, lease } = kv
    const value = Buffer.from(kv.value ?? []).toString()
    const known = claims.get(key)
    if (key === `${name}/limit`) {
      limit = Number(value)
      isFixed = type !== EventType.DELETE && lease === 0n
    } else if (type === EventType.DELETE) {
      const period = holdPeriods.get(known?.token ?? 0)
      if (period !== undefined) period.to = revision
      claims.delete(key)
    } else if (known === undefined) {
      claims.set(key, { key, token: revision, lease, value, puts: 1 })
    } else {
      known.puts++
      known.value = value
    }
    if (lockEvents[i + 1]?.revision === revision) continue
    for (const claim of RULES[recipe]({ claims: [...claims.values()], limit, isFixed }, name))
      if (!holdPeriods.has(claim.token)) holdPeriods.set(claim.token, toHoldPeriod(claim, revision))
  }
  return holdPeriods
}

function toHoldPeriod({ key, token, lease }: LockKey, from: number): HoldPeriod {
  return { key, token, lease, from, to: Number.POSITIVE_INFINITY, values: [] }
}
