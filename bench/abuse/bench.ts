/**
 * `npm run bench -- abuse`: measures how much a misbehaving client slows down an honest one.
 * Each pattern gets a new member, which the benchmark starts on the loopback address.
 */

import { setTimeout } from 'node:timers/promises'
import type { Channel } from '../../client/host/transport.js'
import { KV } from '../../client/wire/methods.js'
import { Http2Transport } from '../../server/host/http2/client/transport.js'
import {
  parseFlags,
  positiveNumber,
  printUsage,
  someOf,
  UsageError,
} from '../../test/support/command-line.js'
import { conclave } from '../benchmark-cluster.js'
import { closedLoop, createTimedWorkload, Tally } from '../closed-loop.js'
import { readUsage } from '../process-usage.js'
import { markdown } from '../report.js'
import { WorkerProcess } from '../worker-process.js'
import { LARGE_ENTRY, PATTERNS } from './patterns.js'
import type { PatternRun, Responses } from './worker.js'

const WARM_UP_SECONDS = 0.5
const QUIET_SECONDS = 1
const SECONDS_MAX = 120
/** Time that a call or the worker may take in addition to its work. */
const TIMEOUT_MS = 10_000
const SMALL_ENTRY = { key: Buffer.from('small'), value: Buffer.alloc(256) }
const NAMES = Object.keys(PATTERNS)

const USAGE = `npm run bench -- abuse [options]

  --seconds N      duration of each pattern, at most ${SECONDS_MAX} (3)
  --patterns LIST  patterns to run (all):
${NAMES.map((name) => `                     ${name}`).join('\n')}`

const FLAGS = {
  seconds: { type: 'string', default: '3' },
  patterns: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const HEADER = [
  'pattern',
  'quiet p99 ms',
  'p99 ms',
  'of quiet',
  'failed',
  'CPU %',
  'MiB before/halfway/after',
  'responses and connections',
]

/** Runs the benchmark. @throws UsageError */
export async function benchAbuse(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const seconds = positiveNumber('seconds', values.seconds)
  if (seconds > SECONDS_MAX)
    throw new UsageError(`--seconds must be at most ${SECONDS_MAX}, not "${values.seconds}"`)
  const rows: string[][] = []
  for (const name of someOf('patterns', values.patterns, NAMES)) {
    process.stderr.write(`  ${name}\n`)
    rows.push(await measure(name, seconds))
  }
  process.stdout.write(markdown(HEADER, rows))
}

async function measure(name: string, seconds: number): Promise<string[]> {
  const member = await conclave.start(1)
  const worker = new WorkerProcess('abuse/worker.js')
  const channel = new Http2Transport().connect(member.leader)
  const usage = () => readUsage(member.pids) ?? { cpuMs: Number.NaN, memoryBytes: Number.NaN }
  try {
    for (const entry of [SMALL_ENTRY, LARGE_ENTRY]) await channel.call(KV.put, entry)
    const warmUp = createTimedWorkload(2, () => read(channel))
    await closedLoop(warmUp, WARM_UP_SECONDS, new Tally())
    await worker.request('ready', null, TIMEOUT_MS)
    const quietMs = (await readSteadily(channel, QUIET_SECONDS)).quantileMs(0.99)
    const before = usage()
    const run: PatternRun = { name, url: member.leader, seconds }
    const [responses, tally, halfway, after] = await Promise.all([
      worker.request<Responses>('run', run, seconds * 1000 + TIMEOUT_MS),
      readSteadily(channel, seconds),
      setTimeout(seconds * 500).then(usage),
      setTimeout(seconds * 1000).then(usage),
    ])
    const p99Ms = tally.quantileMs(0.99)
    return [
      name,
      quietMs.toFixed(2),
      p99Ms.toFixed(2),
      `${(p99Ms / quietMs).toFixed(1)}×`,
      String(tally.failures),
      ((after.cpuMs - before.cpuMs) / seconds / 10).toFixed(0),
      [before, halfway, after]
        .map(({ memoryBytes }) => Math.round(memoryBytes / 2 ** 20))
        .join('/'),
      Object.entries(responses)
        .map(([response, count]) => `${count} ${response}`)
        .join(', '),
    ]
  } finally {
    channel.close()
    await worker.stop()
    await member.stop()
  }
}

function read(channel: Channel): Promise<unknown> {
  return channel.call(KV.range, { key: SMALL_ENTRY.key }, { timeoutMs: TIMEOUT_MS })
}

/**
 * Starts a linearizable read every millisecond. In a closed loop, a long pause of the member would
 * delay only one call, and the p99 would not show it.
 */
async function readSteadily(channel: Channel, seconds: number): Promise<Tally> {
  const tally = new Tally()
  const workload = createTimedWorkload(1, () => read(channel))
  const calls: Promise<void>[] = []
  const timer = setInterval(() => {
    calls.push(workload.turn(0, tally).catch((error) => tally.fail(error)))
  }, 1)
  await setTimeout(seconds * 1000)
  clearInterval(timer)
  await Promise.all(calls)
  return tally
}
