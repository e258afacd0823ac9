/** A write that is refused has changed nothing, unless the error has `outcomeUnknown`. */

import { test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import { AlarmAction, AlarmType } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import type { SeededRandom } from '../support/random.js'
import type { Bed } from './bed.js'
import { addRoot } from './calls/admin.js'
import { ROWS } from './calls/index.js'
import { fillStore, QUOTA_BYTES } from './fill-store.js'
import type { Inputs, Row } from './row.js'
import { oneByOne, runLaw, type Trial } from './run-law.js'
import { listChanges, type Snapshot } from './snapshot.js'

const USER = { username: 'app', password: 'app' }
const REQUEST_BYTES_MAX = 20_000
const METHODS = ['Txn', 'Range', 'Put', 'DeleteRange', 'LeaseGrant', 'LeaseRevoke']
/** The delay of each response while a call is interrupted, in milliseconds. */
const DISTANCE_MS = 40
/** Time in which the clean-up of a call runs, and a lease without renewals expires, in milliseconds. */
const AFTERMATH_MS = 12_000
/** Each call is refused one step later than the one before it, until one succeeds. */
const CALLS_MAX = 4

/** Calls that may stop between two items. */
const BULK = /\.(purge|purgeAll|requeueAll|startAll)$/

/** For each of these calls, the keys that it may change although it fails. */
const EXEMPT: Record<string, RegExp> = {
  // Its item stays in the queue when the wait for the result fails.
  'Queue.run': /./,
  // What they have reserved for a caller that gave up goes to the object's next caller.
  'RateLimiter.acquire': /\/bucket$/,
  'Sequence.next': /\/next$/,
}

/** Keys in which recipes announce a process or prepare a name. They hold nothing of a call. */
const BOOKKEEPING = /\/(@\w+|members|control|status\/worker)\/|\/(tail|latch)$|\+\w+$/

interface Refusal {
  concerns?(row: Row, bed: Bed): boolean
  /** Makes the cluster refuse all calls. */
  arrange?(bed: Bed, random: SeededRandom): Promise<unknown>
  /** Undoes that, so that a write which is still being retried succeeds. */
  lift?(bed: Bed): Promise<unknown>
  /** Makes the next call fail, if possible after `step` requests. */
  next?(bed: Bed, random: SeededRandom, step: number): Inputs
}

/** Lets the user read all keys, and write none, or only those on one side of a stored key. */
async function restrictUser(bed: Bed, random: SeededRandom): Promise<void> {
  const { auth } = bed.other.client
  const keys = [...bed.snapshot().keys()].filter((name) => name.startsWith('key '))
  await Promise.all([addRoot(bed.other), auth.roles.add('app')])
  await auth.users.add(USER.username, USER.password)
  await auth.users.grantRole(USER.username, 'app')
  await auth.roles.grant('app', 'read', { from: '\x01', to: '\x7f' })
  if (keys.length > 0 && random.chance(0.8)) {
    const key = random.pick(keys).slice('key '.length)
    const border = random.pick([key, `${key}\x01`, key.slice(0, key.lastIndexOf('/') + 1) || key])
    const sides = [
      { from: '\x02', to: border },
      { from: border, to: '\x7e' },
    ]
    await auth.roles.grant('app', 'readwrite', random.pick(sides))
  }
  await auth.enable()
}

/** Delays the responses, and returns a time between two of them. */
function slowDown({ own }: Bed, step: number): number {
  own.worker.link.distanceMs = DISTANCE_MS
  return (step + 0.5) * DISTANCE_MS
}

/** The set-up of `disarm` raises the CORRUPT alarm, which refuses the writes of `arrange`. */
const isWritable = ({ name }: Row) => !name.endsWith('.disarm')
const hasLimit = ({ limit }: Row) => limit.includes('Ms')

const REFUSALS: Record<string, Refusal> = {
  'no room': {
    concerns: ({ effect }) => effect === 'produces',
    arrange: (bed) => fillStore(bed, 0.86),
    lift: ({ other }) => other.client.kv.delete({ prefix: 'filler/' }),
  },
  'the alarm': {
    concerns: isWritable,
    async arrange({ other: { client } }) {
      const { leader: memberID } = await client.maintenance.status()
      const request = { action: AlarmAction.ACTIVATE, alarm: AlarmType.NOSPACE, memberID }
      await client.rpc(Maintenance.alarm, request)
    },
    lift: ({ other }) => other.client.maintenance.disarm(),
  },
  'no permission': {
    concerns: (row) => isWritable(row) && !row.name.startsWith('AuthClient'),
    arrange: restrictUser,
    lift: ({ other }) => other.client.auth.users.grantRole(USER.username, 'root'),
  },
  'too large a value': {
    concerns: ({ value }) => value !== 'none',
    next: (_, random, step) => ({
      value: 'x'.repeat(random.chance(0.1) ? 1_600_000 : REQUEST_BYTES_MAX - 60 * step),
    }),
  },
  'an invalid argument': {
    concerns: (row) => hasLimit(row) || row.value !== 'none' || row.callback !== 'none',
    next: (_, random) =>
      random.pick<Inputs>([
        { value: random.pick<unknown>([1n, new Set([1]), { list: [Symbol.iterator, 1n] }]) },
        { limitMs: random.pick([-1, Number.NaN, '5' as never]) },
        { signal: {} as never },
        { callback: 'run' as never },
      ]),
  },
  'an aborted signal': {
    concerns: ({ takesSignal }) => takesSignal,
    next(bed, _, step) {
      if (step === 0) return { signal: AbortSignal.abort() }
      const controller = new AbortController()
      bed.sleep(slowDown(bed, step - 1)).then(() => controller.abort())
      return { signal: controller.signal }
    },
  },
  'a time limit': {
    concerns: hasLimit,
    next: (bed, _, step) => ({ limitMs: slowDown(bed, step) }),
  },
  'one refused request': {
    concerns: (_, { options }) => options.pipeline === 'off',
    next({ own: { worker } }, random, step) {
      const fault = random.weighted({ denied: 3, refused: 1 })
      let sent = 0
      for (const method of METHODS) void worker.injectFault(method, fault, () => sent++ === step)
      return {}
    },
  },
}

/** Returns the changes that the law forbids. */
function listEffects({ method }: Row, bed: Bed, before: Snapshot): string[] {
  const after = bed.snapshot()
  const read = (snapshot: Snapshot, name: string) => snapshot.get(name)?.replace(/^\d+ /, '')
  const counts = (name: string) => {
    // Recipes and pipelines share leases among calls.
    if (name.startsWith('lease'))
      return (
        method.startsWith('LeaseClient') && (before.has(name) || bed.options.pipeline === 'off')
      )
    if (name.endsWith('/round')) return read(after, name) !== '0'
    if (name.endsWith('/limit')) return method === 'Semaphore.setLimit'
    return !/^(revision|compaction)$/.test(name) && !BOOKKEEPING.test(name)
  }
  return listChanges(before, after)
    .filter((name) => counts(name) && !EXEMPT[method]?.test(name))
    .filter((name) => read(before, name) !== read(after, name))
    .map((name) => `${name} is now ${read(after, name)?.slice(0, 50) ?? 'deleted'}`)
}

async function check(row: Row, { bed, random }: Trial): Promise<void> {
  const kinds = Object.entries(REFUSALS).filter(([, one]) => one.concerns?.(row, bed) ?? true)
  const [kind, { arrange, lift, next }] = random.pick(kinds)
  const count = next && !row.isSingle ? CALLS_MAX : 1
  const { call } = await bed.settle(row.setUp(bed, count))
  await bed.sim.run(1_000)
  if (arrange) await bed.settle(arrange(bed, random).then(() => bed.sleep(1_000)))
  const first = random.pick([0, 0, 0, 1, 2, 4])
  for (let step = first; step < first + count; step++) {
    const inputs = { limitMs: 5_000, ...next?.(bed, random, step) }
    let hasWorked = false
    const callback = () => {
      hasWorked = row.callback === 'work'
      return inputs.value ?? { step }
    }
    const before = bed.snapshot()
    const failure = call({ callback, ...inputs }).then(nothing, (error: ConclaveError) => error)
    const error = await bed.settle(Promise.race([failure, bed.sleep(10_000).then(nothing)]))
    // After its work, `once` stores even the fact that the result is invalid.
    if (!error || error.outcomeUnknown || (hasWorked && row.value === 'result')) return
    bed.own.worker.clearFaults()
    await bed.sim.run(AFTERMATH_MS)
    // A session ends by itself if its user may no longer write its keys.
    const isLost = (name: string) => name.startsWith('lease') && before.has(name)
    if (kind === 'no permission' && listChanges(before, bed.snapshot()).some(isLost)) return
    const effects = listEffects(row, bed, before)
    if (lift) {
      await bed.settle(lift(bed))
      const lifted = bed.snapshot()
      await bed.sim.run(AFTERMATH_MS)
      effects.push(...listEffects(row, bed, lifted).map((one) => `later, ${one}`))
    }
    if (effects.length === 0) continue
    if (BULK.test(row.name) && count > 1 && error.code !== 'invalid-argument') return
    throw new Error(
      `${kind} at step ${step} gives ${error.code}, but ${effects.slice(0, 3).join('; ')}`,
    )
  }
}

const nothing = () => undefined

test('a call that fails without outcomeUnknown leaves the stored state as it was', () =>
  runLaw({
    // The rows of `ready` make another call first, for which it then waits.
    rows: ROWS.filter(
      ({ effect, name }) =>
        /writes|produces/.test(effect) && !/(Node|Registration)\.ready/.test(name),
    ),
    rowsPerBedMax: 1,
    bed: (random) => ({
      member: { quotaBackendBytes: QUOTA_BYTES, maxRequestBytes: REQUEST_BYTES_MAX },
      client: { auth: USER },
      pipeline: random.weighted({ off: 2, auto: 1 }),
    }),
    check: oneByOne(check),
  }))
