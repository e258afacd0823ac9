/**
 * A call ends within its time limit, which includes its wait behind this process's other calls. If
 * it fails without `outcomeUnknown`, it is not applied later.
 */

import { expect, test } from '@jest/globals'
import type { ConclaveError } from '../../client/index.js'
import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import type { Bed } from './bed.js'
import { ROWS } from './calls/index.js'
import type { Prepared, Row } from './row.js'
import { oneByOne, runLaw, type Trial } from './run-law.js'
import { listChanges, type Snapshot } from './snapshot.js'

const EXEMPT = new Set([
  // Its limit is that of the work which it waits for, and later calls join the first.
  'Coordinator.close',
  // It measures the queue for a second.
  'Inspector.queueStats',
])

/** The calls that may leave something behind when they fail without `outcomeUnknown`. */
const LEAVE_A_TRACE = [
  // The limit ends only their wait, for a step that they have taken.
  /^(Queue\.run|DoubleBarrier\.(enter|leave)|Cron\.start|(PersistentNode|Registration)\.ready)$/,
  // A lost response can waste permits.
  /^RateLimiter\.(take|tryAcquire|acquire)/,
  // The session has the key already, and only rewrites its value.
  /^(Election|Mutex|ReadSide|WriteSide|Semaphore)\.resume$/,
]

/** Keys that recipes write for themselves, in the background or to prepare a call. */
const BOOKKEEPING = /\/(@\w+|members|control|history|states|worker)\/|\/(tail|limit|next|latch)$/

/** An item whose claim came too late for its caller is ready again, with all its attempts. */
const RETURNED_ITEM = /\/at\/\S+ \d+ \/v2\/ready\/|\/v2\/ready\/.*"attempts":0,/

/** The limit of a call in front, in milliseconds. */
const LONG_MS = 20_000
const SLOW_CALLBACK_MS = 5_000
/** Time in which a forgotten request is applied, and a forgotten lease expires, in milliseconds. */
const AFTERMATH_MS = 20_000
/** For timers that are due at the same time, in milliseconds. */
const SLACK_MS = 15

/** Returns the delay of each request in a slow cluster, in milliseconds. */
const getDelayMs = ({ seed }: Bed) => forkRandom(seed, 'delay').pick([40, 400, 1_500])

type Repair = () => unknown

/** Each starts a fault, and returns the function that ends it. */
const FAULTS = {
  frozen: ({ sim }: Bed): Repair => sim.members.freeze(),
  'cut off': ({ sim, own }: Bed): Repair => {
    sim.cut(own.worker)
    return () => sim.heal()
  },
  dead: async ({ sim: { members } }: Bed): Promise<Repair> => {
    await members.kill(members.machines[0]!)
    return () => members.boot(members.machines[0]!)
  },
  slow: (bed: Bed): Repair => bed.sim.members.slowDown(getDelayMs(bed)),
  healthy: (): Repair => () => {},
}
type Fault = keyof typeof FAULTS

/** A call that has been made. */
interface Made {
  /** Occurs in the value that the call writes. */
  readonly marker: string
  readonly limitMs: number | undefined
  /** Undefined while it waits. */
  tookMs?: number
  error?: ConclaveError
  isCallbackLate?: boolean
}

/** The concurrent calls of one row. */
interface Group {
  readonly row: Row
  readonly name: string
  readonly about: string
  readonly hasSlowCallback: boolean
  readonly calls: Made[]
  readonly done: Promise<unknown>
}

const isUpdate = ({ name, callback }: Row) => callback === 'edit' || name === 'KvClient.update'

/** Returns how long a call may take, in milliseconds. */
function findBoundMs(
  { row, hasSlowCallback }: Group,
  { limitMs }: Made,
  bed: Bed,
  fault: Fault,
  faultMs: number,
) {
  const callbackMs = hasSlowCallback ? SLOW_CALLBACK_MS : 0
  if (row.fixedLimitMs !== undefined) return row.fixedLimitMs + callbackMs
  /** For a limit that starts again with each response. */
  const ofSilence = (ms: number) =>
    fault === 'slow' || fault === 'healthy' || faultMs < LONG_MS
      ? Number.MAX_VALUE
      : ms + callbackMs
  const clientMs = bed.own.client.timeoutMs
  if (limitMs === undefined || row.limit === 'client') return ofSilence(clientMs)
  if (row.method.startsWith('Inspector')) return ofSilence(limitMs)
  if (row.limit !== 'waitMs') return limitMs
  // These have `timeoutMs` beside `waitMs`.
  if (row.name.includes('waits for room')) return ofSilence(Math.max(limitMs + 3_000, clientMs))
  // The cluster gets 2 s to respond, after a short wait for each step, and 1 s to name the holder.
  if (limitMs < 2_000) return limitMs + (fault === 'slow' ? 5 : 1) * 2_000 + 1_000
  return limitMs + (fault === 'slow' && row.method === 'Coordinator.once' ? 3_000 : 1_000)
}

function makeCalls(row: Row, { call, name }: Prepared, count: number, { bed, random }: Trial) {
  const front = random.pick(['usual', 'usual', 'long limit', 'slow callback'])
  const hasSlowCallback = front === 'slow callback' && /work|edit/.test(row.callback)
  // In a slow cluster, this limit passes during one of the call's first requests.
  const shortMs = getDelayMs(bed) * (0.5 + random.int(5))
  const usualMs = random.pick([
    shortMs,
    shortMs,
    500,
    row.limit === 'timeoutMs' ? undefined : 2_500,
  ])
  const gapMs = random.pick([0, 0, 7, 150])
  const calls: Made[] = []
  const make = async (i: number) => {
    if (i * gapMs > 0) await bed.sleep(i * gapMs)
    const limitMs = i === 0 && front === 'long limit' ? LONG_MS : usualMs
    const made: Made = { marker: `${name}-call${i}-`, limitMs }
    const [value, startMs] = [{ marker: made.marker }, bed.sim.now]
    const callback = async () => {
      made.isCallbackLate ||= made.error?.outcomeUnknown === false
      // The limit of a lock does not apply to its work.
      if (row.callback === 'work' && !isUpdate(row)) made.tookMs ??= bed.sim.now - startMs
      if (i === 0 && hasSlowCallback) await bed.sleep(SLOW_CALLBACK_MS)
      return row.value === 'none' ? made.marker : value
    }
    calls.push(made)
    await call({ limitMs, value, callback }).catch((error) => Object.assign(made, { error }))
    made.tookMs ??= bed.sim.now - startMs
  }
  const done = Promise.all(Array.from({ length: count }, (_, i) => make(i)))
  const about = `${count} calls ${gapMs} ms apart, in front: ${front}`
  return { row, name, about, hasSlowCallback, calls, done } satisfies Group
}

/** Returns each key that has changed, with its value. */
function listEffects(before: Snapshot, after: Snapshot): string[] {
  const changes = listChanges(before, after)
  const hasLostLease = changes.some((name) => name.startsWith('lease') && !after.has(name))
  return changes
    .filter((name) => !BOOKKEEPING.test(name) && (after.has(name) || !hasLostLease))
    .map((name) => `${name}: ${after.get(name) ?? 'deleted'}`)
}

/** Returns what shows that a refused call was applied. */
function findLateEffect({ row, name, calls }: Group, effects: string[]): string | undefined {
  if (row.effect === 'reads' || LEAVE_A_TRACE.some((rows) => rows.test(row.name))) return undefined
  const refused = calls.filter(({ error }) => error && !error.outcomeUnknown)
  const isClaim = /^Queue\.(claim|receive)$/.test(row.method)
  const lasting = effects.filter((one) => !(isClaim && RETURNED_ITEM.test(one)))
  for (const { marker, isCallbackLate, error } of refused) {
    if (isCallbackLate) return `its callback ran after ${error!.code}`
    const effect = lasting.find((one) =>
      one.includes(refused.length === calls.length ? name : marker),
    )
    if (effect !== undefined) return `it failed with ${error!.code}, but there is the ${effect}`
  }
  return undefined
}

async function check(trial: Trial): Promise<void> {
  const { bed, rows, random, convict } = trial
  const fault = random.weighted<Fault>({ frozen: 3, 'cut off': 2, dead: 2, slow: 4, healthy: 1 })
  if (random.chance(0.5)) await bed.settle(bed.own.client.kv.put('connected', ''))
  const counts = rows.map(({ isSingle }) => (isSingle ? 1 : random.pick([1, 2, 5, 30])))
  const prepared = await bed.settle(Promise.all(rows.map((row, i) => row.setUp(bed, counts[i]))))
  await bed.sim.run(1_000)
  const before = bed.snapshot()

  // The fault begins before the calls, or among their first requests.
  let repair = random.chance(0.7) ? await FAULTS[fault](bed) : undefined
  if (repair) await bed.sim.run(random.pick([0, 0, 1_500]))
  const groups = rows.map((row, i) => makeCalls(row, prepared[i]!, counts[i]!, trial))
  if (!repair) await bed.sim.run(random.int(4))
  repair ??= await FAULTS[fault](bed)
  const done = Promise.all(groups.map(({ done }) => done))
  const faultMs = random.pick([3_000, 2 * LONG_MS, 2 * LONG_MS])
  await bed.settle(Promise.race([done, bed.sleep(faultMs)]))
  await repair()
  await bed.settle(Promise.race([done, bed.sleep(2 * LONG_MS)]))
  await bed.sim.run(AFTERMATH_MS)

  const effects = listEffects(before, bed.snapshot())
  for (const group of groups) {
    const fail = (why: string) => convict(group.row, `${fault}, ${group.about}: ${why}`)
    for (const [i, made] of group.calls.entries()) {
      const { limitMs, error, tookMs = Number.POSITIVE_INFINITY } = made
      const boundMs = findBoundMs(group, made, bed, fault, faultMs)
      if (tookMs > boundMs + SLACK_MS)
        fail(`call ${i} with limit ${limitMs} took ${tookMs} ms, not ${boundMs} (${error?.code})`)
    }
    const effect = findLateEffect(group, effects)
    if (effect !== undefined) fail(effect)
  }
}

const LIMITED = ROWS.filter(
  ({ name, limit, fixedLimitMs }) => (limit !== 'none' || fixedLimitMs) && !EXEMPT.has(name),
)
const options = {
  bed: (random: SeededRandom) => ({ client: { timeoutMs: random.pick([500, 5_000]) } }),
  check,
}

test('a call ends within its limit, and one that was refused is not applied later', () =>
  runLaw({ rows: LIMITED, rowsPerBedMax: 4, ...options }))

test('so do the calls that take turns to change a value, in more situations', () =>
  runLaw({
    rows: LIMITED.filter(isUpdate),
    period: 1,
    seeds: [8, 80],
    ...options,
  }))

test("the client's limit ends neither slow callbacks nor 100 updates that take turns", () =>
  runLaw({
    rows: LIMITED.filter((row) => isUpdate(row) && row.limit === 'timeoutMs'),
    period: 1,
    seeds: [1, 4],
    bed: { client: { timeoutMs: 500 } },
    check: oneByOne(async (row, { bed }) => {
      const { call } = await bed.settle(row.setUp(bed, 105))
      const update = (ms: number) => call({ callback: () => bed.sleep(ms).then(() => ms) })
      await bed.settle(update(SLOW_CALLBACK_MS))
      await bed.settle(Promise.all([700, 700, 1_200, 700].map(update)))
      expect(
        await bed.settle(Promise.all(Array.from({ length: 100 }, () => update(50)))),
      ).toHaveLength(100)
    }),
  }))
