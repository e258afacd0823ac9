/**
 * `npm run bench -- breadth`: compares the processor time of bulk calls, commands and starts with
 * that of their peers, at a usual size and at ten times that.
 */

import { cpus } from 'node:os'
import {
  parseFlags,
  printUsage,
  someOf,
  UsageError,
  wholeNumber,
} from '../../test/support/command-line.js'
import { SeededRandom } from '../../test/support/random.js'
import { markdown } from '../report.js'
import { ETCD_DIRECTORY, SharedServers } from './servers.js'
import { type BreadthRow, Trial } from './trial.js'

const NAMES = [
  ...['requeue', 'purge', 'delete-finished', 'queue-get', 'schedule', 'publish'],
  ...['get', 'save', 'restore', 'start', 'import'],
]

const USAGE = `npm run bench -- breadth [options]

Needs Linux, redis-server on the PATH or in REDIS_BIN, and etcd, etcdctl and etcdutl in ETCD37_DIR.

  --only LIST   some of ${NAMES.join(',')}
  --seed N      chooses the values, and the sizes within a fifth of the usual ones (1)`

const FLAGS = {
  only: { type: 'string' },
  seed: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const HEADER = ['Call', 'Peer', 'Size', 'conclave, ms', 'peer, ms', 'ratio']
const LEGEND = `The times are the processor time of the caller, its commands and the server together. The rows of
the import leave out the server. The ratio is conclave's time divided by the peer's, so conclave
needs less where it is below 1. Redis syncs every write.
`

/** Runs the benchmark. @throws UsageError */
export async function benchBreadth(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const names = someOf('only', values.only, NAMES)
  const seed = wholeNumber('seed', values.seed, 1)
  if (ETCD_DIRECTORY === '')
    throw new UsageError('ETCD37_DIR is not set: name the folder with etcd, etcdctl and etcdutl')
  process.stderr.write(`${cpus().length} cores, Node ${process.version}, seed ${seed}\n`)
  // Other benchmarks do not load the peers' libraries.
  const { RECIPE_ROWS } = await import('./recipe-rows.js')
  const { PROCESS_ROWS } = await import('./process-rows.js')
  const seeds = new SeededRandom(seed)
  const lines: string[][] = []
  for (const row of [...RECIPE_ROWS, ...PROCESS_ROWS]) {
    // A row gets the same sizes and values, whichever other rows run.
    const random = seeds.fork()
    if (!names.includes(row.name)) continue
    lines.push(...(await measureRow(row, random, RECIPE_ROWS.includes(row))))
  }
  process.stdout.write(`${markdown(HEADER, lines)}\n${LEGEND}`)
}

/** @param warmsUp whether both sides first run the larger size unmeasured, so that Node optimizes them. */
async function measureRow(row: BreadthRow, random: SeededRandom, warmsUp: boolean) {
  await using servers = new SharedServers()
  const measure = async (size: number) => {
    const seed = random.int(2 ** 31)
    const oursMs = await new Trial(size, seed, servers).measure(row.ours)
    return { oursMs, peerMs: await new Trial(size, seed, servers).measure(row.peer) }
  }
  const [usual, unit] = row.size ?? [0]
  const smaller = Math.round(usual * (0.8 + 0.4 * random.next()))
  if (warmsUp) await measure(10 * smaller)
  const lines: string[][] = []
  for (const size of new Set([smaller, 10 * smaller])) {
    const { oursMs, peerMs } = await measure(size)
    const cells = [
      ...[row.call, row.peerName, unit ? `${formatCount(size)} ${unit}` : ''],
      ...[formatCount(oursMs), formatCount(peerMs), (oursMs / peerMs).toFixed(2)],
    ]
    process.stderr.write(`  ${cells.join('  ')}\n`)
    lines.push(cells)
  }
  return lines
}

function formatCount(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}
