/** Remembers which jobs a node has put, so that it can put them back after a reset of the store. */

/** Upper bound on the jobs that are remembered while the node does not see which are removed. */
const UNWATCHED_JOBS_MAX = 10_000

/** The jobs that one node has put. */
export class OwnJobs {
  /** A revision at which each job existed. */
  readonly #revisions = new Map<string, number>()
  /** The jobs that a put has changed. Other nodes may not know that they should restore these. */
  readonly #written = new Set<string>()
  /** Set while the node follows the group. Must have the job passed to {@link forget} if it is gone. */
  onAdded: ((name: string) => void) | undefined

  get hasWritten(): boolean {
    return this.#written.size > 0
  }

  has(name: string): boolean {
    return this.#revisions.has(name)
  }

  names(): Iterable<string> {
    return this.#revisions.keys()
  }

  /** Remembers a job that existed at this revision. */
  add(name: string, revision: number, isWritten = false): void {
    const isFull = this.onAdded === undefined && this.#revisions.size >= UNWATCHED_JOBS_MAX
    if (isFull && !this.has(name)) return
    this.#revisions.set(name, revision)
    if (isWritten) this.#written.add(name)
    this.onAdded?.(name)
  }

  /** Forgets a job that did not exist at this revision, unless it has been put since. */
  forget(name: string, revision = Number.POSITIVE_INFINITY): void {
    if ((this.#revisions.get(name) ?? 0) > revision) return
    this.#revisions.delete(name)
    this.#written.delete(name)
  }
}
