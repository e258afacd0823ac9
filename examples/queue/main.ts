/**
 * A work queue with three worker processes. One worker is killed, and one item always fails, but no
 * item is lost.
 */

import type { ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { connect } from 'conclave'
import { Queue } from 'conclave/recipes'
import { withCluster } from '../cluster.js'
import { startWorker, stopWorker } from '../worker-process.js'
import type { Parcel, Report } from './worker.js'

const NAMES = ['anna', 'ben', 'cleo']
const PARCELS = 30
/** Number of the parcel whose worker is killed. */
const HEAVY_PARCEL = 12
/** Number of the parcel that always fails. */
const INVALID_PARCEL = 5
const TIMEOUT_MS = 30_000

const program = fileURLToPath(new URL('./worker.js', import.meta.url))

/** Starts the workers, kills the one with the heavy parcel, and counts acknowledgements. */
class Workers {
  /** Number of acknowledgements by parcel number. */
  readonly acks = new Map<number, number>()
  readonly #processes = new Map<string, ChildProcess>()
  #deadCount = 0

  /** Resolves when every parcel has been acknowledged or has become a dead letter. */
  run(endpoints: readonly string[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`The queue was not empty within ${TIMEOUT_MS / 1000} s`)),
        TIMEOUT_MS,
      )
      for (const name of NAMES) {
        const worker = startWorker(program, [name, endpoints.join(',')])
        this.#processes.set(name, worker)
        worker.on('message', (report: Report) => {
          this.#onReport(name, report)
          if (this.acks.size + this.#deadCount < PARCELS) return
          clearTimeout(timer)
          resolve()
        })
      }
    })
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#processes.values()].map(stopWorker))
  }

  #onReport(name: string, { status, parcel: { number, kind }, attempt }: Report): void {
    if (status === 'acked') this.acks.set(number, (this.acks.get(number) ?? 0) + 1)
    if (status === 'dead') this.#deadCount++
    if (kind !== 'plain')
      console.log(`${name}: ${kind} parcel ${number} ${status}, attempt ${attempt}`)
    if (status !== 'started' || kind !== 'heavy' || attempt > 1) return
    console.log(`${name} is killed; its lease expires within two seconds`)
    this.#processes.get(name)!.kill('SIGKILL')
  }
}

await withCluster(async (endpoints) => {
  const client = connect({ endpoints })
  const parcels = new Queue<Parcel>(client, 'example/parcels')
  const workers = new Workers()
  try {
    const all = Array.from({ length: PARCELS }, (_, number) => ({ value: createParcel(number) }))
    await parcels.enqueueMany(all)
    console.log(`${await parcels.length()} parcels in the queue`)
    await workers.run(endpoints)
    const duplicates = [...workers.acks.values()].filter((acks) => acks > 1).length
    const dead = await parcels.dead.list()
    console.log(`${workers.acks.size} parcels acknowledged, ${duplicates} more than once`)
    for (const { value, attempts, error } of dead)
      console.log(`Parcel ${value?.number} is dead after ${attempts} attempts: ${error}`)
    if (duplicates > 0 || dead.length !== 1 || dead[0]?.value?.number !== INVALID_PARCEL)
      process.exitCode = 1
    await parcels.dead.purgeAll()
  } finally {
    await workers.stop()
    client.close()
  }
})

function createParcel(number: number): Parcel {
  const kind = number === HEAVY_PARCEL ? 'heavy' : number === INVALID_PARCEL ? 'invalid' : 'plain'
  return { number, kind }
}
