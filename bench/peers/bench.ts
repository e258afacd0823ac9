/**
 * `npm run bench -- peers`: compares the recipes with redlock, etcd3, BullMQ, rate-limiter-flexible
 * and PostgreSQL's advisory locks. Each round starts new servers, and the contenders take turns.
 */

import { cpus } from 'node:os'
import {
  parseFlags,
  positiveNumber,
  printUsage,
  someOf,
  wholeNumber,
} from '../../test/support/command-line.js'
import { formatRatios, markdown, median } from '../report.js'
import { measureFleets } from './fleet.js'
import { type Measure, type PeerRow, ROWS, type Timing } from './rows.js'

const GROUPS = ['fleet', 'lock', 'hold', 'etcd', 'queue', 'backlog', 'limiter', 'wait'] as const

const USAGE = `npm run bench -- peers [options]

Needs redis-server, postgres and etcd, on the PATH or in REDIS_BIN, POSTGRES_BIN and ETCD_BIN.

  --only LIST   some of ${GROUPS.join(',')}
  --rounds N    rounds, of which the median counts (3)
  --seconds N   duration of each load (3)
  --warm-up N   seconds of load before that (8); with fewer, Node has not yet optimized the code`

const FLAGS = {
  only: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string', default: '3' },
  'warm-up': { type: 'string', default: '8' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const TABLES = [
  {
    title:
      'One process, with no delay. Callers share one client; 10x4 is ten clients with four handlers each.',
    unit: 'per s',
    isWait: false,
  },
  { title: 'The median wait of one call, at 50 calls a second.', unit: 'ms', isWait: true },
]
const LEGEND = `The ratio is the median of the rounds' ratios, and the range has the lowest and the highest.
Above 1, conclave is faster. Redis syncs every write. Advisory locks write nothing to disk.
`

type Rates = ReadonlyMap<Measure, number>

/** Runs the benchmark. @throws UsageError */
export async function benchPeers(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const groups = someOf('only', values.only, GROUPS)
  const roundCount = wholeNumber('rounds', values.rounds, 3, 1)
  const timing = {
    seconds: positiveNumber('seconds', values.seconds),
    warmUpSeconds: positiveNumber('warm-up', values['warm-up']),
  }
  const rows = ROWS.filter(({ group }) => groups.includes(group))
  process.stderr.write(`${cpus().length} cores, Node ${process.version}\n`)
  if (groups.includes('fleet')) process.stdout.write(await measureFleets(roundCount, timing))
  const rounds: Rates[] = []
  while (rounds.length < roundCount) rounds.push(await measureRound(rows, timing))
  for (const { title, unit, isWait } of TABLES) {
    const header = [
      'Workload',
      'Members',
      'Peer',
      `conclave, ${unit}`,
      `peer, ${unit}`,
      'ratio',
      'range',
    ]
    const lines = rows
      .filter((row) => (row.group === 'wait') === isWait)
      .map((row) => formatRow(row, rounds))
    if (lines.length > 0) process.stdout.write(`${title}\n\n${markdown(header, lines)}\n`)
  }
  process.stdout.write(LEGEND)
}

async function measureRound(rows: readonly PeerRow[], timing: Timing): Promise<Rates> {
  // Other benchmarks do not load the peers' libraries.
  const contenders = new (await import('./contenders.js')).Contenders()
  const rates = new Map<Measure, number>()
  try {
    for (const row of rows) {
      for (const measure of [row.ours, row.peer])
        if (!rates.has(measure)) rates.set(measure, await measure(contenders, timing))
      process.stderr.write(`  ${formatRow(row, [rates]).slice(0, -1).join('  ')}\n`)
    }
  } finally {
    await contenders.stop()
  }
  return rates
}

function formatRow(row: PeerRow, rounds: readonly Rates[]): string[] {
  const isWait = row.group === 'wait'
  const formatRate = (measure: Measure) => {
    const value = median(rounds.map((rates) => rates.get(measure)!))
    return isWait ? value.toFixed(1) : Math.round(value).toLocaleString('en-US')
  }
  const ratios = rounds.map(
    (rates) => (rates.get(row.ours)! / rates.get(row.peer)!) ** (isWait ? -1 : 1),
  )
  return [
    row.workload,
    String(row.members),
    row.peerName,
    formatRate(row.ours),
    formatRate(row.peer),
    ...formatRatios(ratios),
  ]
}
