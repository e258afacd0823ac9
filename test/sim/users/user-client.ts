/**
 * A client of a user with few permissions. It reads, writes and watches regardless of what it may
 * do at the moment, and records what succeeds.
 */

import { type Client, ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import type { AccessRecord } from '../../checkers/access-rules.js'
import { isSerializable } from '../../checkers/call-parts.js'
import { listNeeds } from '../../checkers/replay-access.js'
import { exponentialMs } from '../../support/fork-random.js'
import type { Call } from '../../support/model/call.js'
import { compare, op, put, range, txn } from '../../support/model/requests.js'
import type { SeededRandom } from '../../support/random.js'
import { formatOperation } from '../../support/workloads/format-operation.js'
import type { Workloads } from '../../support/workloads/workloads.js'
import { PRIVATE_KEY, SHARED_PREFIX } from './auth-plan.js'

const REQUEST_MS = 3_000
/** Delay before a cancelled watch is created again, in milliseconds. */
const WATCH_RETRY_MS = 500
const KEYS = 3

/** Dependencies of a {@link UserClient}. */
export interface UserClientOptions extends Pick<AccessRecord, 'username' | 'hashedPassword'> {
  /** Unique name under which the calls are recorded. */
  readonly process: string
  readonly client: Client
  readonly random: SeededRandom
  readonly workloads: Workloads
  readonly callsPerSecond: number
}

/** A client with one password. */
export class UserClient {
  readonly #options: UserClientOptions
  readonly #stopping = new AbortController()
  #values = 0

  constructor(options: UserClientOptions) {
    this.#options = options
  }

  /** Resolves after {@link stop}, once the last call has settled and the client is closed. */
  async run(): Promise<void> {
    await Promise.all([this.#sendCalls(), this.#watch()])
    this.#options.client.close()
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #sendCalls(): Promise<void> {
    const { client, random, workloads, callsPerSecond } = this.#options
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const call = this.#drawCall()
      const options = {
        timeoutMs: REQUEST_MS,
        streamed: call.kind === 'range' && random.chance(0.2),
      }
      const operation = await workloads.recorder.perform(this.#options, call, options)
      if (operation.answer.kind === 'ok')
        this.#record({
          description: formatOperation(operation),
          needs: listNeeds(call),
          revision: operation.answer.response.header!.revision,
          beganMs: isSerializable(call) ? undefined : operation.beganMs,
        })
      await sleep(client.clock, exponentialMs(random, 1_000 / callsPerSecond), signal)
    }
  }

  #drawCall(): Call {
    const { random, process } = this.#options
    const drawKey = () => (random.chance(0.05) ? PRIVATE_KEY : SHARED_PREFIX + random.int(KEYS))
    const key = drawKey()
    const value = `${process}#${++this.#values}`
    const kind = random.weighted({ range: 4, put: 3, txn: 2 })
    if (kind === 'range')
      return { kind, request: range(key, '', { serializable: random.chance(0.2) }) }
    if (kind === 'put') return { kind, request: put(key, value, { prevKv: random.chance(0.3) }) }
    const ops = [random.chance(0.5) ? op.range(key) : op.put(key, value)]
    return { kind, request: txn([compare(drawKey(), { version: 0 })], ops, ops) }
  }

  async #watch(): Promise<void> {
    const { client, process } = this.#options
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        for await (const { events } of client
          .watch({ prefix: SHARED_PREFIX }, { signal })
          .batches())
          for (const { kv } of events)
            this.#record({
              description: `event for ${process}: "${kv.keyString}" @${kv.modRevision}`,
              needs: [['read', range(kv.keyString)]],
              revision: kv.modRevision,
              beganMs: undefined,
            })
      } catch (error) {
        if (!(error instanceof ConclaveError)) throw error
      }
      await sleep(client.clock, WATCH_RETRY_MS, signal)
    }
  }

  #record(access: Omit<AccessRecord, 'username' | 'hashedPassword' | 'endedMs'>): void {
    const { username, hashedPassword, workloads } = this.#options
    const endedMs = workloads.recorder.nowMs
    workloads.material.accesses.push({ ...access, username, hashedPassword, endedMs })
  }
}
