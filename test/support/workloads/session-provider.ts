/**
 * The session that the recipes in a process share: created on demand, and replaced if it is lost.
 */

import { ConclaveError } from '../../../client/index.js'
import { Session } from '../../../recipes/index.js'
import type { SeededRandom } from '../random.js'
import type { Worker } from './worker.js'

/** Provides one session at a time. */
export class SessionProvider {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #session: Promise<Session | undefined> | undefined

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  /** Returns the current session or a new one; undefined if none can be created. */
  async get(): Promise<Session | undefined> {
    const session = await this.#session
    if (session?.alive) return session
    this.#session ??= this.#create()
    const created = await this.#session
    if (created === undefined || !created.alive) this.#session = undefined
    return created?.alive ? created : undefined
  }

  async #create(): Promise<Session | undefined> {
    const { client, plan, stopping, timeoutMs, process } = this.#worker
    const ttlSeconds = this.#random.between(plan.leaseTtlSecondsMin, plan.leaseTtlSecondsMax)
    try {
      const options = { ttlSeconds, timeoutMs, owner: process, signal: stopping }
      const session = await Session.create(client, options)
      this.#worker.trackUntilStop(this.#closeAtTheEnd(session))
      return session
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      return undefined
    }
  }

  async #closeAtTheEnd(session: Session): Promise<void> {
    const { stopping } = this.#worker
    const stopped = new Promise<void>((resolve) => {
      if (stopping.aborted) resolve()
      else stopping.addEventListener('abort', () => resolve(), { once: true })
    })
    const lost = await Promise.race([stopped, session.done])
    this.#worker.log(`session ended: ${lost?.reason ?? 'stopped'}`)
    await session.close()
  }
}
