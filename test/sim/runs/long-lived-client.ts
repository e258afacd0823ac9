/**
 * A client process that keeps running while the store is replaced. It watches keys, keeps a cache,
 * and runs cron jobs.
 */

import type { Cache, Client } from '../../../client/index.js'
import { Cron } from '../../../recipes/index.js'
import type { CronCall } from '../../checkers/cron-rules.js'

/** Prefix of the keys that these clients write and watch. */
export const APP_PREFIX = 'app/'

const TTL_SECONDS = 5

/** A client with a watch, a cache and a cron job. */
export class LongLivedClient {
  readonly name: string
  readonly client: Client
  readonly cache: Cache<string>
  readonly calls: CronCall[] = []
  /** Number of `store-reset` events. */
  resets = 0
  readonly #cron: Cron
  readonly #nowMs: () => number
  /** The latest value of each key, according to the watch. */
  readonly #watched = new Map<string, string>()

  /** @param nowMs returns true time. */
  constructor(name: string, client: Client, nowMs: () => number) {
    this.name = name
    this.client = client
    this.#nowMs = nowMs
    client.on('store-reset', () => this.resets++)
    this.cache = client.cache(APP_PREFIX, { decode: (kv) => kv.text() })
    const watcher = client.watch({ prefix: APP_PREFIX }, { onCompacted: 'relist' })
    watcher.on('put', ({ kv }) => this.#watched.set(kv.keyString, kv.text()))
    this.#cron = new Cron(client, 'jobs', { node: name, ttlSeconds: TTL_SECONDS })
    for (const job of ['shared', `own-${name}`]) this.#cron.handle(job, (run) => this.#run(run))
  }

  async start(): Promise<void> {
    await this.#cron.start()
    for (const name of ['shared', `own-${this.name}`])
      await this.#cron.put({ name, schedule: '* * * * * *' })
  }

  /**
   * Returns what has not recovered yet: the watch, the cache or the job. The list is empty once the
   * client works with the new store.
   */
  findMissing(marker: string, value: string): string[] {
    const lastMs = this.calls.findLast(({ job }) => job === `own-${this.name}`)?.startMs ?? 0
    return [
      ...(this.#watched.get(marker) === value ? [] : [`the watch of ${this.name}`]),
      ...(this.cache.get(marker) === value ? [] : [`the cache of ${this.name}`]),
      ...(this.#nowMs() - lastMs < 2_500 ? [] : [`the job of ${this.name}`]),
    ]
  }

  /** Whether the watch has one of these values as the latest of a key. */
  hasWatched(values: ReadonlySet<string>): boolean {
    return [...this.#watched.values()].some((value) => values.has(value))
  }

  stop(): Promise<void> {
    return this.#cron.close({ drainMs: 0 })
  }

  #run({
    job,
    lane,
    scheduledMs,
    attempt,
    fencingToken,
  }: Parameters<Parameters<Cron['handle']>[1]>[0]) {
    const startMs = this.#nowMs()
    const call = { job, lane, node: this.name, scheduledMs, attempt, fencingToken }
    this.calls.push({ ...call, startMs, heldUntilMs: startMs })
  }
}
