/** Runs an example that consists of a client and named worker processes. */

import type { ChildProcess } from 'node:child_process'
import { on, once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { type Client, connect } from 'conclave'
import { withCluster } from './cluster.js'
import { startWorker, stopWorker } from './worker-process.js'

/** A worker process. */
export class Worker {
  readonly name: string
  readonly #child: ChildProcess
  readonly #reports: AsyncIterator<unknown[]>

  constructor(name: string, child: ChildProcess) {
    this.name = name
    this.#child = child
    this.#reports = on(child, 'message', { close: ['disconnect'] })
  }

  /** Returns the next text that the worker sends. @throws if the worker exits first. */
  async nextReport(): Promise<string> {
    const { done, value } = await this.#reports.next()
    if (done) throw new Error(`Worker ${this.name} exited unexpectedly; see its output above.`)
    return String(value[0])
  }

  /** Kills the worker with SIGKILL, and waits until it has exited. */
  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit')
  }

  /** Lets the worker shut down, and waits until it has exited. */
  stop(): Promise<void> {
    return stopWorker(this.#child)
  }
}

/**
 * Runs an example on a cluster, and stops its workers afterwards.
 *
 * @param program the worker. Its arguments are the endpoints, followed by those of `start`.
 */
export function withWorkers(
  program: URL,
  example: (client: Client, start: (name: string, ...args: string[]) => Worker) => Promise<void>,
): Promise<void> {
  return withCluster(async (endpoints) => {
    const client = connect({ endpoints })
    const workers: Worker[] = []
    try {
      await example(client, (name, ...args) => {
        const child = startWorker(fileURLToPath(program), [endpoints.join(','), name, ...args])
        const worker = new Worker(name, child)
        workers.push(worker)
        return worker
      })
    } finally {
      await Promise.all(workers.map((worker) => worker.stop()))
      client.close()
    }
  })
}
