/**
 * The worker process of `failover.ts`: two clients that write one key after another, and the gaps
 * between their acknowledged writes.
 */

import { type Client, connect } from '../client/index.js'
import { serveParent } from './worker-process.js'

/** Options of `connect`. */
export interface FailoverClients {
  readonly leader: string
  readonly follower: string
  /** Whether the clients use unary calls, as etcd's clients do. */
  readonly isUnary: boolean
}

/** Longest gap between two acknowledged writes of each client, in milliseconds. */
export interface FailoverGaps {
  readonly leaderMs: number
  readonly followerMs: number
  /** Number of writes that failed. */
  readonly failures: number
}

/** Writes before a kill, so that connections and sessions are open. */
const WARM_UP_WRITES = 20
/** Longer than any server takes, so that the gap shows the server's behaviour. */
const TIMEOUT_MS = 30_000

/** Writes in a loop and measures the gaps. */
class Writer {
  longestGapMs = 0
  failures = 0
  readonly #client: Client
  #isClosed = false
  #acknowledgedMs = performance.now()
  #onAcknowledged: ((startedMs: number) => void) | undefined

  /** Connects to one endpoint, and learns the others from the cluster. */
  static async start(endpoint: string, isUnary: boolean): Promise<Writer> {
    const pipeline = isUnary ? 'off' : 'auto'
    // The writer on the follower must stay there.
    const client = connect({
      endpoints: endpoint,
      pipeline,
      timeoutMs: TIMEOUT_MS,
      preferLeader: false,
    })
    await client.cluster.sync()
    const writer = new Writer(client)
    void writer.#run(`failover/${endpoint}`)
    return writer
  }

  private constructor(client: Client) {
    this.#client = client
  }

  /** Resolves after this number of writes that are started from now on. */
  async waitForWrites(count: number): Promise<void> {
    const sinceMs = performance.now()
    await new Promise<void>((resolve) => {
      let left = count
      this.#onAcknowledged = (startedMs) => {
        if (startedMs < sinceMs || --left > 0) return
        this.#onAcknowledged = undefined
        resolve()
      }
    })
  }

  close(): void {
    this.#isClosed = true
    this.#client.close()
  }

  async #run(key: string): Promise<void> {
    while (!this.#isClosed) {
      const startedMs = performance.now()
      try {
        await this.#client.kv.put(key, 'value')
      } catch {
        this.failures++
        continue
      }
      const nowMs = performance.now()
      this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#acknowledgedMs)
      this.#acknowledgedMs = nowMs
      this.#onAcknowledged?.(startedMs)
    }
  }
}

let writers: Writer[] = []

serveParent({
  /** Creates both clients. Resolves when they write. */
  async connect({ leader, follower, isUnary }: FailoverClients) {
    writers = [await Writer.start(leader, isUnary), await Writer.start(follower, isUnary)]
    await Promise.all(writers.map((writer) => writer.waitForWrites(WARM_UP_WRITES)))
    for (const writer of writers) {
      writer.longestGapMs = 0
      writer.failures = 0
    }
  },
  /**
   * Waits until both clients can write, and returns their longest gaps since `connect`. Closes the
   * clients.
   */
  async measure(): Promise<FailoverGaps> {
    await Promise.all(writers.map((writer) => writer.waitForWrites(1)))
    for (const writer of writers) writer.close()
    const [leader, follower] = writers as [Writer, Writer]
    return {
      leaderMs: leader.longestGapMs,
      followerMs: follower.longestGapMs,
      failures: leader.failures + follower.failures,
    }
  },
})
