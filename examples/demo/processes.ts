/** The member and worker processes of the demo. */

import type { ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ProcessCluster, type ProcessMember } from '../../test/support/processes/process-cluster.js'
import { startWorker, stopWorker } from '../worker-process.js'
import type { Report } from './worker.js'

const WORKER = fileURLToPath(new URL('worker.js', import.meta.url))
const MEMBERS = ['anna', 'boris', 'carla']

/** A cluster of three members, and workers that use it. */
export class DemoProcesses {
  readonly cluster: ProcessCluster
  readonly #workers = new Map<string, ChildProcess>()

  /** Starts the members and waits for a leader. */
  static async start(): Promise<DemoProcesses> {
    return new DemoProcesses(await ProcessCluster.start(MEMBERS.length, { names: MEMBERS }))
  }

  private constructor(cluster: ProcessCluster) {
    this.cluster = cluster
  }

  /** @throws if there is no member with this name. */
  member(name: string): ProcessMember {
    const found = this.cluster.members.find((member) => member.name === name)
    if (found === undefined) throw new Error(`No member is named ${name}`)
    return found
  }

  startWorker(name: string, onReport: (report: Report) => void): void {
    const args = [name, this.cluster.endpoints.join(',')]
    const worker = startWorker(WORKER, args)
    worker.on('message', (report) => onReport(report as Report))
    this.#workers.set(name, worker)
  }

  killWorker(name: string): void {
    this.#workers.get(name)?.kill('SIGKILL')
  }

  /** Stops all processes and removes the data. */
  async stop(): Promise<void> {
    await Promise.all([...this.#workers.values()].map(stopWorker))
    await this.cluster.stop()
  }
}
