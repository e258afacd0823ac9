/** Finds the keys that an earlier process left in a queue, and deletes those that only waited. */

import type { KeyValue } from '../../client/index.js'
import { runInCleanContext } from '../../client/internal.js'
import { commit } from '../core/commits/commit.js'
import { keepWatching } from '../core/retry/read-and-watch.js'
import type { LocalLock } from '../core/session/local-lock.js'
import { findMarkedKey } from '../core/session/own-key.js'
import type { Session } from '../core/session/session.js'
import type { WaitContext } from '../core/waiting/wait-context.js'
import type { ResumableQueue } from './grant-policy.js'

/** How long a request of the earlier process is expected to be on its way, in milliseconds. */
const LATE_JOIN_MS = 120_000

/** The prefixes that each session watches for late joins. */
const watchedPrefixes = new WeakMap<Session, Set<string>>()

/** The keys of one session in one queue. */
export class LeftKeys {
  readonly #session: Session
  readonly #queue: ResumableQueue

  constructor(session: Session, queue: ResumableQueue) {
    this.#session = session
    this.#queue = queue
  }

  /** Deletes the keys that wait without a caller. Returns the granted ones, oldest first. */
  async dropWaiters(waiting: WaitContext): Promise<KeyValue[]> {
    const { keys, revision } = await commit(waiting, () => this.#read(waiting.signal))
    if (this.#session.isResumed)
      for (const prefix of this.#prefixes) this.#dropLateJoins(prefix, revision)
    const waiters = keys.filter(({ holds }) => !holds)
    await waiting.race(Promise.all(waiters.map(({ kv }) => this.#drop(kv))), 0)
    return keys.filter(({ holds }) => holds).map(({ kv }) => kv)
  }

  /** Returns the local lock of one of the keys. */
  getLocalLock(key: string): LocalLock {
    const localLock = this.#session.getLocalLock(key)
    localLock.traits = this.#queue.getTraits?.(key)
    return localLock
  }

  get #prefixes(): string[] {
    return this.#queue.keyNames.map((name) => this.#session.keyUnder(name))
  }

  async #read(signal: AbortSignal) {
    const { keys, revision } = await this.#queue.readKeys({ signal })
    const isOwn = ({ lease, keyString }: KeyValue) =>
      lease === this.#session.id && this.#prefixes.some((one) => keyString.startsWith(one))
    return { keys: keys.filter(({ kv }) => isOwn(kv)), revision }
  }

  async #drop({ keyString, createRevision }: KeyValue): Promise<void> {
    const localLock = this.getLocalLock(keyString)
    if (!localLock.tryAcquire()) return
    try {
      await localLock.delete(localLock.toOwnKey(createRevision))
    } finally {
      localLock.release()
    }
  }

  /** Deletes each key that is created after `revision`, unless a caller in this process uses it. */
  #dropLateJoins(prefix: string, revision: number): void {
    const session = this.#session
    const { client } = session
    const watched = watchedPrefixes.get(session) ?? new Set<string>()
    if (watched.has(prefix) || !session.alive) return
    watchedPrefixes.set(session, watched.add(prefix))
    const controller = new AbortController()
    const { signal } = controller
    const stop = () => {
      timer.cancel()
      removeListener()
      watched.delete(prefix)
      controller.abort()
    }
    const timer = client.clock.after(LATE_JOIN_MS, stop)
    const removeListener = session.onLost(stop)
    const check = ({ keyString, createRevision }: KeyValue) => {
      if (createRevision > revision && findMarkedKey(keyString) === undefined)
        this.getLocalLock(keyString).deleteKeyLater()
    }
    const watch = async (isRestart: boolean) => {
      const found = isRestart ? await client.kv.getAll({ prefix }, { signal }) : undefined
      for (const kv of found?.kvs ?? []) check(kv)
      const startRevision = (found?.revision ?? revision) + 1
      const puts = client.watch({ prefix }, { startRevision, filters: ['no-delete'], signal })
      for await (const { kv } of puts) check(kv)
    }
    void runInCleanContext(() => keepWatching(client, signal, watch))
  }
}
