/** Tracks registrations and schedules until they are in effect, and answers probes. */

import { type Client, ConclaveError } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'
import { commitShared } from '../core/commits/commit.js'
import { isTransient } from '../core/errors.js'
import { limitCall, type WaitOptions, withClientTimeout } from '../core/waiting/limits.js'
import { waitForCluster } from '../core/waiting/time-limit.js'
import { runWait } from '../core/waiting/wait-context.js'
import { isCallerTimeout } from '../core/waiting/wait-timeout.js'

/** How long a start waits for the cluster before the program goes on, in milliseconds. */
const START_WAIT_MS = 3_000

/** The starts of one coordinator. */
export class Startup {
  readonly #client: Client
  /** Labels of the starts that have not settled. */
  readonly #pending = new Map<Promise<unknown>, string>()
  /** The first start that failed after its caller had gone on. */
  #failure: Error | undefined
  /** Whether a start has exceeded its wait and none has settled since. Others then do not wait. */
  #isLate = false
  #isClosed = false

  constructor(client: Client) {
    this.#client = client
  }

  /** Describes what is not in effect yet. */
  get pending(): string[] {
    return [...this.#pending.values()].map((label) => `${label} is not in effect yet.`)
  }

  get failure(): Error | undefined {
    return this.#failure
  }

  /**
   * Waits until `start` settles, unless the cluster does not respond.
   *
   * @param label such as "The job 'invoices'".
   */
  async track(label: string, start: Promise<unknown>): Promise<void> {
    const settled = start.finally(() => {
      this.#pending.delete(settled)
      this.#isLate = false
    })
    this.#pending.set(settled, label)
    if (!this.#isLate && (await waitForCluster(this.#client, settled, START_WAIT_MS))) return
    if (!this.#isLate)
      this.#client.log.warn(
        `${label} is not in effect yet: ${this.#describeOutage()} It takes effect once the cluster responds.`,
      )
    this.#isLate = true
    settled.catch((error) => {
      if (this.#isClosed) return
      this.#failure ??= error
      this.#client.log.error(`${label} failed: ${messageOf(error)}`)
    })
  }

  /**
   * Waits for `probe` and for all starts.
   *
   * @throws {ConclaveError} `unavailable`; the error of a start that has failed.
   */
  async waitUntilReady(
    options: WaitOptions,
    probe: (signal: AbortSignal) => Promise<unknown>,
  ): Promise<void> {
    const limited = limitCall(this.#client, withClientTimeout(this.#client, options))
    try {
      await runWait(this.#client, { label: 'the cluster' }, limited, (waiting) =>
        waiting.race(
          Promise.all([
            commitShared(waiting, options, () => probe(waiting.signal)),
            ...this.#pending.keys(),
          ]),
          0,
        ),
      )
    } catch (cause) {
      if (!isTransient(cause) || isCallerTimeout(cause, options.signal)) throw cause
      const message = `The coordinator is not ready: ${this.#describeOutage()}`
      throw new ConclaveError('unavailable', message, { cause })
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Stops reporting failures, since closing causes them. */
  close(): void {
    this.#isClosed = true
  }

  #describeOutage(): string {
    const { endpoints, connectionError } = this.#client
    const reason = connectionError?.etcd?.text
    return (
      `the cluster at ${endpoints.join(', ')} does not respond${reason ? ` (${reason})` : ''}. ` +
      'Check CONCLAVE_ENDPOINTS, or start a local cluster with `npx --no conclave up`.'
    )
  }
}
