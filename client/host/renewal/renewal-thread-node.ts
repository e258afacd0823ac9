/**
 * Starts the renewal thread, which all clients and all copies of the package share. It never keeps
 * the process alive, and ends after the last client has closed. Its start needs no turn of the event
 * loop, so no caller waits for it.
 */

import type { Worker } from 'node:worker_threads'
import { THREAD_SOURCE } from '#renewal-thread'
import { shareWithCopies } from '../../copies.js'
import { messageOf } from '../../thrown-value.js'
import type { Clock } from '../clock.js'
import { nodeLoop, shareLoopTimes } from '../event-loop-node.js'
import { parseAddress } from '../grpc/address.js'
import { followConnections } from '../grpc/connected-hosts.js'
import type { Log } from '../log.js'
import { readFreeAddressSpace } from '../runtime/address-space.js'
import { runInCleanContext } from '../runtime/clean-context.js'
import { IS_NODE } from '../runtime/is-node.js'
import { clearTimeout, performance, setTimeout } from '../runtime/real-timers.js'
import type { ClientTls } from '../tls/connect.js'
import type { RenewalTarget, Renewer, ThreadLease } from './renewal-thread.js'
import { THREAD_NAME, type ThreadCommand, type ThreadMessage } from './thread-messages.js'
import { exportTls } from './thread-tls.js'

/** How long the thread waits for another client after the last one, in milliseconds. */
const IDLE_MS = 1_000
/** A thread reserves about 520 MiB of address space. If that fails, V8 ends the process. */
const ADDRESS_BYTES_MIN = 544 * 2 ** 20

/** The parts of a client that the thread depends on. */
export interface RenewerOptions {
  readonly clock: Clock
  readonly log: Log
  readonly tls: ClientTls
}

/** Implements `OpenRenewer` with a worker thread. A client with a custom clock gets none. */
export function openNodeRenewer(options: RenewerOptions): Renewer | undefined {
  if (!IS_NODE || options.clock.loop !== nodeLoop) return undefined
  try {
    const loopMemory = shareLoopTimes()
    const shared = shareWithCopies<{ thread?: Thread }>(THREAD_NAME, {})
    if (shared.thread === undefined || shared.thread.hasEnded) {
      if (readFreeAddressSpace() < ADDRESS_BYTES_MIN) {
        options.log.warn(
          'blockedMsMax has no effect: the thread that renews leases needs 544 MiB of free address space. Raise ulimit -v, or set blockedMsMax: 0.',
        )
        return undefined
      }
      shared.thread = runInCleanContext(() => new Thread())
    }
    return new NodeRenewer(shared.thread, options, loopMemory)
  } catch (error) {
    options.log.debug('the renewal thread cannot start', { error: messageOf(error) })
    return undefined
  }
}

/** Other copies of the package use the public members; see {@link THREAD_NAME}. */
class Thread {
  hasEnded = false
  readonly #worker: Worker
  /** The logs of the open clients, by their numbers. */
  readonly #logs = new Map<number, Log>()
  #clientCount = 0
  #idleTimer: NodeJS.Timeout | undefined

  constructor() {
    // With an import, some bundlers would look for the worker's file.
    const threads = process.getBuiltinModule('node:worker_threads')
    const worker = new threads.Worker(THREAD_SOURCE, {
      eval: true,
      name: 'conclave lease renewal',
      // Without flags and NODE_OPTIONS, the thread runs none of the program's preloads.
      execArgv: [],
      env: {},
      stdout: true,
      stderr: true,
      // By default, V8 reserves over 500 MB of address space for code, which `ulimit -v` may not allow.
      resourceLimits: { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 8 },
    })
    this.#worker = worker
    worker.on('error', (error) => this.#fail(messageOf(error)))
    worker.on('exit', (code) => this.#fail(`exit code ${code}`))
    worker.unref()
  }

  /** Returns the number of a new client. */
  addClient(log: Log): number {
    clearTimeout(this.#idleTimer)
    this.#logs.set(++this.#clientCount, log)
    return this.#clientCount
  }

  removeClient(client: number): void {
    if (!this.#logs.delete(client) || this.#logs.size > 0) return
    this.#idleTimer = setTimeout(() => {
      this.hasEnded = true
      void this.#worker.terminate()
      this.#worker.unref()
    }, IDLE_MS).unref()
  }

  post(message: ThreadMessage): void {
    this.#worker.postMessage(message)
  }

  #fail(reason: string): void {
    if (this.hasEnded) return
    this.hasEnded = true
    const [log] = this.#logs.values()
    log?.warn(
      `The thread that renews leases while the event loop is blocked has ended (${reason}). blockedMsMax has no effect until the process restarts.`,
    )
  }
}

class NodeRenewer implements Renewer {
  readonly #thread: Thread
  readonly #options: RenewerOptions
  readonly #client: number
  readonly #stopFollowing: () => void

  constructor(thread: Thread, options: RenewerOptions, loopMemory: SharedArrayBuffer) {
    this.#thread = thread
    this.#options = options
    this.#client = thread.addClient(options.log)
    const { timeOrigin } = performance
    this.#post({ type: 'open', loopMemory, timeOrigin, nowMs: options.clock.now() })
    this.#stopFollowing = followConnections((host, ip) => this.#post({ type: 'host', host, ip }))
  }

  setTarget(target: RenewalTarget): void {
    try {
      if (target.addresses.map(parseAddress).some(({ secure }) => secure))
        this.#post({ type: 'tls', tls: exportTls(this.#options.tls) })
      this.#post({ type: 'target', target })
    } catch (error) {
      // For example, the endpoints have not been found in DNS yet.
      this.#options.log.debug('the renewal thread has no endpoints', { error: messageOf(error) })
    }
  }

  setLease(key: number, lease: ThreadLease | undefined): void {
    this.#post({ type: 'lease', key, lease })
  }

  close(): void {
    this.#stopFollowing()
    this.#post({ type: 'close' })
    this.#thread.removeClient(this.#client)
  }

  #post(command: ThreadCommand): void {
    this.#thread.post({ ...command, client: this.#client })
  }
}
