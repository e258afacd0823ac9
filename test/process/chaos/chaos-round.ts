/**
 * One round of `npm run chaos`: runs the simulation's workloads on a real cluster while faults are
 * injected.
 *
 * After the faults, the cluster must recover: it accepts writes, watchers catch up, leases without
 * keep-alives expire, and all members have equal stores. Then the history is checked.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '../../../client/index.js'
import type { Answer, Operation, Violation } from '../../checkers/operation.js'
import { ChangeObserver } from '../../support/workloads/change-observer.js'
import {
  CLIENTS,
  checkHistory,
  isAcknowledgedWrite,
  startRealWorkloads,
} from '../../support/workloads/real-workloads.js'
import type { Workloads } from '../../support/workloads/workloads.js'
import { countBy, type RoundOptions, type RoundResult } from '../fault-rounds.js'
import { ChaosCluster } from './chaos-cluster.js'
import { FaultDriver } from './fault-driver.js'
import { withPeerCertificates } from './peer-certificates.js'

/** Options for {@link runChaosRound}. */
export interface ChaosOptions extends RoundOptions {
  /** Number of operations that all clients together start per second. Default 60. */
  readonly stepsPerSecond?: number
  /** Whether the members connect to each other with TLS. Default false. */
  readonly peerTls?: boolean
  /** Called every 5 s. */
  readonly onProgress?: (progress: Progress) => void
}

/** Progress of a round. */
export interface Progress {
  readonly operations: number
  readonly faults: number
  /** Time since the last acknowledged write. */
  readonly sinceWriteMs: number
}

/** Result of {@link runChaosRound}. */
export interface ChaosResult extends RoundResult {
  /** Number of operations by outcome, with the reason of those that failed. */
  readonly outcomes: Readonly<Record<string, number>>
  /** Longest time between two acknowledged writes. */
  readonly longestGapMs: number
  readonly leasesExpired: number
  readonly revisions: number
  /** Everything that was checked. */
  readonly history: { readonly operations: readonly Operation[]; readonly material: unknown }
}

const PROGRESS_MS = 5_000
/** Time limit in milliseconds for each step of the recovery after the faults. */
const SETTLE_TIMEOUT_MS = 45_000
const POLL_INTERVAL_MS = 200

/** Runs a round on a new cluster. */
export function runChaosRound(options: ChaosOptions): Promise<ChaosResult> {
  const run = (flags?: string[]) =>
    ChaosCluster.use((cluster) => new ChaosRound(cluster, options).run(), flags)
  return options.peerTls ? withPeerCertificates(run) : run()
}

class ChaosRound {
  readonly #cluster: ChaosCluster
  readonly #options: ChaosOptions
  readonly #observer: ChangeObserver
  readonly #driver: FaultDriver
  readonly #violations: Violation[] = []
  /** When the workloads were stopped; gaps between writes are measured up to this time. */
  #stoppedMs = Number.POSITIVE_INFINITY
  #workloads!: Workloads

  constructor(cluster: ChaosCluster, options: ChaosOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#observer = new ChangeObserver(cluster.endpoints, () => performance.now())
    this.#driver = new FaultDriver(cluster, CLIENTS, options.onFault)
  }

  async run(): Promise<ChaosResult> {
    const { seed, stepsPerSecond = 60 } = this.#options
    const clients = new Map<string, Client>()
    for (const name of CLIENTS)
      clients.set(name, await this.#cluster.connect(name, { pipeline: 'off' }))
    this.#workloads = startRealWorkloads(seed, stepsPerSecond, (name) => clients.get(name)!)
    try {
      await this.#runFaults()
      await this.#settle()
    } finally {
      await this.#workloads.close()
      this.#observer.close()
    }
    return this.#report()
  }

  async #runFaults(): Promise<void> {
    const { seed, seconds, signal, onProgress } = this.#options
    const over = new AbortController()
    const end = () => over.abort()
    signal?.addEventListener('abort', end, { once: true })
    const timer = setTimeout(end, 1000 * seconds)
    const progressTimer = setInterval(() => {
      this.#driver.checkMembers()
      onProgress?.(this.#progress())
      if (this.#driver.violations.length > 0) end()
    }, PROGRESS_MS)
    try {
      await this.#driver.run(seed, over.signal)
    } finally {
      clearTimeout(timer)
      clearInterval(progressTimer)
      signal?.removeEventListener('abort', end)
    }
  }

  #progress(): Progress {
    const { operations } = this.#workloads
    const recent = operations.slice(-1000).filter(isAcknowledgedWrite)
    const lastMs = Math.max(0, ...recent.map(({ endedMs }) => endedMs ?? 0))
    const sinceWriteMs = performance.now() - lastMs
    return { operations: operations.length, faults: this.#driver.count, sinceWriteMs }
  }

  /** Waits for the recovery after the faults. Each step that times out is a violation. */
  async #settle(): Promise<void> {
    await this.#cluster.leader()
    const acknowledged = () => this.#workloads.operations.filter(isAcknowledgedWrite).length
    const before = acknowledged()
    await this.#waitUntil('an acknowledged write', () => acknowledged() > before)
    this.#stoppedMs = performance.now()
    this.#workloads.stop()
    await this.#waitFor('all calls to finish', this.#workloads.settled)
    await this.#waitUntil('the observer to catch up', () => {
      this.#observer.requestProgress()
      return this.#observer.revision >= this.#workloads.revision
    })
    // Read the revision that watchers must reach first: findLaggingWatchers() writes a key, which
    // increases it.
    const { revision: target } = this.#workloads
    await this.#waitUntil(
      'all watchers to catch up',
      () => this.#workloads.findLaggingWatchers(target).length === 0,
    )
    await this.#waitUntil('all leases to expire', () => this.#hasNoLeases())
    await this.#waitUntil('all members to be in sync', () => this.#cluster.isInSync())
    this.#violations.push(...(await this.#cluster.compareMembers()))
    const revision = await this.#revision()
    await this.#waitUntil('the observer to read the last revision', () => {
      this.#observer.requestProgress()
      return this.#observer.revision >= revision
    })
  }

  async #hasNoLeases(): Promise<boolean> {
    const client = connect({ endpoints: this.#cluster.endpoints, pipeline: 'off' })
    try {
      return (await client.lease.list()).length === 0
    } finally {
      client.close()
    }
  }

  async #revision(): Promise<number> {
    const answers = await Promise.all(this.#cluster.members.map((member) => member.status()))
    return Math.max(...answers.map((answer) => answer?.header?.revision ?? 0))
  }

  async #waitFor(description: string, promise: Promise<unknown>): Promise<void> {
    const over = new AbortController()
    const late = sleep(SETTLE_TIMEOUT_MS, 'late' as const, over).catch(() => 'done' as const)
    if ((await Promise.race([promise, late])) === 'late') this.#reportTimeout(description)
    over.abort()
  }

  async #waitUntil(
    description: string,
    condition: () => boolean | Promise<boolean>,
  ): Promise<void> {
    const untilMs = performance.now() + SETTLE_TIMEOUT_MS
    for (;;) {
      // Requests may still fail: retry.
      if (await Promise.resolve(condition()).catch(() => false)) return
      if (performance.now() > untilMs) return this.#reportTimeout(description)
      await sleep(POLL_INTERVAL_MS)
    }
  }

  #reportTimeout(description: string): void {
    const message = `timed out after ${SETTLE_TIMEOUT_MS} ms without faults, waiting for ${description}`
    this.#violations.push({ rule: 'liveness', message })
  }

  #report(): ChaosResult {
    const { operations, material } = this.#workloads
    const { violations, storeHistory, leasesExpired } = checkHistory(
      operations,
      material,
      this.#observer,
    )
    return {
      seed: this.#options.seed,
      outcomes: countBy(operations.map(({ answer }) => describeOutcome(answer))),
      faults: this.#driver.counts,
      longestGapMs: longestGapMs(operations, this.#stoppedMs),
      leasesExpired,
      revisions: storeHistory.revision,
      violations: [...this.#driver.violations, ...this.#violations, ...violations],
      history: { operations, material: { ...material, storeHistory: storeHistory.events } },
    }
  }
}

function longestGapMs(operations: readonly Operation[], untilMs: number): number {
  const ends = operations
    .filter(isAcknowledgedWrite)
    .map(({ endedMs }) => endedMs ?? 0)
    .filter((ms) => ms <= untilMs)
  ends.sort((a, b) => a - b)
  return ends.reduce((max, ms, i) => Math.max(max, i === 0 ? 0 : ms - ends[i - 1]!), 0)
}

function describeOutcome(answer: Answer | undefined): string {
  if (answer?.kind === 'failed' || answer?.kind === 'unknown')
    return `${answer.kind} (${answer.reason})`
  return answer?.kind ?? 'unanswered'
}
