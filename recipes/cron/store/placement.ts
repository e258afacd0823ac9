/**
 * Assigns the lanes of jobs to nodes. Each lane handles the ticks of its job independently.
 *
 * Every node computes the same result: a rendezvous hash of the job's name orders the members that
 * have its handler and tags. When one joins or leaves, only its own share of the jobs moves.
 *
 * | `nodes` | lanes | nodes of a lane, in order |
 * | --- | --- | --- |
 * | 1 | one | all |
 * | n | `0` to `n - 1` | the node with that rank, then all nodes after the first n |
 * | `all` | one per node | that node |
 *
 * With fewer than n nodes, the last lanes have none and get no ticks. Any node that can run the job
 * then finishes the runs that such a lane, or a removed one, already has; see {@link isOwed}.
 *
 * The first node is responsible; the next one takes over if the first does not start a due run in
 * time. While nodes join or leave, two nodes may both consider themselves responsible. Only one of
 * their transactions then succeeds (claim.ts).
 */

import { RendezvousOrder } from '../../membership/rendezvous-order.js'
import { DEFAULTS, type JobRecord, type NodeTags } from './job.js'
import type { OpenRunRecord, StoredRecord } from './records.js'

/** Nodes of a lane, the responsible one first. May be empty. */
export type Workers = readonly string[]

/** What a node can run. */
export interface NodeCapabilities {
  readonly tags: NodeTags
  readonly handlers: Pick<ReadonlySet<string>, 'has'>
}

/** The nodes of one job. */
export interface Assignment {
  /** Nodes that can run the job, in order of preference. */
  readonly eligible: Workers
  /** Keyed by the lane's name within the job. */
  readonly lanes: ReadonlyMap<string, Workers>
}

type NamedNodes = readonly (readonly [
  string,
  NodeCapabilities & { readonly handlers: Set<string> },
])[]

/** Upper bound on the sets of nodes whose hashes are kept. */
const ORDERS_MAX = 1_000

/** Assigns jobs to one set of nodes. Keeps nothing per job. */
export class Placement {
  readonly #nodes: NamedNodes
  readonly #standbys: NamedNodes
  readonly #orders = new Map<string, RendezvousOrder>()

  /** @param standbys come after the members. They become members if a job needs them. */
  constructor(members: NamedNodes, standbys: NamedNodes) {
    this.#nodes = members
    this.#standbys = standbys
  }

  addHandlers(member: string, handlers: readonly string[]): void {
    const [, node] = this.#nodes.find(([name]) => name === member)!
    for (const handler of handlers) node.handlers.add(handler)
  }

  /** Returns the lanes of a job and their nodes. */
  assign(job: JobRecord): Assignment {
    const listAble = (nodes: NamedNodes) =>
      nodes.filter(([, node]) => canRun(node, job)).map(([name]) => name)
    const eligible = this.#sort(listAble(this.#nodes), job.name).concat(listAble(this.#standbys))
    return { eligible, lanes: new Map(assignLanes(job, eligible)) }
  }

  /** Returns the node that looks after a job that no node can run. */
  chooseAnyNode(job: string): string | undefined {
    const all = this.#nodes.map(([name]) => name)
    return this.#sort(all, job)[0]
  }

  #sort(nodes: string[], job: string): Workers {
    if (nodes.length <= 1) return nodes
    const key = nodes.join('/')
    if (!this.#orders.has(key)) {
      if (this.#orders.size >= ORDERS_MAX) this.#orders.clear()
      this.#orders.set(key, new RendezvousOrder(nodes))
    }
    return this.#orders.get(key)!.owners(job, nodes.length)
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

/** Whether any node of the job may take the lane, now or later. That includes a removed part. */
export function isSharedLane(job: JobRecord, lane: string): boolean {
  return [job, ...(job.times?.earlier ?? [])].some((one) => hasPart(one, lane))
}

/** Lists the lanes of a job with a fixed number of parts. */
export function listParts(job: JobRecord): string[] {
  return assignLanes(job, []).map(([lane]) => lane)
}

/** Whether a lane is one of a fixed number of parts, and so belongs to no particular node. */
export function hasPart({ nodes = 1 }: Pick<JobRecord, 'nodes'>, lane: string): boolean {
  if (nodes === 1 || lane === '') return nodes === 1 && lane === ''
  return nodes !== 'all' && Number(lane) < nodes
}

/** Returns the fields that a requested run needs for {@link isOwed}. */
export function noteNode({ nodes }: JobRecord, workers: Workers): Pick<OpenRunRecord, 'hadNode'> {
  return typeof nodes === 'number' && nodes > 1 && workers.length > 0 ? { hadNode: true } : {}
}

/**
 * Whether a run has had a node: one has claimed it or buffered it, or served its lane at the time of
 * the request. Any other run waits for a further node, since a job with fewer nodes runs on those.
 */
export function isOwed({ value, ...key }: StoredRecord<OpenRunRecord>): boolean {
  return value.cause === 'tick' || value.hadNode === true || key.modRevision > key.createRevision
}

/** Whether a node has the handler of a job and the tags that the job requires. */
export function canRun({ tags, handlers }: NodeCapabilities, job: JobRecord): boolean {
  if (!handlers.has(job.handler ?? job.name)) return false
  return Object.entries(job.tags ?? {}).every(([name, value]) => tags[name] === value)
}
