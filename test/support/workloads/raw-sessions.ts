/**
 * Raw sessions (see raw-session.ts) with several streams from two processes. Sometimes, the lease
 * of a session is revoked and granted again with the same id while old writes are in flight.
 */

import type { Client } from '../../../client/index.js'
import { randomId } from '../../../client/internal.js'
import type { PutRequest } from '../../../client/wire/generated/rpc.js'
import { put } from '../model/requests.js'
import type { SeededRandom } from '../random.js'
import type { DisposableClient } from './disposable-client.js'
import { RawSession } from './raw-session.js'
import type { Worker, Workload, WorkloadRow } from './worker.js'

const WRITES_MAX = 8
const STREAMS_MAX = 3
/**
 * Maximum number of writes per session. It is low because each new stream sends all writes that
 * have not been acknowledged.
 */
const SESSION_WRITES_MAX = 100
const CLIENTS = 2
/**
 * Number of the first client, so high that the numbers do not collide with those of other
 * workloads.
 */
const FIRST_CLIENT_NUMBER = 1_000

class RawSessions implements Workload {
  readonly #worker: Worker
  readonly #random: SeededRandom
  #clients: readonly DisposableClient[] = []
  #session: RawSession | undefined
  #sessions = 0
  /** Whether a session is being granted. */
  #isGranting = false

  constructor(worker: Worker, random: SeededRandom) {
    this.#worker = worker
    this.#random = random
  }

  async step(): Promise<void> {
    if (this.#isGranting) return
    const session = this.#session
    if (!session?.isOpen) return this.#grant(randomId(this.#random))
    const act = this.#random.weighted({
      write: 60,
      open: 10,
      acknowledge: 20,
      break: 5,
      regrant: 20,
    })
    if (act === 'open' || session.streams === 0) this.#open(session)
    if (session.writes >= SESSION_WRITES_MAX) await this.#regrant(session)
    else if (act === 'acknowledge') session.acknowledge()
    else if (act === 'break') session.breakStreams()
    else if (act === 'regrant') await this.#regrant(session)
    else await this.#write(session)
  }

  /** Sends several writes in one message, and waits briefly for the responses. */
  async #write(session: RawSession): Promise<void> {
    const process = `${this.#worker.process}/raw${this.#sessions}`
    const rpc = (_: unknown, request: PutRequest) => session.put(request)
    const caller = { process, client: { rpc } as unknown as Client }
    const count = this.#random.between(1, WRITES_MAX)
    const responses = Array.from({ length: count }, () => {
      const request = put(`p/${process}/count`, this.#worker.createUniqueValue())
      return this.#worker.performAs(caller, { kind: 'put', request })
    })
    session.flush()
    await Promise.race([Promise.all(responses), this.#worker.sleep(this.#worker.timeoutMs)])
  }

  #open(session: RawSession): void {
    if (session.streams < STREAMS_MAX) session.open(this.#random.pick(this.#clients))
  }

  /** Replaces the session with one that has the same id, but must not apply the old writes. */
  async #regrant(session: RawSession): Promise<void> {
    this.#isGranting = true
    const late = this.#write(session)
    session.end()
    const request = { ID: session.id }
    await Promise.all([late, this.#worker.perform({ kind: 'leaseRevoke', request })])
    await this.#grant(session.id)
  }

  async #grant(ID: bigint): Promise<void> {
    this.#isGranting = true
    const request = { ID, TTL: this.#worker.plan.leaseTtlSecondsMax }
    const { answer } = await this.#worker.perform({ kind: 'leaseGrant', request })
    this.#isGranting = false
    if (answer.kind !== 'ok' || this.#worker.stopping.aborted) return
    if (this.#clients.length === 0)
      this.#clients = Array.from({ length: CLIENTS }, (_, i) =>
        this.#worker.createDisposableClient(FIRST_CLIENT_NUMBER + i),
      )
    const session = new RawSession(ID, (message) =>
      this.#worker.material.violations.push({ rule: 'raw session', message }),
    )
    this.#sessions++
    this.#session = session
    this.#worker.markPipelined(`${this.#worker.process}/raw${this.#sessions}`)
    this.#worker.closing.addEventListener('abort', () => session.end(), { once: true })
    this.#open(session)
    this.#open(session)
  }
}

/** Pipeline sessions on raw streams. */
export const rawSessions: WorkloadRow = {
  usualWeight: 3,
  make: (worker, random) => new RawSessions(worker, random),
}
