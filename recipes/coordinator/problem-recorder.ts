/** Stores the problems of a coordinator's background work while they last, for people to see. */

import type { Keyspace } from '../../client/index.js'
import { computeBackoffMs, LeasePool } from '../../client/internal.js'
import { hasCode } from '../core/errors.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import type { Problem, Problems } from '../core/scope/problems.js'
import { encodeProblems, toProblemFolder } from './problem-record.js'
import { RecordWriter } from './record-writer.js'

/** The record of a process that has died expires after 30 to 60 s. */
const LEASE_TERMS = { keepMs: 30_000, openMs: 30_000 }
/** An unchanged record is written again after this many milliseconds. */
const REFRESH_MS = 15_000
/** The time between two looks at the problems doubles from the first to the second. */
const INTERVAL_MS = { minMs: 250, maxMs: 4_000 }

/** Sends nothing while there is no problem. */
export class ProblemRecorder {
  readonly #client: Keyspace
  readonly #problems: Problems
  readonly #key: string
  readonly #leases: LeasePool
  /** The value in the store: empty if there is none, and undefined if that is unknown. */
  #stored: string | undefined = ''
  #writtenAtMs = 0
  readonly #writer: RecordWriter
  /** The number of looks since a problem has appeared. */
  #looks = 0

  /** @param scope `<prefix>/once/<service>`. */
  constructor({ client, problems }: CoordinatorScope, scope: string, instance: string) {
    this.#client = client
    this.#problems = problems
    this.#key = toProblemFolder(scope) + instance
    this.#leases = new LeasePool(client, LEASE_TERMS)
    this.#writer = new RecordWriter(client, () => this.#look())
    problems.onAdded = () => this.#writer.writeAfter(INTERVAL_MS.minMs)
  }

  /** Deletes the record, for at most 500 ms and `leftMs` milliseconds. Never rejects. */
  close(leftMs: number): Promise<void> {
    return this.#writer.close(leftMs, () => this.#write(''))
  }

  async #look(): Promise<number | undefined> {
    await this.#write(encodeProblems(rank(this.#problems.list())))
    const isGone = this.#stored === '' || this.#ageMs > LEASE_TERMS.keepMs + LEASE_TERMS.openMs
    this.#looks = isGone && this.#problems.isEmpty ? 0 : this.#looks + 1
    return this.#looks === 0 ? undefined : computeBackoffMs(INTERVAL_MS, this.#looks)
  }

  get #ageMs(): number {
    return this.#client.clock.now() - this.#writtenAtMs
  }

  /** A failed write is repeated with the next look. The log has the problems too. */
  async #write(value: string): Promise<void> {
    if (value === this.#stored && (value === '' || this.#ageMs < REFRESH_MS)) return
    const { kv, clock } = this.#client
    this.#stored = undefined
    if (value !== '') this.#writtenAtMs = clock.now()
    try {
      if (value === '') await kv.delete(this.#key)
      else await kv.put(this.#key, value, { lease: await this.#leases.get(0) })
      this.#stored = value
    } catch (error) {
      if (hasCode(error, 'lease-not-found')) this.#leases.reset()
    }
  }
}

/** A record has room for only some problems, so the kinds take turns, each with its most frequent first. */
function rank(problems: readonly Problem[]): Problem[] {
  const frequent = problems.toSorted((a, b) => b.count - a.count)
  return [...Map.groupBy(frequent, ({ kind }) => kind).values()]
    .flatMap((ofKind) => ofKind.map((problem, turn) => ({ problem, turn })))
    .sort((a, b) => a.turn - b.turn)
    .map(({ problem }) => problem)
}
