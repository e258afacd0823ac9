/** `npm run bench -- handover`: the time from the kill of a lock's holder until a waiter has it. */

import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseFlags, printUsage, someOf, wholeNumber } from '../../test/support/command-line.js'
import { startHolder } from '../../test/support/processes/holder.js'
import { ProcessCluster } from '../../test/support/processes/process-cluster.js'
import { type PeerServer, startPostgres, startRedis } from '../peers/servers.js'
import { formatQuantile, markdown } from '../report.js'
import { type LockSpec, openLock } from './locks.js'
import { endMembers } from './member-faults.js'

const PARTS = ['exit', 'expiry', 'members', 'postgres', 'redlock'] as const

const USAGE = `npm run bench -- handover [options]

Needs redis-server and postgres, on the PATH or in REDIS_BIN and POSTGRES_BIN.

  --only LIST        some of ${PARTS.join(',')}
  --kills N          kills of a holder (200)
  --ttl-kills N      the same for locks that wait for a TTL of 10 s (3)
  --member-kills N   kills and restarts of members, which must release nothing (200)`

const FLAGS = {
  only: { type: 'string' },
  kills: { type: 'string' },
  'ttl-kills': { type: 'string' },
  'member-kills': { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const HEADER = ['Lock', 'Kills', 'Median, ms', 'p99, ms', 'Maximum, ms']
const HOLDER_PROGRAM = 'dist/bench/handover/holder-program.js'
/** Time for the waiter to get in line, and for the holder to finish starting, in milliseconds. */
const SETTLE_MS = 200
const P99_KILLS_MIN = 100

/** Runs the benchmark. @throws UsageError */
export async function benchHandover(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const parts = someOf('only', values.only, PARTS)
  const kills = wholeNumber('kills', values.kills, 200, 1)
  const ttlKills = wholeNumber('ttl-kills', values['ttl-kills'], 3, 1)
  const memberKills = wholeNumber('member-kills', values['member-kills'], 200, 1)
  process.stderr.write(`${cpus().length} cores, Node ${process.version}\n`)
  process.stderr.write(`  ${HEADER.join('  ')}\n`)
  const lines: string[][] = []
  let memberReport = ''
  for (const part of parts) {
    const servers: Pick<PeerServer, 'stop'>[] = []
    const keep = <T extends Pick<PeerServer, 'stop'>>(server: T): T => {
      servers.push(server)
      return server
    }
    try {
      if (part === 'postgres') {
        const server = keep(await startPostgres())
        lines.push(await measure('PostgreSQL, advisory lock', { kind: part, server }, kills))
      } else if (part === 'redlock') {
        const redis = [keep(await startRedis()), keep(await startRedis()), keep(await startRedis())]
        lines.push(
          await measure(
            'redlock, three Redis, TTL of 10 s',
            { kind: part, servers: redis },
            ttlKills,
          ),
        )
      } else {
        const cluster = keep(await ProcessCluster.start(3, { flags: ['--log-level=error'] }))
        if (part === 'members') memberReport = await endMembers(cluster, memberKills)
        else {
          const spec = { kind: 'conclave', endpoints: cluster.endpoints, releaseOn: part } as const
          const count = part === 'exit' ? kills : ttlKills
          const setting = part === 'exit' ? "`releaseOn: 'exit'`" : 'TTL of 10 s'
          lines.push(await measure(`conclave, three members, ${setting}`, spec, count))
        }
      }
    } finally {
      for (const server of servers) await server.stop()
    }
  }
  process.stdout.write(markdown(HEADER, lines))
  if (lines.some((line) => line.includes('')))
    process.stdout.write(`\nA p99 needs at least ${P99_KILLS_MIN} kills.\n`)
  process.stdout.write(memberReport)
}

async function measure(name: string, spec: LockSpec, kills: number): Promise<string[]> {
  const waiter = await openLock(spec)
  const timesMs: number[] = []
  try {
    while (timesMs.length < kills) {
      const holder = await startHolder<LockSpec>(spec, HOLDER_PROGRAM)
      const acquired = waiter.acquire()
      if (await Promise.race([acquired, sleep(SETTLE_MS)]))
        throw new Error(`${name}: the waiter got the lock while its holder was running`)
      const killedAtMs = performance.now()
      const exited = holder.kill()
      const release = await acquired
      timesMs.push(performance.now() - killedAtMs)
      await Promise.all([exited, release()])
    }
  } finally {
    await waiter.close()
  }
  const [median, p99, max] = [0.5, 0.99, 1].map((q) => formatQuantile(timesMs, q))
  const line = [name, String(kills), median!, kills >= P99_KILLS_MIN ? p99! : '', max!]
  process.stderr.write(`  ${line.join('  ')}\n`)
  return line
}
