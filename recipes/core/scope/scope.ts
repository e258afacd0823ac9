/** The one object from which a recipe gets its client, its sessions, its running work and its reports. */

import type { Keyspace } from '../../../client/index.js'
import { type FailureListener, FailureReporter } from '../failure-reporter.js'
import type { SessionOptions } from '../session/options.js'
import type { Work } from '../session/retained-keys.js'
import { SessionSource } from '../session/source.js'
import type { CoordinatorScope, Part, Refusal } from './coordinator-scope.js'
import type { Problem } from './problems.js'
import { RunningWork } from './running-work.js'

/**
 * The scope of one recipe object. Under a coordinator, the recipe shares that one's sessions, closes
 * with it, and has its problems recorded. A standalone recipe makes the same calls, and no closing
 * refuses or waits for it but its own.
 */
export class Scope {
  readonly client: Keyspace
  /** The full name of the recipe. */
  readonly name: string
  /** Undefined for a standalone recipe. */
  readonly parent: CoordinatorScope | undefined
  readonly work: RunningWork

  constructor(client: Keyspace, name: string, parent?: CoordinatorScope) {
    this.client = client
    this.name = name
    this.parent = parent
    this.work = new RunningWork(client, name, parent)
  }

  /** Returns the coordinator's sessions, or else new ones with these options. See {@link closeSessions}. */
  openSessions(kind: Work['kind'], options: SessionOptions): SessionSource {
    return this.parent?.getSessions(kind, this.name) ?? new SessionSource(this.client, options)
  }

  /** Closes a source from {@link openSessions}, or one of its sessions, unless others share it. */
  async closeSessions(sessions: { close(): Promise<void> }): Promise<void> {
    if (this.parent === undefined) await sessions.close()
  }

  /** Has the recipe closed with its coordinator. Returns a function that undoes this. */
  join(part: Part): () => void {
    return this.parent?.add(part) ?? ignore
  }

  /** Whether the coordinator is closing, and has come as far as to refuse this. */
  refuses(what: Refusal): boolean {
    return this.parent?.refuses(what) ?? false
  }

  /** @throws {ConclaveError} `closed` if it {@link refuses} this. */
  checkAccepts(what: Refusal): void {
    this.parent?.checkAccepts(what)
  }

  /** See {@link CoordinatorScope.mayStart}. */
  mayStart(): boolean {
    return this.parent?.mayStart() ?? true
  }

  /** See {@link CoordinatorScope.rethrow}. */
  rethrow(error: unknown): Promise<never> {
    return this.parent?.rethrow(error) ?? Promise.reject(error)
  }

  /**
   * Reports that background work is not being done, for `doctor` and the dashboard.
   *
   * @param lasts says whether the problem still exists. It is asked every few seconds.
   * @param name default: that of the recipe.
   */
  report(kind: Problem['kind'], thrown: unknown, lasts: () => boolean, name = this.name): void {
    this.parent?.problems.add(kind, name, thrown, lasts)
  }

  /**
   * Returns a reporter for background work that is retried. It passes failures to the listener or the
   * log, and those that are no outage to {@link report}, until they end or `isClosed` returns true.
   *
   * @param label subject of the log lines, such as "The leader selector 'a'".
   */
  createReporter(
    kind: Problem['kind'],
    label: string,
    isClosed: () => boolean,
    listener?: FailureListener,
  ): FailureReporter {
    const reporter = new FailureReporter(this.client, label, listener)
    const lasts = () => !isClosed() && reporter.problem !== undefined
    reporter.onRefusal = (error) => lasts() && this.report(kind, error, lasts)
    return reporter
  }
}

function ignore(): void {}
