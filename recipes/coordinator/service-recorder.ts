/** Stores that a service exists and that this instance runs, for people to see. */

import { compare, type Op, op } from '../../client/index.js'
import { computeBackoffMs } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import type { Session } from '../core/session/session.js'
import type { SessionSource } from '../core/session/source.js'
import type { Registration } from '../registry/registration.js'
import type { CoordinatorKeys } from './keys.js'
import { RecordWriter } from './record-writer.js'
import { type InstanceRecord, ServiceKeys } from './service-record.js'

/** The time before a failed write is repeated doubles from the first to the second. */
const RETRY_MS = { minMs: 1_000, maxMs: 60_000 }
/** Upper bound on the operations or comparisons of one transaction. etcd allows 128. */
const OPERATIONS_MAX = 100

/**
 * Sends nothing until the coordinator registers, leads, schedules or consumes. It then writes once
 * for each new fact and each new session.
 */
export class ServiceRecorder {
  readonly #scope: CoordinatorScope
  readonly #sessions: SessionSource
  readonly #keys: ServiceKeys
  /** The prefix of the registry. */
  readonly #registry: string
  readonly #version: string
  readonly #recipes = new Set<string>()
  /** The names under which this instance is registered, and those that are yet to be stored or withdrawn. */
  readonly #addresses = new Set<string>()
  readonly #changed = new Set<string>()
  readonly #closing = new AbortController()
  /** The session of the last write. */
  #session: Session | undefined
  readonly #writer: RecordWriter
  #hasHadOwnName = false
  #failures = 0

  /** @param sessions their `owner` is the instance. */
  constructor(
    scope: CoordinatorScope,
    sessions: SessionSource,
    keys: CoordinatorKeys,
    version: string,
  ) {
    this.#scope = scope
    this.#sessions = sessions
    this.#keys = new ServiceKeys(`${keys.once}/${scope.service}`)
    this.#registry = keys.services
    this.#version = version
    this.#writer = new RecordWriter(scope.client, () => this.#write())
    scope.onWork = (recipe) => {
      if (this.#recipes.has(recipe) || scope.refuses('background')) return
      this.#recipes.add(recipe)
      this.#queue()
    }
    scope.add({ waitUntilReady: async () => this.#writer.writing, release: () => this.#close() })
  }

  /** Stores the name of a registration, and withdraws it if the program closes that and runs on. */
  follow(registration: Registration): void {
    const { name } = registration.instance
    this.#hasHadOwnName ||= name === this.#scope.service
    const change = (how: 'add' | 'delete') => () => {
      if (this.#scope.refuses('background')) return
      this.#addresses[how](name)
      this.#changed.add(name)
      this.#queue()
    }
    change('add')()
    // While the registration was paused or lost, another instance may have withdrawn the name.
    registration.on('present', change('add'))
    registration.closeListeners.add(change('delete'))
  }

  get #key(): string {
    return this.#keys.instances + this.#sessions.owner
  }

  readonly #queue = (): void => this.#writer.writeNow()

  /** Returns the time until a retry, in milliseconds. */
  async #write(): Promise<number | undefined> {
    try {
      const session = await this.#sessions.get({ signal: this.#closing.signal })
      if (session !== this.#session) {
        session.onLost(this.#queue)
        // The service may have been forgotten since the last session.
        for (const name of this.#addresses) this.#changed.add(name)
      }
      this.#session = session
      const record: InstanceRecord = { version: this.#version, recipes: [...this.#recipes].sort() }
      const own = op.put(this.#key, JSON.stringify(record), { lease: session.id })
      await this.#storeChanges([own, op.put(this.#keys.closed, 'false')], session.signal)
      this.#failures = 0
      return undefined
    } catch {
      return computeBackoffMs(RETRY_MS, this.#failures++)
    }
  }

  /** Applies the operations, and stores or withdraws the names that have changed. */
  async #storeChanges(first: readonly Op[], signal: AbortSignal): Promise<void> {
    const names = [...this.#changed]
    this.#changed.clear()
    const isKept = (name: string) => this.#addresses.has(name)
    const puts = names.filter(isKept).map((name) => op.put(this.#keys.addresses + name, ''))
    const [writes, withdrawn] = [[...first, ...puts], names.filter((name) => !isKept(name))]
    try {
      while (writes.length > 0)
        await this.#scope.client
          .txn()
          .then(...writes.splice(0, OPERATIONS_MAX))
          .commit({ signal })
      while (withdrawn.length > 0)
        await Promise.all(
          withdrawn.splice(0, OPERATIONS_MAX).map((name) => this.#withdraw(name, signal)),
        )
    } catch (error) {
      // Without the permission, the names of closed registrations would pile up here.
      const repeated = hasCode(error, 'permission-denied') ? names.filter(isKept) : names
      for (const name of repeated) this.#changed.add(name)
      throw error
    }
  }

  /**
   * Deletes a name, unless another instance of this service is registered under it. One that
   * registers after the read stores the name again. Other services keep records of their own.
   */
  async #withdraw(name: string, signal: AbortSignal): Promise<void> {
    const { client } = this.#scope
    const [prefix, key] = [`${this.#registry}/${name}/`, this.#keys.addresses + name]
    const options = { keysOnly: true, limit: OPERATIONS_MAX, signal }
    const { kvs, revision } = await client.kv.getAll({ prefix }, options)
    const areOfOtherServices = kvs
      .map(({ keyString }) => this.#keys.instances + keyString.slice(prefix.length))
      .filter((instance) => instance !== this.#key)
      .map((instance) => compare(instance).createRevision('=', 0))
    await client
      .txn()
      .if(compare(key).modRevision('<', revision + 1), ...areOfOtherServices)
      .then(op.delete(key))
      .commit({ signal })
  }

  #close(): Promise<void> {
    this.#closing.abort()
    const leftMs = this.#session === undefined ? 0 : Number.POSITIVE_INFINITY
    return this.#writer.close(leftMs, (closed) => this.#leave(closed))
  }

  /** One transaction, so that exactly one of the instances that close together is the last. */
  async #leave(signal: AbortSignal): Promise<void> {
    // The service has had an address, even if the program has closed that registration first.
    if (this.#hasHadOwnName && !this.#addresses.has(this.#scope.service))
      for (const names of [this.#addresses, this.#changed]) names.add(this.#scope.service)
    await this.#storeChanges([], signal)
    const [key, { addresses, instances, closed }] = [this.#key, this.#keys]
    const isAbsent = (keys: Parameters<typeof compare>[0]) => compare(keys).createRevision('=', 0)
    const end = op.txn({
      compare: [isAbsent({ prefix: addresses })],
      success: [op.delete(closed)],
      failure: [op.put(closed, 'true')],
    })
    const others = [
      { from: instances, to: key },
      { from: `${key}\0`, to: `${instances.slice(0, -1)}0` },
    ]
    await this.#scope.client
      .txn()
      // The key may have expired, or a successor with the same name may have taken it.
      .if(compare(key).lease('=', this.#session!.id))
      .then(op.txn({ compare: others.map(isAbsent), success: [end] }), op.delete(key))
      .else(op.txn({ compare: [isAbsent({ prefix: instances })], success: [end] }))
      .commit({ signal })
  }
}
