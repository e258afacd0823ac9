/**
 * The workload of the phase with faults: clients propose and read, operators change members and
 * transfer leadership, links fail, and nodes lose power or are paused. Each kind of event has its
 * own mean interval.
 */

import {
  ConfigChange,
  ConfigChangeStep,
  type ConfState,
  Kind,
} from '../../client/wire/generated/raft.js'
import type { Raft } from '../../server/raft/raft.js'
import type { SeededRandom } from '../support/random.js'
import type { Faults } from './faults.js'
import type { Network } from './network.js'
import type { SimulatedNode } from './node.js'
import type { NodeChecker } from './node-checker.js'

/** The part of a run that the workload uses. */
export interface WorkloadEnvironment {
  readonly random: SeededRandom
  readonly faults: Faults
  readonly network: Network
  readonly checker: NodeChecker
  readonly nodes: ReadonlyMap<bigint, SimulatedNode>
  readonly isCalm: boolean
  readonly newestConf: ConfState
  after(ticks: number, run: () => void): void
  repeat(ticksMean: number, run: () => void): void
  attempt(node: SimulatedNode, request: (raft: Raft) => void): void
  nextContext(): number
  addNode(): SimulatedNode
  retireRemoved(): void
}

/** Maximum number of nodes in a run. */
const NODE_COUNT_MAX = 12

/** Returns all members of a configuration, voters and learners. */
export function listMembers(conf: ConfState): Set<bigint> {
  return new Set([...conf.voters, ...conf.learners])
}

/** Starts all kinds of events. They stop when the phase with faults ends. */
export function startWorkload(sim: WorkloadEnvironment): void {
  const { faults, random, network } = sim
  sim.repeat(faults.proposeEvery, () => propose(sim))
  sim.repeat(faults.readEvery, () => requestRead(sim, pickNode(sim)))
  sim.repeat(faults.membershipEvery, () => changeMembers(sim))
  sim.repeat(faults.transferEvery, () => transfer(sim))
  sim.repeat(faults.campaignEvery, () => pickNode(sim)?.call((raft) => raft.campaign()))
  sim.repeat(faults.replayEvery, () => network.replay())
  sim.repeat(faults.partitionEvery, () => {
    network.partition([...sim.nodes.keys()])
    sim.after(random.exponential(faults.partitionMean), () => network.healCuts())
  })
  sim.repeat(faults.crashEvery, () => crash(sim))
  sim.repeat(faults.pauseEvery, () => pickNode(sim)?.pause(random.exponential(faults.pauseMean)))
  sim.repeat(faults.compactEvery, () => pickNode(sim)?.compact(random.int(faults.compactKeep + 1)))
  sim.repeat(faults.electionTicks, () => sim.retireRemoved())
}

/** Requests a read and returns its context. The read index later appears in `node.answers`. */
export function requestRead(sim: WorkloadEnvironment, node: SimulatedNode | undefined): number {
  const context = sim.nextContext()
  if (node !== undefined) {
    sim.checker.recordRead(node.id, context)
    sim.attempt(node, (raft) => raft.readIndex(context))
  }
  return context
}

function listRunningNodes(sim: WorkloadEnvironment): SimulatedNode[] {
  return [...sim.nodes.values()].filter((node) => node.raft !== undefined)
}

function pickNode(sim: WorkloadEnvironment): SimulatedNode | undefined {
  const nodes = listRunningNodes(sim)
  return nodes.length === 0 ? undefined : sim.random.pick(nodes)
}

/**
 * Usually picks a node that considers itself the leader; there may be several. Otherwise picks any
 * running node.
 */
function pickLeaderOrAny(sim: WorkloadEnvironment): SimulatedNode | undefined {
  const leaders = listRunningNodes(sim).filter((node) => node.raft?.state.role === 'leader')
  return leaders.length > 0 && sim.random.chance(0.8) ? sim.random.pick(leaders) : pickNode(sim)
}

function propose(sim: WorkloadEnvironment): void {
  const { random, faults } = sim
  const node = pickLeaderOrAny(sim)
  const data = new Uint8Array(random.between(1, faults.proposeBytesMax))
  for (let i = 0; i < Math.min(8, data.length); i++) data[i] = random.int(256)
  const times = random.chance(0.1) ? 8 : 1
  for (let i = 0; i < times && node !== undefined; i++) {
    sim.attempt(node, (raft) => raft.propose(data))
  }
}

function transfer(sim: WorkloadEnvironment): void {
  const node = pickLeaderOrAny(sim)
  const { voters, learners } = sim.newestConf
  const to = sim.random.pick([...voters, ...voters, ...learners])
  if (node !== undefined) sim.attempt(node, (raft) => raft.transferLeadership(to))
}

/** Cuts the power of one node or of all, either at once or shortly after their next write. */
function crash(sim: WorkloadEnvironment): void {
  const { random, faults } = sim
  const count = random.chance(0.15) ? sim.nodes.size : 1
  for (const node of random.shuffle(listRunningNodes(sim)).slice(0, count)) {
    if (random.chance(0.5)) cutPower(sim, node)
    else {
      node.onNextWrite = () => {
        sim.after(random.exponential(faults.diskDelayMean / 2), () => cutPower(sim, node))
      }
    }
  }
}

function cutPower(sim: WorkloadEnvironment, node: SimulatedNode): void {
  if (node.raft === undefined || sim.isCalm) return
  node.crash()
  sim.after(sim.random.exponential(sim.faults.downMean), () => {
    if (node.raft === undefined && !node.isRetired) node.start()
  })
}

function changeMembers(sim: WorkloadEnvironment): void {
  const node = pickLeaderOrAny(sim)
  if (node?.raft === undefined) return
  const change = drawChange(sim, node.raft.state.confState)
  sim.attempt(node, (raft) => raft.proposeConfigChange(change))
}

function drawChange(sim: WorkloadEnvironment, conf: ConfState): ConfigChange {
  return ConfigChange.create({ steps: [drawStep(sim, conf)] })
}

function drawStep(sim: WorkloadEnvironment, conf: ConfState): ConfigChangeStep {
  const { random } = sim
  const voters = conf.voters.length
  const kind = random.pick(
    voters < 3
      ? [Kind.ADD_VOTER, Kind.ADD_VOTER, Kind.ADD_LEARNER, Kind.REMOVE]
      : voters < 6
        ? [Kind.ADD_VOTER, Kind.ADD_LEARNER, Kind.REMOVE, Kind.UPDATE]
        : [Kind.REMOVE, Kind.REMOVE, Kind.ADD_LEARNER],
  )
  const known = [...listMembers(conf)]
  const promoted = kind === Kind.ADD_VOTER && conf.learners.length > 0 && random.chance(0.6)
  if (promoted) return ConfigChangeStep.create({ kind, member: random.pick(conf.learners) })
  const adds = kind === Kind.ADD_VOTER || kind === Kind.ADD_LEARNER
  const fresh = adds && random.chance(0.8) && sim.nodes.size < NODE_COUNT_MAX
  const outsiders = [...sim.nodes.values()].filter(
    (node) => !node.isRetired && !known.includes(node.id),
  )
  if (fresh) return ConfigChangeStep.create({ kind, member: sim.addNode().id })
  if (adds && outsiders.length > 0 && random.chance(0.5)) {
    return ConfigChangeStep.create({ kind, member: random.pick(outsiders).id })
  }
  return ConfigChangeStep.create({ kind, member: random.pick(known.length > 0 ? known : [1n]) })
}
