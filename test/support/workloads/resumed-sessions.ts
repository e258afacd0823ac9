/**
 * Holders that die while they wait, hold or release, and whose successors resume their sessions.
 *
 * - *R1*: `resume()` leaves no key that it does not return;
 * - *R2*: a resumed key stays while its session lives, even if the earlier release arrives late.
 */

import { type Compare, ConclaveError, type Keyspace, op } from '../../../client/index.js'
import {
  Election,
  Mutex,
  RWLock,
  Semaphore,
  Session,
  type WaitOptions,
} from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const WAIT_MS_MAX = 1_000
const LATE_MS_MAX = 1_000

interface Handle {
  readonly key: string
  guard(): Compare[]
  release(): Promise<void>
}

type Open = (session: Session) => {
  acquire(): Promise<Handle>
  resume(options: WaitOptions): Promise<Handle | undefined>
}

const RECIPES: readonly Open[] = [
  (session) => new Mutex(session, 'resumed/mutex'),
  (session) => new Semaphore(session, 'resumed/semaphore', { limit: 2 }),
  (session) => new RWLock(session, 'resumed/rwlock').read,
  (session) => new RWLock(session, 'resumed/rwlock').write,
  (session) => {
    const election = new Election(session, 'resumed/election')
    return { acquire: () => election.campaign(''), resume: (options) => election.resume(options) }
  },
]

class ResumedSessions implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #isRunning = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const run = this.#restart(this.#random.pick(RECIPES)).catch(ignoreExpected)
    this.#worker.trackUntilStop(
      run.finally(() => {
        this.#isRunning = false
      }),
    )
  }

  async #restart(open: Open): Promise<void> {
    const [worker, random] = [this.#worker, this.#random]
    const { client, plan, stopping: signal, timeoutMs } = worker
    const options = { signal, timeoutMs }
    let delay: Promise<void> | undefined
    const ttlSeconds = plan.leaseTtlSecondsMax
    const first = await Session.create(
      delayCommits(client, () => delay),
      { ...options, ttlSeconds },
    )
    const acquiring = open(first).acquire().catch(ignoreExpected)
    const before = await Promise.race([acquiring, worker.sleep(random.between(0, WAIT_MS_MAX))])
    delay = worker.sleep(random.between(0, LATE_MS_MAX))
    const releasing = before && random.chance(0.7) && before.release().catch(ignoreExpected)
    await worker.sleep(1)
    if (!first.alive) return
    first.orphan()

    const session = await Session.resume(client, first.id, options)
    try {
      const readKeys = async () => {
        const { kvs } = await client.kv.getAll('resumed/', options)
        return kvs.filter(({ lease }) => lease === session.id).map((kv) => kv.createRevision)
      }
      const [left] = await readKeys()
      const held = await open(session).resume(options)
      if (held === undefined) {
        if (left !== undefined && (await readKeys()).includes(left) && session.alive)
          this.#report('R1', `the key with the token ${left} is neither held nor deleted`)
        return
      }
      await releasing
      const { succeeded } = await client
        .txn()
        .if(...held.guard())
        // As in etcd, a transaction with only conditions may see a member's outdated state.
        .then(op.get(held.key))
        .commit(options)
      // This throws if the key has gone with its lease.
      if (!succeeded) await client.kv.put('resumed/probe', '', { ...options, lease: session.id })
      if (!succeeded && session.alive) this.#report('R2', `the resumed key ${held.key} was deleted`)
      await held.release()
    } finally {
      await session.close()
    }
  }

  #report(rule: string, message: string): void {
    const { material, process } = this.#worker
    material.violations.push({ rule: `lock ${rule}`, message: `${process}: ${message}` })
  }
}

function ignoreExpected(error: unknown): undefined {
  if (!(error instanceof ConclaveError)) throw error
}

/** Returns a view of a client whose transactions wait for a delay, as if in the network. */
function delayCommits(client: Keyspace, getDelay: () => Promise<void> | undefined): Keyspace {
  const wrap = <T extends object>(object: T): T =>
    new Proxy(object, {
      get(target, name) {
        const member: unknown = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        return (...args: unknown[]) => {
          const call = () => member.apply(target, args)
          if (name === 'commit') return getDelay()?.then(call) ?? call()
          return ['txn', 'if', 'then', 'else'].includes(String(name)) ? wrap(call()) : call()
        }
      },
    })
  return wrap(client)
}

/** Sessions that change their process. */
export const resumedSessions: WorkloadRow = {
  usualWeight: 2,
  make: (worker, random) => new ResumedSessions(worker, random),
}
