/** A client that appends markers to its own list, many at a time, and sometimes reads the list. */

import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, ConclaveError, op } from '../../../client/index.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { SeededRandom } from '../../support/random.js'
import type { MarkerRead, MarkerWrite, WriteOutcome } from './check-markers.js'

/** Prefix of the lists. */
export const LIST_PREFIX = 'list/'

/** Maximum number of calls in flight per client. */
const CALLS_MAX = 24
const BURST_MAX = 8
const STEPS = { put: 5, putPrevious: 2, txn: 3, read: 3 }
const TIMEOUT_MS_MIN = 1_000
const TIMEOUT_MS_MAX = 10_000

/** Records the calls of all clients. */
export class ClientHistory {
  readonly writes: MarkerWrite[] = []
  readonly reads: MarkerRead[] = []
  /** Longest time without a response to any client. */
  longestSilenceMs = 0
  #respondedAtMs = performance.now()

  /** Records that a client has received a response. */
  recordResponse(): void {
    const nowMs = performance.now()
    this.longestSilenceMs = Math.max(this.longestSilenceMs, nowMs - this.#respondedAtMs)
    this.#respondedAtMs = nowMs
  }
}

/** Makes random calls and records them. It never retries a call. */
export class MarkerClient {
  readonly name: string
  readonly #client: Client
  readonly #random: SeededRandom
  readonly #history: ClientHistory
  readonly #inFlight = new Set<Promise<void>>()
  #writeCount = 0
  /** Highest revision in any response. */
  #knownRevision = 0
  #acknowledged = 0

  constructor(name: string, client: Client, random: SeededRandom, history: ClientHistory) {
    this.name = name
    this.#client = client
    this.#random = random
    this.#history = history
  }

  /** Number of acknowledged writes. */
  get acknowledged(): number {
    return this.#acknowledged
  }

  /** Makes calls until the signal is aborted. Resolves when all calls have settled. */
  async run(stepsPerSecond: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(exponentialMs(this.#random, 1000 / stepsPerSecond), undefined, { signal }).catch(
        () => {},
      )
      const burst = this.#random.chance(0.1) ? this.#random.between(2, BURST_MAX) : 1
      for (let i = 0; i < burst && this.#inFlight.size < CALLS_MAX; i++) this.#step()
    }
    await Promise.all(this.#inFlight)
  }

  #step(): void {
    const kind = this.#random.weighted(STEPS)
    const timeoutMs = this.#random.between(TIMEOUT_MS_MIN, TIMEOUT_MS_MAX)
    const work = kind === 'read' ? this.#read(timeoutMs) : this.#write(kind, timeoutMs)
    this.#inFlight.add(work)
    void work.then(() => this.#inFlight.delete(work))
  }

  async #write(kind: 'put' | 'putPrevious' | 'txn', timeoutMs: number): Promise<void> {
    const write: MarkerWrite = { client: this.name, marker: ++this.#writeCount, outcome: undefined }
    this.#history.writes.push(write)
    write.outcome = await this.#callWrite(kind, `${write.marker}`, timeoutMs).catch(toWriteOutcome)
    if (write.outcome.kind !== 'acknowledged') return
    this.#acknowledged++
    this.#recordRevision(write.outcome.revision)
  }

  async #callWrite(
    kind: 'put' | 'putPrevious' | 'txn',
    marker: string,
    timeoutMs: number,
  ): Promise<WriteOutcome> {
    const { kv } = this.#client
    const key = LIST_PREFIX + this.name
    if (kind === 'txn') {
      const txn = this.#client.txn().then(op.put(key, marker))
      const { revision } = await txn.commit({ timeoutMs })
      return { kind: 'acknowledged', revision }
    }
    if (kind === 'put') {
      const { revision } = await kv.put(key, marker, { timeoutMs })
      return { kind: 'acknowledged', revision }
    }
    const { revision, prev } = await kv.put(key, marker, { timeoutMs, prevKv: true })
    return { kind: 'acknowledged', revision, previous: Number(prev?.text() ?? 0) }
  }

  async #read(timeoutMs: number): Promise<void> {
    const before = {
      client: this.name,
      writesBefore: this.#writeCount,
      knownRevision: this.#knownRevision,
    }
    try {
      const kv = await this.#client.kv.get(LIST_PREFIX + this.name, { timeoutMs })
      const revision = kv?.modRevision ?? 0
      this.#history.reads.push({ ...before, revision })
      this.#recordRevision(revision)
    } catch (error) {
      // Ignore failed reads, because they return nothing to check.
      if (!(error instanceof ConclaveError)) throw error
    }
  }

  #recordRevision(revision: number): void {
    this.#knownRevision = Math.max(this.#knownRevision, revision)
    this.#history.recordResponse()
  }
}

function toWriteOutcome(error: unknown): WriteOutcome {
  if (!(error instanceof ConclaveError)) throw error
  return { kind: error.outcomeUnknown ? 'unknown' : 'rejected', code: error.code }
}
