/**
 * Determines the order in which a node examines its jobs. Each operation takes constant or
 * logarithmic time, however many jobs the group has.
 */

import { Fifo } from '../../../client/internal.js'
import { compareStrings, SortedList } from '../../core/sorted-list.js'
import { LocalJob } from './local-job.js'

/**
 * Why a job is listed.
 *
 * - `changed`: its records have changed, or its time has come.
 * - `write`: its step waits until the node has fewer writes in flight.
 * - `start`: its run waits until the node has fewer active runs.
 */
export type ListName = 'changed' | 'write' | 'start'

const LIST_BITS: Readonly<Record<ListName, number>> = { changed: 1, write: 2, start: 4 }

const FOREVER = Number.POSITIVE_INFINITY

/** The jobs that a node knows. */
export class JobQueue {
  readonly #jobs = new Map<string, LocalJob>()
  readonly #lists: Readonly<Record<ListName, Fifo<LocalJob>>> = {
    changed: new Fifo(),
    write: new Fifo(),
    start: new Fifo(),
  }
  /** The jobs that have a time to wake at, the earliest first. */
  readonly #sleeping = new SortedList<LocalJob>(
    (a, b) => a.wakeAtMs - b.wakeAtMs || compareStrings(a.name, b.name),
  )
  readonly #listNames: () => Iterable<string>
  /** Names that the current pass over all jobs has not reached yet. */
  #sweep: Iterator<string> | undefined
  #isSweepDue = false
  #isSweepsTurn = false

  /** @param listNames yields the jobs in the store. */
  constructor(listNames: () => Iterable<string>) {
    this.#listNames = listNames
  }

  /** The earliest time at which a job wakes, in milliseconds since 1970. */
  get nextWakeMs(): number {
    return this.#sleeping.first?.wakeAtMs ?? FOREVER
  }

  /** Returns the state of a job, and creates it if necessary. */
  get(name: string): LocalJob {
    return this.#jobs.getOrInsertComputed(name, () => new LocalJob(name))
  }

  /** Discards the state of a removed job. */
  delete(job: LocalJob): void {
    this.wakeAt(job, FOREVER)
    this.#jobs.delete(job.name)
  }

  /** Adds a job to a list, unless it is already in that list. */
  add(list: ListName, job: LocalJob): void {
    if ((job.lists & LIST_BITS[list]) !== 0) return
    job.lists |= LIST_BITS[list]
    this.#lists[list].push(job)
  }

  /** Has every job examined again, after the current pass over all jobs if there is one. */
  requestSweep(): void {
    this.#isSweepDue = true
  }

  /** Sets the time at which a job wakes, in milliseconds since 1970, or `Infinity`. */
  wakeAt(job: LocalJob, atMs: number): void {
    if (job.wakeAtMs === atMs) return
    if (job.wakeAtMs < FOREVER) this.#sleeping.delete(job)
    job.wakeAtMs = atMs
    if (atMs < FOREVER) this.#sleeping.add(job)
  }

  /** Returns the job to examine next; undefined if there is none for now. */
  take(wallMs: number, canWrite: boolean, canStart: boolean): LocalJob | undefined {
    const waiting = canWrite
      ? (canStart && this.#shift('start')) || this.#shift('write')
      : undefined
    if (waiting !== undefined) return waiting
    // A pass over all jobs takes turns with the others, so that neither delays the other for long.
    this.#isSweepsTurn = !this.#isSweepsTurn
    const swept = this.#isSweepsTurn ? this.#takeSwept() : undefined
    return swept ?? this.#takeDue(wallMs) ?? this.#shift('changed') ?? this.#takeSwept()
  }

  #shift(list: ListName): LocalJob | undefined {
    const job = this.#lists[list].shift()
    if (job === undefined) return undefined
    job.lists &= ~LIST_BITS[list]
    // The job may have been removed and put again.
    return this.get(job.name)
  }

  #takeDue(wallMs: number): LocalJob | undefined {
    if (this.nextWakeMs > wallMs) return undefined
    const job = this.#sleeping.first!
    this.wakeAt(job, FOREVER)
    return job
  }

  #takeSwept(): LocalJob | undefined {
    while (this.#sweep !== undefined || this.#isSweepDue) {
      if (this.#sweep === undefined) {
        this.#sweep = this.#listAllNames()
        this.#isSweepDue = false
      }
      const next = this.#sweep.next()
      if (next.done !== true) return this.get(next.value)
      this.#sweep = undefined
    }
    return undefined
  }

  /** Yields the known jobs, which may have been removed, and then those that are not known yet. */
  *#listAllNames(): Generator<string> {
    yield* this.#jobs.keys()
    for (const name of this.#listNames()) if (!this.#jobs.has(name)) yield name
  }
}
