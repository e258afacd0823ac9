/**
 * One round of `npm run exactly-once`: clients append markers to lists on a real cluster while
 * faults are injected.
 *
 * After the faults, every client must get a response, and all members must have equal stores and
 * histories. Then the history is compared with the responses.
 */

import { setMaxListeners } from 'node:events'
import { type Client, connect, type PipelineMode } from '../../../client/index.js'
import type { Violation } from '../../checkers/operation.js'
import { forkRandom } from '../../support/fork-random.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { ChaosCluster } from '../chaos/chaos-cluster.js'
import { FaultDriver } from '../chaos/fault-driver.js'
import { countBy, type RoundOptions, type RoundResult } from '../fault-rounds.js'
import {
  type AppliedMarker,
  checkMarkers,
  findDuplicates,
  type MarkerWrite,
} from './check-markers.js'
import { ClientHistory, LIST_PREFIX, MarkerClient } from './marker-client.js'

/** Options for {@link runMarkerRound}. */
export interface MarkerRoundOptions extends RoundOptions {
  /** Whether clients use the pipeline, which guarantees more than single calls. */
  readonly pipeline: Exclude<PipelineMode, 'auto'>
  /** Number of calls, or bursts of calls, that each client starts per second. Default 15. */
  readonly stepsPerSecond?: number
}

/** Result of {@link runMarkerRound}. */
export interface MarkerRoundResult extends RoundResult {
  /** Number of writes and reads. */
  readonly operations: number
  /** Number of writes by outcome, with the error code of those that failed. */
  readonly outcomes: Readonly<Record<string, number>>
  /** Number of markers in the store, including duplicates. */
  readonly applied: number
  readonly duplicates: number
  /** Number of pipeline streams that clients opened. */
  readonly streams: number
  /** Number of calls that clients resent on a new stream. */
  readonly resent: number
  /** Longest time without a response to any client. */
  readonly longestSilenceMs: number
}

const CLIENTS = Array.from({ length: 16 }, (_, i) => `c${i + 1}`)
/** Time limit in milliseconds for each step of the recovery after the faults. */
const SETTLE_TIMEOUT_MS = 60_000
/** TTL of some pipeline sessions. It is so short that they can expire during a fault. */
const SHORT_SESSION_SECONDS = 3
const SHORT_SESSION_EVERY = 4
/** Number of writes that each client must get acknowledged after the faults. */
const FINAL_WRITES = 7

/**
 * Latency between members in each direction. It is long enough that clients often resend a write to
 * a new leader while the first entry is still being replicated. The log then contains the write
 * twice.
 */
const LATENCY_MS = 40

/** Runs a round on a new cluster. */
export function runMarkerRound(options: MarkerRoundOptions): Promise<MarkerRoundResult> {
  return ChaosCluster.use((cluster) => runOn(cluster, options))
}

async function runOn(
  cluster: ChaosCluster,
  options: MarkerRoundOptions,
): Promise<MarkerRoundResult> {
  const { seed, pipeline, stepsPerSecond = 15 } = options
  const driver = new FaultDriver(cluster, CLIENTS, options.onFault)
  const history = new ClientHistory()
  addLatency(cluster)
  const timeouts: Violation[] = []
  const clients = await connectAll(cluster, pipeline)
  const over = new AbortController()
  setMaxListeners(CLIENTS.length, over.signal)
  try {
    const markers = [...clients].map(
      ([name, client]) => new MarkerClient(name, client, forkRandom(seed, name), history),
    )
    const work = markers.map((marker) => marker.run(stepsPerSecond, over.signal))
    const time = AbortSignal.timeout(Math.round(1000 * options.seconds))
    await driver.run(seed, options.signal ? AbortSignal.any([options.signal, time]) : time)
    await cluster.leader()
    const before = markers.map(({ acknowledged }) => acknowledged)
    const isWaiting = ({ acknowledged }: MarkerClient, i: number) =>
      acknowledged < before[i]! + FINAL_WRITES
    const hasRecovered = waitFor(
      'responses to every client',
      () => !markers.some(isWaiting),
      SETTLE_TIMEOUT_MS,
    )
    await hasRecovered.catch(() => {
      for (const { name } of markers.filter(isWaiting))
        timeouts.push({ rule: 'liveness', message: describeTimeout(name, history.writes) })
    })
    over.abort()
    await Promise.all(work)
  } finally {
    over.abort()
    for (const client of clients.values()) client.close()
  }
  const { applied, violations } = await readHistory(cluster)
  const { writes, reads, longestSilenceMs } = history
  const isOrdered = pipeline === 'require'
  const metrics = [...clients.values()].map((client) => client.metrics())
  const sum = (numbers: readonly number[]) => numbers.reduce((all, one) => all + one, 0)
  return {
    ...{ seed, longestSilenceMs },
    operations: writes.length + reads.length,
    outcomes: countBy(writes.map(describeOutcome)),
    applied: applied.length,
    duplicates: findDuplicates(applied).length,
    streams: sum(metrics.map((one) => one.pipeline.opened)),
    resent: sum(metrics.map((one) => one.pipeline.resent)),
    faults: driver.counts,
    violations: [
      ...driver.violations,
      ...timeouts,
      ...violations,
      ...checkMarkers({ writes, reads, applied, isOrdered }),
    ],
  }
}

/** Describes a client that gets too few responses, and its last settled write. */
function describeTimeout(name: string, writes: readonly MarkerWrite[]): string {
  const ended = writes.filter(({ client, outcome }) => client === name && outcome !== undefined)
  return `${name} got fewer than ${FINAL_WRITES} responses in ${SETTLE_TIMEOUT_MS} ms without faults; last write: ${JSON.stringify(ended.at(-1))}`
}

function addLatency(cluster: ChaosCluster): void {
  const names = cluster.members.map(({ name }) => name)
  const latency = { latencyMs: LATENCY_MS }
  for (const from of names)
    for (const to of names) cluster.link(from, to).addEffect({ there: latency, back: latency })
}

async function connectAll(
  cluster: ChaosCluster,
  pipeline: PipelineMode,
): Promise<Map<string, Client>> {
  const clients = new Map<string, Client>()
  for (const [i, name] of CLIENTS.entries()) {
    const isShort = i % SHORT_SESSION_EVERY === 0
    const session = isShort ? { sessionTtlSeconds: SHORT_SESSION_SECONDS } : {}
    clients.set(name, await cluster.connect(name, { pipeline, ...session }))
  }
  return clients
}

/** Reads the history from every member and compares the members. */
async function readHistory(
  cluster: ChaosCluster,
): Promise<{ applied: AppliedMarker[]; violations: Violation[] }> {
  const end = `end of ${LIST_PREFIX}`
  const client = connect({ endpoints: cluster.endpoints, pipeline: 'require' })
  try {
    await client.kv.put(end, '', { timeoutMs: SETTLE_TIMEOUT_MS })
  } finally {
    client.close()
  }
  await waitFor('all members to be in sync', () => cluster.isInSync(), SETTLE_TIMEOUT_MS)
  const violations = await cluster.compareMembers()
  const histories = await Promise.all(
    cluster.endpoints.map((endpoint) => readMarkers(endpoint, end)),
  )
  const distinct = new Set(histories.map((markers) => JSON.stringify(markers))).size
  if (distinct > 1)
    violations.push({ rule: 'members differ', message: `${distinct} different histories` })
  return { applied: histories[0]!, violations }
}

/** Reads the history of all lists from one member, up to the key `end`. */
async function readMarkers(endpoint: string, end: string): Promise<AppliedMarker[]> {
  const client = connect({ endpoints: endpoint, pipeline: 'off' })
  const markers: AppliedMarker[] = []
  try {
    for await (const { kv } of client.watch({ all: true }, { startRevision: 1 })) {
      if (kv.keyString === end) return markers
      const name = kv.keyString.slice(LIST_PREFIX.length)
      markers.push({ client: name, marker: Number(kv.text()), revision: kv.modRevision })
    }
  } finally {
    client.close()
  }
  throw new Error(`The watch on ${endpoint} ended before the key '${end}'`)
}

function describeOutcome({ outcome }: MarkerWrite): string {
  if (outcome === undefined) return 'in flight'
  return 'code' in outcome ? `${outcome.kind} (${outcome.code})` : outcome.kind
}
