/**
 * Assigns the lanes of jobs to nodes. Each lane handles the ticks of its job independently.
 *
 * Every node computes the same result: a rendezvous hash of the job's name orders the nodes that
 * have its handler and tags. When a node joins or leaves, only its own share of the jobs moves.
 *
 * | `nodes` | lanes | nodes of a lane, in order |
 * | --- | --- | --- |
 * | 1 | one | all |
 * | n | `0` to `n - 1` | the node with that rank, then all nodes after the first n |
 * | `all` | one per node | that node |
 *
 * The first node is responsible; the next one takes over if the first does not start a due run in
 * time. While nodes join or leave, two nodes may both consider themselves responsible. Only one of
 * their transactions then succeeds (claim.ts).
 */

import { rendezvous } from '../../membership/rendezvous-order.js'
import { DEFAULTS, type JobRecord } from './job.js'
import { type LaneId, laneName } from './keys.js'
import type { LiveIndex } from './live-index.js'
import type { MemberRecord } from './records.js'

/** Nodes of a lane, the responsible one first. May be empty. */
export type Workers = readonly string[]

/** The lanes of all jobs and their nodes. */
export class Placement {
  readonly #index: LiveIndex
  readonly #workers = new Map<string, Workers>()
  /** Keyed by job. */
  readonly #lanes = new Map<string, readonly LaneId[]>()
  /** For each job, the nodes that can run it, in order of preference. */
  readonly #eligible = new Map<string, Workers>()

  constructor(index: LiveIndex) {
    this.#index = index
    for (const name of index.jobs.keys()) this.updateJob(name)
  }

  /** Updates a job that was added, changed or removed. */
  updateJob(name: string): void {
    for (const lane of this.lanesOf(name)) this.#workers.delete(laneName(lane))
    this.#lanes.delete(name)
    this.#eligible.delete(name)
    const job = this.#index.jobs.get(name)?.value
    if (job === undefined) return
    const { members } = this.#index
    const eligible = [...members]
      .filter(([, { value }]) => canRun(value, job))
      .map(([node]) => node)
    const order = rendezvous(eligible, name, Math.max(1, eligible.length))
    this.#eligible.set(name, order)
    const lanes = assignLanes(job, order)
    for (const [lane, workers] of lanes) this.#workers.set(laneName({ job: name, lane }), workers)
    this.#lanes.set(
      name,
      lanes.map(([lane]) => ({ job: name, lane })),
    )
  }

  /** The lanes of all jobs. */
  get lanes(): LaneId[] {
    return [...this.#lanes.values()].flat()
  }

  /** Returns the lanes of a job. */
  lanesOf(job: string): readonly LaneId[] {
    return this.#lanes.get(job) ?? []
  }

  /** Returns the nodes of a lane; empty if the lane no longer exists or no node can run it. */
  workersOf(lane: LaneId): Workers {
    return this.#workers.get(laneName(lane)) ?? []
  }

  /** Returns the nodes that can run a job, in order. */
  eligibleFor(job: string): Workers {
    return this.#eligible.get(job) ?? []
  }
}

/** Returns the lanes of a job with their nodes. `order` lists the nodes that can run the job. */
function assignLanes({ nodes = DEFAULTS.nodes }: JobRecord, order: Workers): [string, Workers][] {
  if (nodes === 'all') return order.map((node) => [node, [node]])
  if (nodes === 1) return [['', order]]
  const others = order.slice(nodes)
  return Array.from({ length: nodes }, (_, rank) => {
    const first = order[rank]
    return [String(rank), first === undefined ? [] : [first, ...others]]
  })
}

function canRun({ tags, handlers }: MemberRecord, job: JobRecord): boolean {
  const hasTags = Object.entries(job.tags ?? {}).every(([name, value]) => tags[name] === value)
  return hasTags && handlers.includes(job.handler ?? job.name)
}
