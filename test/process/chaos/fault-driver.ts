/**
 * Injects faults into a real cluster. Several sequences of faults run concurrently, each with
 * pauses in between. Every fault ends after a while: processes are restarted and links repaired.
 *
 * The seed determines the faults in each sequence. Their exact timing depends on the machine.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Violation } from '../../checkers/operation.js'
import { exponentialMs, forkRandom } from '../../support/fork-random.js'
import type { Effect, Link } from '../../support/processes/link.js'
import type { ProcessMember } from '../../support/processes/process-cluster.js'
import type { SeededRandom } from '../../support/random.js'
import type { ChaosCluster } from './chaos-cluster.js'
import { type CutMode, drawFault, type Fault } from './fault-plan.js'

/** Maximum number of concurrent faults. */
const SEQUENCES = 3
const GAP_MS_MEAN = 2_500
/** Less than the shortest round, so that every seed has a fault. */
const GAP_MS_MAX = 7_000
/** Time limit in milliseconds for a member to exit after SIGTERM. */
const STOP_MS_MAX = 20_000

/** Injects faults until it is stopped. */
export class FaultDriver {
  /** Number of faults by kind. */
  readonly counts: Record<string, number> = {}
  readonly violations: Violation[] = []
  readonly #cluster: ChaosCluster
  readonly #clients: readonly string[]
  readonly #log: (line: string) => void
  /** Members whose process is the target of a current fault. */
  readonly #busy = new Set<ProcessMember>()

  constructor(
    cluster: ChaosCluster,
    clients: readonly string[],
    log: (line: string) => void = () => {},
  ) {
    this.#cluster = cluster
    this.#clients = clients
    this.#log = log
  }

  /** Number of faults so far. */
  get count(): number {
    return Object.values(this.counts).reduce((sum, count) => sum + count, 0)
  }

  /**
   * Injects faults until the signal is aborted. Resolves when all faults have ended and all members
   * are running.
   */
  async run(seed: number, signal: AbortSignal): Promise<void> {
    const sequences = Array.from({ length: SEQUENCES }, (_, i) =>
      this.#runSequence(forkRandom(seed, `lane ${i}`), signal),
    )
    await Promise.all(sequences)
    this.checkMembers()
  }

  /** Records a violation for each member that exited without a fault, and restarts it. */
  checkMembers(): void {
    for (const member of this.#cluster.members) {
      if (member.isUp || this.#busy.has(member)) continue
      this.violations.push({
        rule: 'member exited',
        message: `${member.name}, exit code ${member.exitCode}: ${member.stderr.slice(-2000)}`,
      })
      member.start()
    }
  }

  async #runSequence(random: SeededRandom, signal: AbortSignal): Promise<void> {
    const names = this.#cluster.members.map(({ name }) => name)
    while (!signal.aborted) {
      await pause(Math.min(exponentialMs(random, GAP_MS_MEAN), GAP_MS_MAX), signal)
      const fault = drawFault(random, names, this.#clients)
      if (signal.aborted) return
      const work = this.#prepareFault(fault, signal)
      if (work === undefined) continue
      this.counts[fault.kind] = (this.counts[fault.kind] ?? 0) + 1
      this.#log(JSON.stringify(fault))
      await work()
    }
  }

  /**
   * Returns a function that injects the fault and undoes it after a while, or undefined if another
   * fault has the same target.
   */
  #prepareFault(fault: Fault, signal: AbortSignal): (() => Promise<void>) | undefined {
    const { forMs } = fault
    if (fault.kind === 'kill' || fault.kind === 'terminate' || fault.kind === 'stop') {
      const { kind } = fault
      const member = this.#cluster.member(fault.member)
      if (this.#busy.has(member)) return undefined
      this.#busy.add(member)
      const inject = () =>
        kind === 'stop'
          ? freeze(member, forMs, signal)
          : this.#restart(kind === 'kill', member, forMs, signal)
      return () => inject().finally(() => this.#busy.delete(member))
    }
    if (fault.kind === 'reset')
      return async () => {
        for (const link of this.#linksAround(fault.member)) link.reset()
      }
    const effects = this.#createEffects(fault)
    return async () => {
      const undo = effects.map(([link, effect]) => link.addEffect(effect))
      await pause(forMs, signal)
      for (const removeEffect of undo) removeEffect()
    }
  }

  async #restart(
    isKilled: boolean,
    member: ProcessMember,
    downMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    if (isKilled) await member.end('SIGKILL')
    else await this.#terminate(member)
    await pause(downMs, signal)
    member.start()
  }

  /**
   * Terminates a member and checks that it exits with 0. A member that is still starting has no
   * signal handler yet, so it is killed.
   */
  async #terminate(member: ProcessMember): Promise<void> {
    if ((await member.status()) === undefined) {
      await member.end('SIGKILL')
      return
    }
    const over = new AbortController()
    const late = sleep(STOP_MS_MAX, 'late' as const, over).catch(() => 'ended' as const)
    const code = await Promise.race([member.end('SIGTERM'), late])
    over.abort()
    if (code === 0) return
    const message = code === 'late' ? `did not exit within ${STOP_MS_MAX} ms` : `exit code ${code}`
    this.violations.push({ rule: 'terminate', message: `${member.name} ${message}` })
    await member.end('SIGKILL')
  }

  /** Returns the effects of a network fault on the links. */
  #createEffects(
    fault: Exclude<Fault, { kind: 'kill' | 'terminate' | 'stop' | 'reset' }>,
  ): LinkEffect[] {
    const { member } = fault
    switch (fault.kind) {
      case 'isolate':
        return this.#listPeers(member).flatMap((peer) =>
          this.#cutBothWays(member, peer, fault.cutMode),
        )
      case 'pair':
        return this.#cutBothWays(member, fault.other, fault.cutMode)
      case 'oneWay':
        // `member` cannot open connections, or all bytes that it sends are held back.
        return fault.cutMode === 'refuse'
          ? [[this.#cluster.link(member, fault.other), { refuse: true }]]
          : [
              [this.#cluster.link(member, fault.other), { there: { hold: true } }],
              [this.#cluster.link(fault.other, member), { back: { hold: true } }],
            ]
      case 'slow': {
        const { latencyMs, bytesPerSecond } = fault
        const slow = { latencyMs, bytesPerSecond }
        return this.#linksAround(member).map((link) => [link, { there: slow, back: slow }])
      }
      case 'silent':
        return this.#linksTo(member).map((link) => [link, { silent: true }])
      case 'clientCut': {
        const clients = fault.client === undefined ? this.#clients : [fault.client]
        return clients.map((client) => [
          this.#cluster.link(client, member),
          createCutEffect(fault.cutMode),
        ])
      }
    }
  }

  #cutBothWays(one: string, other: string, cutMode: CutMode): LinkEffect[] {
    return [
      [this.#cluster.link(one, other), createCutEffect(cutMode)],
      [this.#cluster.link(other, one), createCutEffect(cutMode)],
    ]
  }

  #listPeers(member: string): string[] {
    return this.#cluster.members.map(({ name }) => name).filter((name) => name !== member)
  }

  /** Returns all links to a member. */
  #linksTo(member: string): Link[] {
    return [...this.#listPeers(member), ...this.#clients].map((from) =>
      this.#cluster.link(from, member),
    )
  }

  /** Returns all links to and from a member. */
  #linksAround(member: string): Link[] {
    const out = this.#listPeers(member).map((peer) => this.#cluster.link(member, peer))
    return [...this.#linksTo(member), ...out]
  }
}

type LinkEffect = [link: Link, effect: Effect]

function createCutEffect(cutMode: CutMode): Effect {
  if (cutMode === 'refuse') return { refuse: true }
  return { there: { hold: true }, back: { hold: true } }
}

async function freeze(member: ProcessMember, forMs: number, signal: AbortSignal): Promise<void> {
  await member.pause()
  await pause(forMs, signal)
  member.signal('SIGCONT')
}

/** Resolves after `ms`, or when the signal is aborted. */
async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => {})
}
