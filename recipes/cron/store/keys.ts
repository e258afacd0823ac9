/**
 * Keys of a group, under `<prefix>/<group>/`:
 *
 * | key | value | deleted |
 * | --- | --- | --- |
 * | `@standby/<kind>/<rank>` | a running node that is no member | with its lease |
 * | `@writes/<nonce>` | number of a node's last registration; cancels earlier ones that are still on their way | with its lease |
 * | `fence` | empty; written to cancel puts of jobs and runs that are still on their way | never |
 * | `history/<job>/<run>` | result of a run | when it exceeds the limits on number and age |
 * | `history/<job>@dropped/<time>-<cause>` | ticks that did not run | with the runs after them |
 * | `history/<job>@dropped/<time>-pause` | ticks of a pause (paused-ticks.ts) | with the runs after them |
 * | `history/<job>@dropped/requested` | empty; written by each repair, so that two cannot overlap | by `remove` |
 * | `history/<job>@dropped/standing/<kind>` | how the job stands (standing.ts) | by `remove`; a failure also by a success |
 * | `history/<job>@dropped/succeeded/<time>@<lane>` | mark of a repaired tick (repairs.ts) | when no row needs it |
 * | `jobs/<job>` | the job | by `remove` |
 * | `members/<node>` | a running node to which jobs are assigned | with its lease |
 * | `members/<node>+<lease>-<n>` | jobs that it has just declared | when its record lists them |
 * | `open/<lane>/<run>` | a waiting or active run | when the run ends |
 * | `paused/<job>`, `paused/@group` | whether it is paused, and why | by `remove` |
 * | `runs/<lane>/<run>` | marker of an active run | when the run ends, or with its node's lease |
 * | `states/<lane>` | the counter: the last handled tick | by `remove` |
 *
 * A job has one lane, or several if each tick runs on several nodes. Each lane has its own counter.
 * In a key, `<lane>` is the job's name, followed by `@` and the lane's name if there are several
 * lanes. The name of a run is its scheduled time in 15 digits, followed by a suffix if it was not
 * started by the schedule.
 *
 * The keys from `jobs/` on form a single range, which members watch.
 */

import type { Range } from '../../../client/index.js'
import { checkName, checkSegment } from '../../core/checks/names.js'
import type { DroppedSeries } from './dropped-ticks.js'

/** Kinds of keys that members watch. */
export type LiveKind = 'jobs' | 'members' | 'open' | 'paused' | 'runs' | 'states'

/** A parsed key. */
export interface KeyParts {
  readonly kind: LiveKind
  /** Job, node or lane. */
  readonly name: string
  /** Name of the run, for `open` and `runs`. */
  readonly run: string
}

/** A lane of a job. */
export interface LaneId {
  readonly job: string
  /** Empty if the job has only one lane. */
  readonly lane: string
}

/** Stands for the whole group in pause keys. No job can have this name. */
export const WHOLE_GROUP = '@group'

const TIME_DIGITS = 15

/** Names and parses the keys of one group. */
export class CronKeys {
  readonly group: string
  /** The prefix and the group. */
  readonly path: string
  /** The keys that members watch. */
  readonly live: Range
  /** The records of all standby nodes. */
  readonly standbys: { readonly prefix: string }
  /** The markers of all active runs. */
  readonly markers: Range
  /** Prefix of all waiting and active runs. */
  readonly openPrefix: string
  readonly fence: string
  readonly #root: string

  /**
   * @throws {ConclaveError} `invalid-argument`: the prefix or the group is empty, or the group
   *   contains `/`.
   */
  constructor(prefix: string, group: string) {
    checkName(prefix, 'prefix')
    checkSegment(group, 'group')
    this.group = group
    this.path = `${prefix}/${group}`
    this.#root = `${this.path}/`
    this.fence = `${this.#root}fence`
    this.openPrefix = `${this.#root}open/`
    this.markers = { prefix: `${this.#root}runs/` }
    this.standbys = { prefix: `${this.#root}@standby/` }
    this.live = { from: `${this.#root}history0`, to: `${prefix}/${group}0` }
  }

  member(node: string): string {
    return `${this.#root}members/${node}`
  }

  standby(kind: string, rank: string): string {
    return `${this.standbys.prefix}${kind}/${rank}`
  }

  lastWrite(nonce: string): string {
    return `${this.#root}@writes/${nonce}`
  }

  /** Prefix of the additions to a node's record that have this lease. */
  additionPrefix(node: string, lease: bigint): string {
    return this.member(`${node}+${lease.toString(36)}-`)
  }

  job(name: string): string {
    return `${this.#root}jobs/${name}`
  }

  /** @param name a job, or {@link WHOLE_GROUP}. */
  pause(name: string): string {
    return `${this.#root}paused/${name}`
  }

  state(lane: LaneId): string {
    return `${this.#root}states/${laneName(lane)}`
  }

  openRun(lane: LaneId, run: string): string {
    return `${this.#root}open/${laneName(lane)}/${run}`
  }

  /** Ranges that contain the counters of all lanes of a job. */
  statesOf(job: string): (string | Range)[] {
    return [`${this.#root}states/${job}`, { prefix: `${this.#root}states/${job}@` }]
  }

  /** Ranges that contain the waiting and active runs of all lanes of a job. */
  openRunsOf(job: string): Range[] {
    return [{ prefix: `${this.#root}open/${job}/` }, { prefix: `${this.#root}open/${job}@` }]
  }

  /** Ranges that contain the markers of all lanes of a job. */
  markersOf(job: string): Range[] {
    return [{ prefix: `${this.#root}runs/${job}/` }, { prefix: `${this.#root}runs/${job}@` }]
  }

  /** Key of an active run's marker, which has the lease of the node that executes the run. */
  marker(lane: LaneId, run: string): string {
    return `${this.#root}runs/${laneName(lane)}/${run}`
  }

  /** Prefix of a job's history. The keys are in the order of the runs, oldest first. */
  historyPrefix(job: string): string {
    return `${this.#root}history/${job}/`
  }

  history({ job, lane }: LaneId, run: string): string {
    return `${this.historyPrefix(job)}${run}${lane === '' ? '' : `@${lane}`}`
  }

  /** Prefix of the ticks of a job that did not run, oldest first. */
  droppedPrefix(job: string): string {
    return this.historyPrefix(`${job}@dropped`)
  }

  dropped({ job, lane }: LaneId, { keyMs, cause, setMs }: DroppedSeries): string {
    const name = `${runName(keyMs)}-${cause}${setMs ? `-${runName(setMs)}` : ''}`
    return this.history({ job: `${job}@dropped`, lane }, name)
  }

  /** The keys that say how a job stands. They follow its dropped ticks. */
  standingOf(job: string): { readonly prefix: string } {
    return { prefix: `${this.droppedPrefix(job)}standing/` }
  }

  standing({ job, lane }: LaneId, kind: 'success' | 'failure' | 'missed'): string {
    return this.standingOf(job).prefix + laneName({ job: kind, lane })
  }

  /** Prefix of the marks of a job's repaired ticks. They follow its standing. */
  marksPrefix(job: string): string {
    return `${this.droppedPrefix(job)}succeeded/`
  }

  /** The key that each request for a repair of the job changes. */
  lastRepair(job: string): string {
    return `${this.droppedPrefix(job)}requested`
  }

  /** Parses a key in the range {@link live}. Returns undefined if it has any other format. */
  parse(key: string): KeyParts | undefined {
    const [kind = '', name = '', run = ''] = key.slice(this.#root.length).split('/')
    return isLiveKind(kind) && name !== '' ? { kind, name, run } : undefined
  }
}

/** Splits a key that has the form of a job's into `<prefix>/<group>` and the job. */
export function parseJobKey(key: string): { path: string; job: string } | undefined {
  // Most keys are rejected here, in linear time.
  if (!key.endsWith('/jobs', key.lastIndexOf('/'))) return undefined
  const [, path, job = ''] = /^(.*[^/]\/[^/]+)\/jobs\/([^/]+)$/s.exec(key) ?? []
  return path === undefined ? undefined : { path, job }
}

/** Returns the name of a lane as it appears in keys. */
export function laneName({ job, lane }: LaneId): string {
  return lane === '' ? job : `${job}@${lane}`
}

/** Parses a result of {@link laneName}. */
export function parseLaneName(name: string): LaneId {
  const at = name.indexOf('@')
  return at < 0 ? { job: name, lane: '' } : { job: name.slice(0, at), lane: name.slice(at + 1) }
}

/** Creates the name of a run from its scheduled time, in milliseconds since 1970. */
export function runName(scheduledMs: number): string {
  return String(Math.trunc(scheduledMs)).padStart(TIME_DIGITS, '0')
}

const LIVE_KINDS: Readonly<Record<LiveKind, true>> = {
  jobs: true,
  members: true,
  open: true,
  paused: true,
  runs: true,
  states: true,
}

function isLiveKind(kind: string): kind is LiveKind {
  return Object.hasOwn(LIVE_KINDS, kind)
}
