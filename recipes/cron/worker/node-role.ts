/**
 * Decides whether a node is a member of its group, or stands by.
 *
 * Every member receives every write of the group, so a group has only a few more members than jobs.
 * Nodes are ordered by a hash of their names. A node stands by if enough nodes before it can do all
 * that it can: they have its handlers, tags and declarations. Jobs are assigned to members only.
 */

import { createHash } from 'node:crypto'
import { DEFAULTS } from '../store/job.js'
import type { LiveIndex } from '../store/live-index.js'
import { canRun, type NodeCapabilities } from '../store/placement.js'
import type { MemberRecord } from '../store/records.js'

/** With the default `standInMs`, a sixth node would take over no sooner than the leases end. */
const MEMBERS_MIN = 5
/** Members beyond one for each lane of a job. */
const SPARE_MEMBERS = 2
/** In a group with more jobs, every node is a member. */
const JOBS_MAX = 1_000
/** Longest time for which a node stays a member after its jobs have become fewer, in milliseconds. */
const SHRINK_DELAY_MS = 60_000
const HASH_LENGTH = 12

const ALL = Number.POSITIVE_INFINITY

/** The role of one node. */
export class NodeRole {
  isMember = false
  /** Hash of the node's name. A node with a greater one comes first. */
  readonly rank: string
  /** Hash of the handlers, tags and declarations in the node's registration. */
  kind = ''
  readonly #own: NodeCapabilities
  readonly #isAlwaysMember: boolean
  #record: MemberRecord | undefined
  /** Whether each member comes before this node, and can replace it. */
  #precedes = new WeakMap<MemberRecord, boolean>()
  /** The greatest number of members that the jobs have needed lately, and until when it applies. */
  #needed = { count: 0, untilMs: 0 }
  /** The `membersVersion` at which this member last counted the others. */
  #countedVersion = -1
  #isWorkOverdue = false

  /** @param concurrency if it is finite, the group may need the room on this node. */
  constructor(node: string, own: NodeCapabilities, concurrency: number) {
    this.rank = hash(node)
    this.#own = own
    this.#isAlwaysMember = Number.isFinite(concurrency)
  }

  /** Call this with each registration of the node. */
  setRecord(record: MemberRecord): void {
    const kind = hash(
      JSON.stringify([
        Object.entries(record.tags).sort(),
        record.handlers,
        record.declared?.toSorted(),
      ]),
    )
    if (kind !== this.kind) this.#precedes = new WeakMap()
    this.kind = kind
    this.#record = record
  }

  /** Makes a standby node a member for a while, because no member has taken a step in time. */
  reportOverdueWork(): void {
    this.#isWorkOverdue = true
  }

  /**
   * Chooses the role. Returns whether it has changed.
   *
   * @param ahead number of standby nodes of the same kind that come before this one.
   */
  update(index: LiveIndex, ahead: number, nowMs: number): boolean {
    const isExpired = nowMs >= this.#needed.untilMs
    if (this.isMember && index.membersVersion === this.#countedVersion && !isExpired) return false
    this.#countedVersion = index.membersVersion
    let count = this.#countNeeded(index)
    if (this.#isWorkOverdue) count = Math.max(count, index.members.size + ahead + 1)
    this.#isWorkOverdue = false
    if (isExpired || count >= this.#needed.count)
      this.#needed = { count, untilMs: nowMs + SHRINK_DELAY_MS }
    const room = this.#needed.count - ahead
    const wasMember = this.isMember
    this.isMember = index.members.size < room || this.#countPreceding(index) < room
    return this.isMember !== wasMember
  }

  #countNeeded({ jobs }: LiveIndex): number {
    if (this.#isAlwaysMember || jobs.size > JOBS_MAX) return ALL
    let count = SPARE_MEMBERS
    for (const { value } of jobs.values()) {
      const { nodes = DEFAULTS.nodes } = value
      if (canRun(this.#own, value)) count += typeof nodes === 'number' ? nodes : ALL
    }
    return Math.max(MEMBERS_MIN, count)
  }

  #countPreceding({ members }: LiveIndex): number {
    let count = 0
    for (const [name, { value }] of members) {
      const precedes = () => hash(name) > this.rank && canReplace(value, this.#record!)
      if (this.#precedes.getOrInsertComputed(value, precedes)) count++
    }
    return count
  }
}

function canReplace(other: MemberRecord, { tags, handlers, declared = [] }: MemberRecord): boolean {
  return (
    Object.entries(tags).every(([name, value]) => other.tags?.[name] === value) &&
    includesAll(other.handlers, handlers) &&
    includesAll(other.declared, declared)
  )
}

/** A record that another program wrote may have any shape. */
function includesAll(list: unknown, items: readonly string[]): boolean {
  const known = new Set(Array.isArray(list) ? list : [])
  return items.every((item) => known.has(item))
}

function hash(text: string): string {
  return createHash('sha256').update(text).digest('base64url').slice(0, HASH_LENGTH)
}
