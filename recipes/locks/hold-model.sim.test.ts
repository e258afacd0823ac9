/**
 * Instances take, find, renew and release the holds of one name, and take its lock, while requests
 * fail and processes close, die or are cut off. A hold is certain from the return of its call until its
 * release is sent, or until the TTL after the start of the last call that took or renewed it.
 */

import { expect, test } from '@jest/globals'
import { listSeeds } from '../../test/support/depth.js'
import { forkRandom } from '../../test/support/fork-random.js'
import { ClusterSimulation } from '../../test/support/simulated-cluster/cluster-simulation.js'
import { CoordinatorSimulation } from '../../test/support/simulated-cluster/coordinator-simulation.js'
import { type Coordinator, LostError } from '../index.js'

const STEPS = 150
const TTL_SECONDS = [2, 5, 14]
const METHODS = ['Txn', 'Txn', 'Range', 'LeaseGrant', 'LeaseRevoke']
const CODES = /^(busy|cancelled|closed|lost|unavailable|deadline-exceeded|outcome-unknown)$/

interface Taken {
  readonly id: string
  readonly fencingToken: number
  readonly ttlMs: number
  certainUntilMs: number
  isReleasing: boolean
  hasEnded: boolean
}

test.each(listSeeds(12, 200))(
  'holds exclude all others, and never end early, seed %d',
  async (seed) => {
    const sim = new CoordinatorSimulation(await ClusterSimulation.start(1, {}, seed))
    const random = forkRandom(seed, 'holds')
    const [holds, violations]: [Taken[], string[]] = [[], []]
    const lateRequests: (() => Promise<void>)[] = []
    let [highestToken, locksHeld] = [0, 0]
    const start = () => sim.createInstance(`i${sim.workers.length}`)
    const instances = [start(), start(), start()]
    const isCertain = (hold: Taken) => !hold.isReleasing && sim.now < hold.certainUntilMs
    const check = (isTrue: boolean, text: string) =>
      isTrue || violations.push(`${sim.now}: ${text}`)
    const onGrant = (token: number) => {
      check(!holds.some(isCertain) && locksHeld === 0, `${token} is granted beside another holder`)
      check(token > highestToken, `the token ${token} does not rise`)
      highestToken = token
      for (const hold of holds) hold.hasEnded = true
    }
    const chooseWait = () => {
      const controller = new AbortController()
      if (random.chance(0.2)) sim.members.clock.after(random.int(30), () => controller.abort())
      return { waitMs: random.pick([0, 500, 20_000]), signal: controller.signal }
    }
    const take = async (app: Coordinator) => {
      const [ttlSeconds, calledMs] = [random.pick(TTL_SECONDS), sim.now]
      const { id, fencingToken } = await app.hold('x', { ttlSeconds, ...chooseWait() })
      const ttlMs = 1_000 * ttlSeconds
      onGrant(fencingToken)
      holds.push({
        id,
        fencingToken,
        ttlMs,
        certainUntilMs: calledMs + ttlMs,
        isReleasing: false,
        hasEnded: false,
      })
    }
    const lock = (app: Coordinator) =>
      app.lock(
        'x',
        async ({ fencingToken }) => {
          onGrant(fencingToken)
          locksHeld++
          await new Promise<void>((resolve) => sim.members.clock.after(200, resolve))
          locksHeld--
        },
        chooseWait(),
      )
    const use = async (app: Coordinator) => {
      const hold = holds.at(random.pick([-1, -1, -1, -2]))
      if (hold === undefined) return
      const [{ hasEnded }, calledMs] = [hold, sim.now]
      const found = await app.findHold('x', hold.id)
      if (found === undefined) return check(!isCertain(hold), 'a hold is not found')
      check(!hasEnded && found.fencingToken === hold.fencingToken, 'a hold is found after its end')
      if (random.chance(0.5)) {
        hold.isReleasing = true
        await found.release()
        hold.hasEnded = true
      }
      const hadEnded = hold.hasEnded
      const error = await found.renew().catch((error: unknown) => error)
      if (error instanceof LostError) return check(!isCertain(hold), 'a hold is lost early')
      if (error) throw error
      check(!hadEnded, 'a hold is renewed after its end')
      hold.certainUntilMs = Math.max(hold.certainUntilMs, calledMs + hold.ttlMs)
    }
    try {
      for (let step = 0; step < STEPS; step++) {
        const i = random.int(instances.length)
        const { app, worker } = instances[i]!
        const action = random.weighted({
          take: 8,
          lock: 3,
          use: 10,
          fault: 8,
          late: 2,
          kill: 1,
          close: 1,
          cut: 1,
        })
        if (action === 'take' || action === 'lock' || action === 'use')
          ({ take, lock, use })
            [action](app)
            .catch((error) => check(CODES.test(error.code), `${error}`))
        else if (action === 'fault')
          void worker
            .injectFault(
              random.pick(METHODS),
              random.pick(['answerLost', 'arrivesLate'] as const),
              () => random.chance(0.5),
            )
            .then((send) => lateRequests.push(send))
        else if (action === 'late')
          for (const send of lateRequests.splice(0)) send().catch(() => {})
        else if (action === 'cut') {
          sim.cut(worker)
          await sim.run(random.pick([1_000, 12_000]))
          sim.heal()
        } else {
          if (action === 'kill') sim.kill(worker)
          else void app.close()
          instances[i] = start()
        }
        await sim.run(random.pick([1, 5, 50, 1_500]))
      }
      // Each waiter can keep the lock for its TTL.
      await sim.run(60_000)
      expect(violations).toEqual([])
      expect(holds.length).toBeGreaterThan(2)
      expect((await sim.keys()).filter((key) => key.includes('/locks/'))).toEqual([])
    } finally {
      await sim.stop()
    }
  },
)
