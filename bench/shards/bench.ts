/** `npm run bench -- shards`: moves in a rolling deploy, and the cost of a call to an owner. */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Coordinator } from '../../recipes/index.js'
import { parseFlags, printUsage, wholeNumber } from '../../test/support/command-line.js'
import { ProcessCluster, waitFor } from '../../test/support/processes/process-cluster.js'
import { formatQuantile, markdown } from '../report.js'
import type { ShardEvent } from './instance.js'

const USAGE = `npm run bench -- shards [options]

  --shards N      size of the set (100, and then 10000)
  --instances N   processes that run it (20)
  --deploys N     instances that are replaced (10)
  --calls N       calls of each kind in each of 9 rounds (1000)`

const FLAGS = {
  shards: { type: 'string' },
  instances: { type: 'string' },
  deploys: { type: 'string' },
  calls: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const HEADER = [
  'Shards',
  'Without an owner, median ms',
  'p99, ms',
  'A new instance has its share, median ms',
  'Maximum, ms',
  'Call to an owner, over `app.fetch`',
]
const ROUNDS = 9
const WAIT_MS = 120_000

/** Runs the benchmark. @throws UsageError */
export async function benchShards(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const sizes = values.shards ? [wholeNumber('shards', values.shards, 0, 1)] : [100, 10_000]
  const instances = wholeNumber('instances', values.instances, 20, 1)
  const deploys = wholeNumber('deploys', values.deploys, 10, 1)
  const calls = wholeNumber('calls', values.calls, 1_000, 1)
  const lines: string[][] = []
  for (const size of sizes) {
    const cluster = await ProcessCluster.start(3, { flags: ['--log-level=error'] })
    const fleet = new Fleet(cluster.endpoints, size)
    const app = new Coordinator({ service: 'worker', endpoints: cluster.endpoints })
    try {
      const names = Array.from({ length: size }, (_, i) => `tenant-${i}`)
      await app.shards('tenants').add(names)
      for (let i = 0; i < instances; i++) await fleet.join()
      fleet.gapsMs.length = 0
      const joinsMs: number[] = []
      for (let i = 0; i < deploys; i++) {
        joinsMs.push(await fleet.join())
        await fleet.closeOldest()
      }
      lines.push([
        String(size),
        ...[0.5, 0.99].map((q) => formatQuantile(fleet.gapsMs, q)),
        ...[0.5, 1].map((q) => formatQuantile(joinsMs, q)),
        (await compareCalls(app, names, calls)).toFixed(2),
      ])
    } finally {
      fleet.kill()
      await app.close()
      await cluster.stop()
    }
  }
  process.stdout.write(markdown(HEADER, lines))
}

/** Returns the median ratio of the times. The two kinds of call alternate. */
async function compareCalls(app: Coordinator, names: string[], calls: number): Promise<number> {
  const time = async (path: string, options = {}) => {
    const startMs = performance.now()
    const response = await app.fetch(`http://worker/${path}`, options)
    if (!response.ok) throw new Error(`A call has the status ${response.status}`)
    await response.text()
    return performance.now() - startMs
  }
  const ratios: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    let [ownerMs, plainMs] = [0, 0]
    for (let i = 0; i < calls; i++) {
      const name = names[(round * calls + i * 7_919) % names.length]!
      ownerMs += await time(name, { shard: { of: 'tenants', name } })
      plainMs += await time('')
    }
    ratios.push(ownerMs / plainMs)
  }
  return ratios.sort((a, b) => a - b)[ROUNDS >> 1]!
}

interface Instance {
  readonly child: ChildProcess
  share: number
  runAtMs: number
  lastStartMs: number
}

/** The processes that run the set, as their reports show them. */
class Fleet {
  /** How long each moved shard was without a callback. */
  readonly gapsMs: number[] = []
  readonly #endpoints: readonly string[]
  readonly #size: number
  readonly #instances: Instance[] = []
  #events: ShardEvent[] = []

  constructor(endpoints: readonly string[], size: number) {
    this.#endpoints = endpoints
    this.#size = size
  }

  /** Starts an instance. Returns the milliseconds from its `run` until it has its share. */
  async join(): Promise<number> {
    const child = fork('dist/bench/shards/instance.js', [this.#endpoints.join()])
    const instance = { child, share: 0, runAtMs: 0, lastStartMs: 0 }
    child.on('message', (events: ShardEvent[]) => {
      for (const [type, , atMs] of events) {
        if (type !== 'stop') instance[type === 'run' ? 'runAtMs' : 'lastStartMs'] = atMs
        if (type !== 'run') instance.share += type === 'start' ? 1 : -1
      }
      this.#events = this.#events.concat(events)
    })
    this.#instances.push(instance)
    await this.#waitForRest()
    return instance.lastStartMs - instance.runAtMs
  }

  async closeOldest(): Promise<void> {
    const { child } = this.#instances.shift()!
    child.send('close')
    await once(child, 'close')
    await this.#waitForRest()
  }

  kill(): void {
    for (const { child } of this.#instances) child.kill('SIGKILL')
  }

  async #waitForRest(): Promise<void> {
    const isAtRest = () => {
      const shares = this.#instances.map(({ share }) => share)
      const isEven = Math.max(...shares) - Math.min(...shares) <= 1
      return isEven && shares.reduce((sum, share) => sum + share) === this.#size
    }
    await waitFor('even shares', isAtRest, WAIT_MS)
    const stoppedAtMs = new Map<string, number>()
    for (const [type, shard, atMs] of this.#events.splice(0).sort((a, b) => a[2] - b[2]))
      if (type === 'stop') stoppedAtMs.set(shard, atMs)
      else if (stoppedAtMs.has(shard)) this.gapsMs.push(atMs - stoppedAtMs.get(shard)!)
  }
}
