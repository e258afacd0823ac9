/** During `close()`, a call works or fails at once, and `close()` waits only for work. */

import { expect, test } from '@jest/globals'
import type { Coordinator } from '../../recipes/index.js'
import type { Bed } from './bed.js'
import { CLIENT_ROWS, RECIPE_ROWS } from './calls/index.js'
import { nothing, type Prepared, type Row } from './row.js'
import { runLaw, type Trial } from './run-law.js'

type Work = () => Promise<unknown>

/** Each starts work that `close()` waits for. The work makes the calls, and then ends. */
const CALLERS = {
  request(app, work) {
    const ended = work()
    const close = (done: () => void) => ended.then(done)
    const server = { address: () => ({ address: '10.0.0.7', port: 80 }), once: nothing, close }
    return app.register({ name: 'caller', server })
  },
  item(app, work) {
    app.queue('caller').consume((_item) => work())
    return app.queue('caller').enqueue(1)
  },
  tick: (app, work) => app.schedule('caller', new Date(app.client.clock.wall() + 100), work),
  listener: (app, work) => app.lead('caller', nothing).on('elected', work),
  leader: (app, work) => app.lead('caller', work),
  shard(app, work) {
    app.shards('caller').run(work)
    return app.shards('caller').add(['a'])
  },
  holder: (app, work) => app.lock('caller').then((lock) => work().then(() => lock.release())),
  callback: (app, work) => app.lock('caller', work),
  /** Code that closing does not know, beside a callback that it waits for. */
  bystander(app, work) {
    const ended = work()
    return app.lock('caller', () => ended)
  },
} satisfies Record<string, (app: Coordinator, work: Work) => unknown>
type Caller = keyof typeof CALLERS

/** It waits for its caller, as documented. */
const EXEMPT = 'Coordinator.close'
const RECEIVES = /^Queue\.(claim|receive)/

const AT_ONCE_MS = 1_000
/** The time that a call has in a healthy cluster; see rows.sim.test.ts. */
const CALL_MS = 9_000
/** The set-up of these rows leaves a callback that runs for 10 s. */
const BUSY_MS = 10_000
const LEFT_WORK =
  /still waiting for the release of|did not return within|was aborted|is still running/

function closeOnSignal({ own }: Bed): void {
  // With a listener of the program's own, the process does not exit.
  process.once('SIGTERM', nothing)
  own.app.closeOnSignals()
  process.emit('SIGTERM', 'SIGTERM')
}

async function check({ bed, rows, random, convict }: Trial): Promise<void> {
  const { app, logged } = bed.own
  const caller = random.pick(Object.keys(CALLERS) as Caller[])
  const outlastsAbort = caller !== 'request' && caller !== 'listener' && random.chance(0.2)
  // On a signal, a refusal after the requests have ended reaches only callbacks and listeners at once.
  const isRefusable = outlastsAbort || rows.some(({ name }) => RECEIVES.test(name))
  const isHeldBack = caller === 'bystander' || (caller === 'holder' && isRefusable)
  const isSignal = !isHeldBack && random.chance(0.4)
  const atMs = outlastsAbort ? random.between(20_000, 23_000) : random.pick([0, 300, 900, 7_000])
  const situation = `${atMs} ms into closing${isSignal ? ' on a signal' : ''}, from a ${caller}`
  const prepared: (Prepared & { row: Row })[] = []

  const [started, due, ended] = [0, 1, 2].map(() => Promise.withResolvers<void>())
  const callOne = async (row: Row, call: Work) => {
    const startMs = bed.sim.now
    const outcome = await Promise.race([
      call().then(nothing, (error) => error),
      bed.sleep(CALL_MS).then(() => 'no answer'),
    ])
    const ms = bed.sim.now - startMs
    // Closing has drained the registration of the set-up, resigned, and in the end taken its locks.
    const codes = ['closed', 'failed-precondition', 'not-held', outlastsAbort && 'lost']
    if (outcome !== undefined && (ms > AT_ONCE_MS || !codes.includes(outcome.code)))
      convict(row, `${situation}: after ${ms} ms, ${outcome.code} ${outcome}`)
  }
  const work = async () => {
    started!.resolve()
    await due!.promise
    await Promise.all(prepared.map(({ row, call }) => callOne(row, call)))
    ended!.resolve()
  }
  Promise.resolve(CALLERS[caller](app, work)).catch(nothing)
  await bed.settle(started!.promise)
  for (const row of rows) prepared.push({ row, ...(await bed.settle(row.setUp(bed))) })
  await bed.sim.run(200)

  const startMs = bed.sim.now
  if (isSignal) closeOnSignal(bed)
  const closed = app.close().then(() => bed.sim.now)
  await bed.sim.run(atMs)
  due!.resolve()
  await bed.settle(ended!.promise)
  const isBusy = rows.some(({ name }) => /^(HeldLocks|OnceRun)/.test(name))
  const idleMs = Math.max(bed.sim.now, startMs + (isBusy ? BUSY_MS : 0))
  const closedMs = await bed.settle(closed)
  expect(closedMs - startMs).toBeLessThanOrEqual(25_000)
  // Such a call can lock the coordinator out of its cluster.
  if (rows[0]!.isAlone) return
  // A row may leave a lock or a handler behind, which is work. The log then names it.
  const hasLeftWork = logged.some((line) => LEFT_WORK.test(line) && /row\d+x/.test(line))
  if (!hasLeftWork && closedMs > idleMs + AT_ONCE_MS)
    throw new Error(`${situation}: close() took ${closedMs - idleMs} ms more. ${logged}`)
  if (!outlastsAbort) expect(logged.filter((line) => /caller|connections/.test(line))).toEqual([])
}

const isOwn = ({ name }: Row) => /^Coordinator\./.test(name)

test('each call of the coordinator works or fails at once, whoever makes it', () =>
  runLaw({
    rows: RECIPE_ROWS.filter((row) => isOwn(row) && row.name !== EXEMPT),
    period: 4,
    rowsPerBedMax: 1,
    check,
  }))

test('so does each call of a recipe', () =>
  runLaw({ rows: RECIPE_ROWS.filter((row) => !isOwn(row)), rowsPerBedMax: 2, check }))

test('so does each call of the client', () => runLaw({ rows: CLIENT_ROWS, check }))
