/** Compares conclave with Redis for many clients in several processes, 1 ms away from the server. */

import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { computeFairness, sum } from '../../test/support/fairness.js'
import { conclave } from '../benchmark-cluster.js'
import { formatQuantile, formatRatios, markdown, median } from '../report.js'
import { WorkerProcess } from '../worker-process.js'
import type { FleetPart, FleetTally } from './fleet-worker.js'
import type { Timing } from './rows.js'
import { startRedis } from './servers.js'

const PROCESSES = 3
const DELAY_MS = 1
const TIMEOUT_MS = 120_000

const LOADS = [
  { workload: 'a lock for each client', ours: 'Mutex', peer: 'redlock', isShared: false },
  { workload: 'one lock', ours: 'Mutex', peer: 'redlock', isShared: true },
  {
    workload: 'one rate limit',
    ours: 'RateLimiter',
    peer: 'rate-limiter-flexible',
    isShared: true,
  },
  { workload: 'one counter', ours: 'Counter', peer: 'INCR', isShared: true },
] as const
const ROWS = LOADS.flatMap((load) => [10, 50].map((clients) => ({ ...load, clients })))
type Row = (typeof ROWS)[number]

const HEADER = [
  'Workload',
  'Clients',
  'Peer',
  'Per s',
  'p99 wait, ms',
  'Fairness',
  'ratio',
  'range',
]
const TITLE = `Clients in ${PROCESSES} processes, ${DELAY_MS} ms from one server. Pairs are conclave / peer. Fairness is Jain's index.`

type Figures = Readonly<Record<'rate' | 'p99Ms' | 'fairness', number>>
type Pair = readonly [ours: Figures, peer: Figures]

/** Runs all rounds, and returns the table. */
export async function measureFleets(roundCount: number, timing: Timing): Promise<string> {
  const rounds: Pair[][] = []
  while (rounds.length < roundCount) rounds.push(await measureRound(timing))
  const lines = ROWS.map((row, i) =>
    formatRow(
      row,
      rounds.map((round) => round[i]!),
    ),
  )
  return `${TITLE}\n\n${markdown(HEADER, lines)}\n`
}

async function measureRound(timing: Timing): Promise<Pair[]> {
  const running: { stop(): unknown }[] = []
  const keep = <T extends { stop(): unknown }>(one: T) => {
    running.unshift(one)
    return one
  }
  try {
    const redis = keep(await startRelay(keep(await startRedis()).port))
    const { endpoints } = keep(await conclave.start(1))
    const member = keep(await startRelay(Number(endpoints[0]!.split(':').at(-1))))
    const workers = Array.from({ length: PROCESSES }, () =>
      keep(new WorkerProcess('./peers/fleet-worker.js')),
    )
    const pairs: Pair[] = []
    for (const [index, row] of ROWS.entries()) {
      const names = Array.from(
        { length: row.clients },
        (_, i) => `row-${index}-${row.isShared ? 0 : i}`,
      )
      const ours = await measure(workers, { contender: row.ours, port: member.port, names }, timing)
      const peer = await measure(workers, { contender: row.peer, port: redis.port, names }, timing)
      pairs.push([ours, peer])
      process.stderr.write(`  ${formatRow(row, pairs.slice(-1)).slice(0, -1).join('  ')}\n`)
    }
    return pairs
  } finally {
    for (const one of running) await one.stop()
  }
}

async function measure(
  workers: WorkerProcess[],
  fleet: FleetPart,
  { seconds, warmUpSeconds }: Timing,
): Promise<Figures> {
  const ask = <T>(name: string, getArgument: (index: number) => unknown) =>
    Promise.all(
      workers.map((worker, i) =>
        worker.request<T>(name, getArgument(i), TIMEOUT_MS + 1_000 * (seconds + warmUpSeconds)),
      ),
    )
  await ask('open', (i) => ({ ...fleet, names: fleet.names.filter((_, k) => k % PROCESSES === i) }))
  await ask('run', () => warmUpSeconds)
  const tallies = await ask<FleetTally>('run', () => seconds)
  await ask('close', () => null)
  const shares = tallies.flatMap((tally) => tally.shares)
  const p99Ms = Number(
    formatQuantile(
      tallies.flatMap((tally) => tally.waitsMs),
      0.99,
    ),
  )
  return { rate: sum(shares) / seconds, p99Ms, fairness: computeFairness(shares) }
}

/** Delays only what clients send, since the shortest timer in each direction would add twice as much. */
async function startRelay(port: number) {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true })
    near.on('data', (chunk) => setTimeout(() => far.write(chunk), DELAY_MS))
    far.pipe(near)
    near.on('error', () => {}).on('close', () => far.destroy())
    far.on('error', () => {}).on('close', () => near.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { port: (server.address() as AddressInfo).port, stop: () => server.close() }
}

function formatRow({ workload, clients, peer }: Row, pairs: readonly Pair[]): string[] {
  const format = (figure: keyof Figures, digits: number) =>
    ([0, 1] as const)
      .map((side) => median(pairs.map((pair) => pair[side][figure])))
      .map((value) => (digits ? value.toFixed(digits) : Math.round(value).toLocaleString('en-US')))
      .join(' / ')
  const figures = [format('rate', 0), format('p99Ms', 0), format('fairness', 2)]
  return [
    workload,
    String(clients),
    peer,
    ...figures,
    ...formatRatios(pairs.map(([a, b]) => a.rate / b.rate)),
  ]
}
