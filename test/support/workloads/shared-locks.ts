/**
 * Read-write locks and semaphores that are acquired, held, downgraded, released or abandoned.
 *
 * Writers write to a fenced register, some of them without checking their signal. Sometimes, an
 * operator deletes a key from the queue, or the limit of a semaphore changes.
 */

import { ConclaveError } from '../../../client/index.js'
import { LimitError, LostError, RWLock, Semaphore, type Session } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import { deleteQueueKey } from './delete-queue-key.js'
import { writeFenced } from './fenced-register.js'
import { HoldRecorder } from './hold-recorder.js'
import { SessionProvider } from './session-provider.js'
import { toWaitLimit, type Worker, type Workload, type WorkloadRow } from './worker.js'

/** Maximum number of concurrent holders and waiters per process. */
const CONTENDERS_MAX = 4
const WAIT_MS_MAX = 15_000
const HOLD_MS_MAX = 2_000
/** Some locks are held so long that their lease may expire first. */
const LONG_HOLD_MS_MAX = 15_000
const LIMIT_MAX = 4

/** A held lock or permit. */
interface Handle {
  readonly fencingToken: number
  readonly key: string
  readonly signal: AbortSignal
  release(): Promise<void>
}

abstract class SharedLocks implements Workload {
  protected readonly worker: Worker
  protected readonly random: SeededRandom
  readonly #sessions: SessionProvider
  readonly #recipe: 'rwlock' | 'semaphore'
  #contenders = 0

  constructor(recipe: 'rwlock' | 'semaphore', worker: Worker, random: SeededRandom) {
    this.#recipe = recipe
    this.worker = worker
    this.random = random
    this.#sessions = new SessionProvider(worker, random)
  }

  async step(): Promise<void> {
    const name = `${this.#recipe}/${this.random.between(1, this.worker.plan.locks)}`
    if (this.random.chance(0.03))
      return deleteQueueKey(this.worker, this.random, this.queueOf(name))
    if (this.#contenders >= CONTENDERS_MAX) return
    this.#contenders++
    this.worker.trackUntilStop(this.#contend(name).finally(() => this.#contenders--))
  }

  async #contend(name: string): Promise<void> {
    const session = await this.#sessions.get()
    if (session === undefined) return
    const { recorder, stopping: signal } = this.worker
    const asked = recorder.nextMoment()
    const options = { signal, timeoutMs: this.random.between(100, WAIT_MS_MAX) }
    try {
      const handle = await this.acquire(session, name, options)
      if (handle === undefined) return
      const request = { recipe: this.#recipe, name, leaseId: session.id, asked }
      const holding = new HoldRecorder(this.worker, request, handle)
      const last = await this.hold(name, handle)
      if (this.random.chance(0.05)) session.orphan()
      else if (!last.signal.aborted) await holding.release(() => last.release())
    } catch (error) {
      const isExpected =
        error instanceof ConclaveError || error instanceof LostError || error instanceof LimitError
      if (!isExpected) throw error
    }
  }

  /** Waits for a random time while the lock is held. */
  protected async pass(): Promise<void> {
    const ms = this.random.chance(0.1) ? LONG_HOLD_MS_MAX : HOLD_MS_MAX
    await this.worker.sleep(this.random.between(0, ms))
  }

  /** Prefix of the keys that an operator may delete, without the separator. */
  protected abstract queueOf(name: string): string

  protected abstract acquire(
    session: Session,
    name: string,
    options: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<Handle | undefined>

  /** Uses a held lock. @returns the handle to release. */
  protected abstract hold(name: string, handle: Handle): Promise<Handle>
}

class RWLocks extends SharedLocks {
  /** Write locks by their handle, so that they can be downgraded. */
  readonly #writers = new WeakMap<Handle, { downgrade(): Promise<Handle> }>()

  constructor(worker: Worker, random: SeededRandom) {
    super('rwlock', worker, random)
  }

  protected queueOf(name: string): string {
    return name
  }

  protected async acquire(
    session: Session,
    name: string,
    options: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<Handle | undefined> {
    const lock = new RWLock(session, name)
    const tries = this.random.chance(0.2)
    if (this.random.chance(0.6))
      return tries ? lock.read.tryAcquire(options) : lock.read.acquire(toWaitLimit(options))
    const writer = tries
      ? await lock.write.tryAcquire(options)
      : await lock.write.acquire(toWaitLimit(options))
    if (writer !== undefined) this.#writers.set(writer, writer)
    return writer
  }

  protected async hold(name: string, handle: Handle): Promise<Handle> {
    const { worker, random } = this
    const checks = random.chance(0.8)
    await this.pass()
    const writer = this.#writers.get(handle)
    if (writer === undefined || (checks && handle.signal.aborted)) return handle
    await writeFenced(worker, `guarded/${name}`, handle.fencingToken)
    if (handle.signal.aborted || !random.chance(0.3)) return handle
    const reader = await writer.downgrade()
    await this.pass()
    return reader
  }
}

class Semaphores extends SharedLocks {
  constructor(worker: Worker, random: SeededRandom) {
    super('semaphore', worker, random)
  }

  protected queueOf(name: string): string {
    return `${name}/permits`
  }

  protected async acquire(
    session: Session,
    name: string,
    options: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<Handle | undefined> {
    const { random } = this
    const limit = random.between(1, LIMIT_MAX)
    const semaphore = new Semaphore(session, name)
    const stored = await semaphore.limit(options)
    if (stored === undefined || random.chance(0.3))
      return new Semaphore(session, name, { limit }).acquire(toWaitLimit(options))
    if (random.chance(0.1)) await semaphore.setLimit(limit, { signal: options.signal })
    const request = { ...options, permits: random.between(1, stored) }
    return random.chance(0.3)
      ? semaphore.tryAcquire(request)
      : semaphore.acquire(toWaitLimit(request))
  }

  protected async hold(_name: string, handle: Handle): Promise<Handle> {
    await this.pass()
    return handle
  }
}

/** Read-write locks. */
export const rwlock: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new RWLocks(worker, random),
}

/** Semaphores. */
export const semaphore: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new Semaphores(worker, random),
}
