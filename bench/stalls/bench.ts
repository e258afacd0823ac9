/** `npm run bench -- stalls`: what happens to running work when something is slow or dead. */

import { parseFlags, printUsage, someOf, wholeNumber } from '../../test/support/command-line.js'
import { ProcessCluster } from '../../test/support/processes/process-cluster.js'
import { type BenchmarkServer, findServers } from '../benchmark-cluster.js'
import { startRedis } from '../peers/servers.js'
import { markdown } from '../report.js'
import { freeze, KINDS, type StoreProcess, takeDown, WorkerPair } from './matrix.js'

const ROWS = {
  nothing: (pair) => pair.finishAfter(Promise.resolve()),
  'blocked-15s': (pair) => pair.finishAfter(pair.block(15_000)),
  'blocked-45s': (pair) => pair.finishAfter(pair.block(45_000)),
  'store-frozen-15s': (pair, stores) => pair.finishAfter(freeze(stores, 15_000)),
  'store-frozen-45s': (pair, stores) => pair.finishAfter(freeze(stores, 45_000)),
  'store-down-15s': (pair, stores) => pair.finishAfter(takeDown(stores, 15_000)),
  'store-down-45s': (pair, stores) => pair.finishAfter(takeDown(stores, 45_000)),
  closing: (pair) => pair.close(23_000),
  killed: (pair) => pair.signal('SIGKILL'),
  stopped: (pair) => pair.signal('SIGSTOP'),
} satisfies Record<string, (pair: WorkerPair, stores: StoreProcess[]) => Promise<unknown[]>>

type Row = keyof typeof ROWS

const USAGE = `npm run bench -- stalls [options]

Needs redis-server, on the PATH or in REDIS_BIN. Takes about three minutes for each server.

  --only LIST         some of ${Object.keys(ROWS).join(',')}
  --members N         members of each cluster (1)
  --outage-ms-max N   the coordinators' outageMsMax (0)`

const FLAGS = {
  only: { type: 'string' },
  members: { type: 'string' },
  'outage-ms-max': { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

/** Runs the benchmark. @throws UsageError */
export async function benchStalls(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const rows = someOf('only', values.only, Object.keys(ROWS) as Row[])
  const members = wholeNumber('members', values.members, 1, 1)
  const outageMsMax = wholeNumber('outage-ms-max', values['outage-ms-max'], 0, 0)
  for (const server of findServers()) {
    const lines = await measure(server, rows, members, outageMsMax)
    process.stdout.write(`${markdown([server.name, ...KINDS], lines)}\n`)
  }
  process.stdout.write('again: it ran a second time afterwards. beside: two ran at once.\n')
}

/** Runs the rows at the same time, each with stores of its own. */
async function measure(
  { program }: BenchmarkServer,
  rows: readonly Row[],
  members: number,
  outageMsMax: number,
): Promise<string[][]> {
  const opened: { stop(): Promise<void> }[] = []
  const keep = <T extends (typeof opened)[number]>(part: T): T => {
    opened.unshift(part)
    return part
  }
  const format = (cell: string | number) =>
    typeof cell === 'number' ? `after ${Math.round(cell)} s` : cell
  try {
    const runs: (() => Promise<string[]>)[] = []
    for (const name of rows) {
      const redis = keep(await startRedis())
      const cluster = keep(await ProcessCluster.start(members, { server: program }))
      const variables = { CONCLAVE_ENDPOINTS: cluster.endpoints.join() }
      const pair = await keep(new WorkerPair()).start({ name, variables, outageMsMax, redis })
      const stores = [...cluster.members, redis]
      runs.push(async () => [name, ...(await ROWS[name](pair, stores)).map(format)])
    }
    return await Promise.all(runs.map((run) => run()))
  } finally {
    for (const part of opened) await part.stop()
  }
}
