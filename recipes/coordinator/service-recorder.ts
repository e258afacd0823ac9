/** Stores that a service exists and that this instance runs, for people to see. */

import { compare, op, type Timer } from '../../client/index.js'
import { computeBackoffMs, runInCleanContext } from '../../client/internal.js'
import type { Owner } from '../core/owner.js'
import type { Session } from '../core/session/session.js'
import type { SessionSource } from '../core/session/source.js'
import { waitAtMost } from '../core/waiting/time-limit.js'
import { type InstanceRecord, ServiceKeys } from './service-record.js'

/** The time before a failed write is repeated doubles from the first to the second. */
const RETRY_MS = { minMs: 1_000, maxMs: 60_000 }
/** Upper bound on the time that closing waits for the last write, in milliseconds. */
const CLOSE_MS_MAX = 500
/** Upper bound on the registered names of one instance that are stored. */
const ADDRESSES_MAX = 64

/**
 * Sends nothing until the coordinator registers, leads, schedules or consumes. It then writes once
 * for each new fact and each new session. No work waits for a write, or fails with it.
 */
export class ServiceRecorder {
  readonly #owner: Owner
  readonly #sessions: SessionSource
  readonly #keys: ServiceKeys
  readonly #version: string
  readonly #recipes = new Set<string>()
  readonly #addresses = new Set<string>()
  readonly #closing = new AbortController()
  /** The session of the last write. */
  #session: Session | undefined
  #writing: Promise<void> | undefined
  #isQueued = false
  #failures = 0
  #retry: Timer | undefined

  /** @param scope `<prefix>/once/<service>`. @param sessions their `owner` is the instance. */
  constructor(owner: Owner, sessions: SessionSource, scope: string, version: string) {
    this.#owner = owner
    this.#sessions = sessions
    this.#keys = new ServiceKeys(scope)
    this.#version = version
    owner.onWork = (recipe) => this.#add(this.#recipes, recipe)
    owner.add({ waitUntilReady: async () => this.#writing, release: () => this.#close() })
  }

  /** Stores that this instance has registered under a name. */
  addAddress(name: string): void {
    if (this.#addresses.size < ADDRESSES_MAX) this.#add(this.#addresses, name)
  }

  get #key(): string {
    return this.#keys.instances + this.#sessions.owner
  }

  #add(facts: Set<string>, fact: string): void {
    if (facts.has(fact) || this.#owner.hasReached('draining')) return
    facts.add(fact)
    this.#queue()
  }

  readonly #queue = (): void => {
    if (this.#isQueued || this.#closing.signal.aborted || this.#owner.client.closed) return
    this.#isQueued = true
    this.#writing = runInCleanContext(() =>
      Promise.resolve(this.#writing).then(() => this.#write()),
    )
  }

  async #write(): Promise<void> {
    const { client } = this.#owner
    this.#retry?.cancel()
    try {
      const session = await this.#sessions.get({ signal: this.#closing.signal }).finally(() => {
        this.#isQueued = false
      })
      if (session !== this.#session) session.onLost(this.#queue)
      this.#session = session
      const record: InstanceRecord = { version: this.#version, recipes: [...this.#recipes].sort() }
      const own = op.put(this.#key, JSON.stringify(record), { lease: session.id })
      await client
        .txn()
        .then(own, op.put(this.#keys.closed, 'false'), ...this.#putAddresses())
        .commit({ signal: session.signal })
      this.#failures = 0
    } catch {
      if (this.#closing.signal.aborted) return
      this.#retry = client.clock.after(computeBackoffMs(RETRY_MS, this.#failures++), this.#queue)
      this.#retry.release?.()
    }
  }

  #putAddresses() {
    return [...this.#addresses].map((name) => op.put(this.#keys.addresses + name, ''))
  }

  async #close(): Promise<void> {
    const { client } = this.#owner
    this.#closing.abort()
    this.#retry?.cancel()
    if (this.#session === undefined || client.closed) return
    const ended = new AbortController()
    const leaving = this.#writing!.then(() => this.#leave(ended.signal)).catch(() => {})
    await waitAtMost(client, leaving, CLOSE_MS_MAX)
    ended.abort()
  }

  /** One transaction, so that exactly one of the instances that close together is the last. */
  #leave(signal: AbortSignal): Promise<unknown> {
    const [key, { instances, closed }] = [this.#key, this.#keys]
    const others = [
      { from: instances, to: key },
      { from: `${key}\0`, to: `${instances.slice(0, -1)}0` },
    ]
    const isLast = others.map((range) => compare(range).createRevision('=', 0))
    // A successor with the same name may have taken the key.
    const isOwn = compare(key).lease('=', this.#session!.id)
    return this.#owner.client
      .txn()
      .then(
        op.txn({ compare: isLast, success: [op.put(closed, 'true')] }),
        op.txn({ compare: [isOwn], success: [op.delete(key)] }),
        ...this.#putAddresses(),
      )
      .commit({ signal })
  }
}
