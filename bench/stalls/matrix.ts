/**
 * What happens to running work when something is slow or dead. A holder runs one piece of each kind
 * of work, and a second process waits for the same. Needs `dist`.
 */

import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { pauseProcess } from '../../test/support/processes/pause-process.js'
import { waitFor } from '../../test/support/processes/process-cluster.js'
import { WorkerProcess } from '../worker-process.js'

export const KINDS = ['item', 'tick', 'once', 'lock', 'BullMQ'] as const
export type Kind = (typeof KINDS)[number]

/** The settings of a worker. */
export interface WorkerSetup {
  /** Of the queue, the job, the `once` and the lock. */
  readonly name: string
  readonly isHolder: boolean
  /** The `CONCLAVE_…` variables. */
  readonly variables: NodeJS.ProcessEnv
  readonly outageMsMax: number
  /** Default: no BullMQ job. */
  readonly redis?: { readonly host: string; readonly port: number }
}

/** A member, or Redis. */
export interface StoreProcess {
  readonly pid: number | undefined
  end(): Promise<unknown>
  start(): unknown
}

/** `beside`: the work ran twice at the same time. `again`: it ran a second time afterwards. */
export type Outcome = 'once' | 'again' | 'beside'

type Starts = Partial<Record<Kind, number[]>>

const PROGRAM = pathToFileURL(resolve('dist/bench/stalls/worker.js')).href
const REQUEST_MS = 150_000
/** The work goes on for this long after a stall, so that a lease without renewals would expire. */
const AFTERMATH_MS = 15_000

/** Pauses the processes for `ms` milliseconds. */
export async function freeze(stores: readonly StoreProcess[], ms: number): Promise<void> {
  await Promise.all(stores.map(({ pid }) => pauseProcess(pid!)))
  await sleep(ms)
  for (const { pid } of stores) process.kill(pid!, 'SIGCONT')
}

/** Kills the processes, and starts them again after `ms` milliseconds. */
export async function takeDown(stores: readonly StoreProcess[], ms: number): Promise<void> {
  await Promise.all(stores.map((store) => store.end()))
  await sleep(ms)
  await Promise.all(stores.map((store) => store.start()))
}

/** A holder and a waiter. Results are in the order of {@link KINDS}. */
export class WorkerPair {
  readonly #holder = new WorkerProcess(PROGRAM)
  readonly #waiter = new WorkerProcess(PROGRAM)
  #kinds: readonly Kind[] = []

  /** Resolves when the holder runs all work, and the waiter has started. */
  async start(setup: Omit<WorkerSetup, 'isHolder'>): Promise<this> {
    this.#kinds = KINDS.filter((kind) => kind !== 'BullMQ' || setup.redis)
    await this.#holder.request('start', { ...setup, isHolder: true }, REQUEST_MS)
    await this.#waitForStarts(this.#holder)
    await this.#waiter.request('start', { ...setup, isHolder: false }, REQUEST_MS)
    return this
  }

  /** Blocks the holder's event loop for `ms` milliseconds. */
  block(ms: number): Promise<unknown> {
    return this.#holder.request('block', ms, REQUEST_MS)
  }

  /** Lets the holder's work outlast a stall. */
  async finishAfter(stall: Promise<unknown>): Promise<Outcome[]> {
    await stall
    await sleep(AFTERMATH_MS)
    return this.#judge(await this.#holder.request('finish', null, REQUEST_MS))
  }

  /** Closes the holder, whose work goes on for `workMs` milliseconds. */
  async close(workMs: number): Promise<Outcome[]> {
    return this.#judge(await this.#holder.request('close', workMs, REQUEST_MS))
  }

  /** Signals the holder. Returns the seconds until the waiter has each piece of work. */
  async signal(signal: 'SIGKILL' | 'SIGSTOP'): Promise<number[]> {
    const fromMs = Date.now()
    process.kill(this.#holder.pid, signal)
    const starts = await this.#waitForStarts(this.#waiter)
    return this.#kinds.map((kind) => (starts[kind]![0]! - fromMs) / 1_000)
  }

  async stop(): Promise<void> {
    await Promise.all([this.#holder.stop(), this.#waiter.stop()])
  }

  async #waitForStarts(worker: WorkerProcess): Promise<Starts> {
    let starts: Starts = {}
    const hasAll = async () => {
      starts = await worker.request('getStarts', null, REQUEST_MS)
      return this.#kinds.every((kind) => kind in starts)
    }
    await waitFor('the callbacks', hasAll, REQUEST_MS)
    return starts
  }

  async #judge(endMs: number): Promise<Outcome[]> {
    const others = await this.#waiter.request<Starts>('waitUntilDone', null, REQUEST_MS)
    const own = await this.#holder.request<Starts>('getStarts', null, REQUEST_MS)
    return this.#kinds.map((kind) => {
      const later = [...own[kind]!.slice(1), ...(others[kind] ?? [])]
      if (later.some((ms) => ms < endMs)) return 'beside'
      // The next tick and the waiter's lock are due anyway.
      return later.length === 0 || kind === 'tick' || kind === 'lock' ? 'once' : 'again'
    })
  }
}
