/**
 * The API of the Go library gojob, on top of {@link Cron}.
 *
 * Every node adds its own job objects, and each tick runs on one node in the group. Differences
 * from gojob: a tick never runs on two nodes, a run does not overlap with the previous one, stopped
 * and deleted jobs do not come back, and a process can join several groups.
 */

import { ConclaveError, type Keyspace } from '../../client/index.js'
import { checkFunction, checkString } from '../../client/internal.js'
import { checkNotEmpty } from '../core/checks/names.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { Cron, type CronOptions } from './cron.js'
import { parseSchedule } from './schedule/schedule.js'
import type { RunContext } from './worker/run-context.js'

/** A job, with the interface that gojob defines. */
export interface GoJobTask {
  getName(): string
  /** Runs the job. If it throws, the run has failed. */
  run(context: RunContext): unknown
  /**
   * Called when a run must end early, and when the job is stopped or deleted on this node. If it
   * throws or rejects, the client logs a warning.
   */
  stop(): void
}

/** Schedule for an empty expression, as in gojob. */
const EVERY_MINUTE = '0 */1 * * * ?'

/** The jobs of a group on this node, created by {@link newGoJob}. */
export class GoJob implements AsyncDisposable {
  readonly #client: Keyspace
  readonly #group: string
  readonly #options: CronOptions
  readonly #tasks = new Map<string, { readonly spec: string; readonly task: GoJobTask }>()
  readonly #stopFailures: FailureReporter
  #cron: Cron | undefined
  /** Set while the node is started or starting. */
  #starting: Promise<void> | undefined

  /** @internal Use {@link newGoJob}. */
  constructor(client: Keyspace, group: string, options: CronOptions) {
    this.#client = client
    this.#group = group
    this.#options = options
    // Throws immediately if the group or an option is invalid.
    this.#newCron()
    this.#stopFailures = new FailureReporter(client, `stop() of a job in the group '${group}'`)
  }

  /**
   * Adds a job. It runs after {@link startAll}, or immediately if the node has been started. If the
   * call fails, the job is not added.
   *
   * @param spec six fields, the first of which is seconds. If empty, the job runs every minute.
   * @throws {ConclaveError} `invalid-argument` and `already-exists`, synchronously. The promise
   *   rejects with the errors of `Cron.put`.
   */
  addJob(spec: string, task: GoJobTask): Promise<void> {
    checkString(spec, 'spec')
    for (const method of ['getName', 'run', 'stop'] as const)
      checkFunction(task?.[method], `task.${method}`)
    const name = task.getName()
    checkNotEmpty(name, 'task.getName()')
    const schedule = spec.trim() === '' ? EVERY_MINUTE : spec
    parseSchedule(schedule, { name, dialect: 'unix' })
    if (this.#tasks.has(name))
      throw new ConclaveError('already-exists', `This node already has a job '${name}'.`)
    this.#tasks.set(name, { spec: schedule, task })
    return this.#cron === undefined ? Promise.resolve() : this.#putNew(this.#cron, name)
  }

  /** Starts running jobs on this node. Idempotent. If it fails, call it again. */
  startAll(): Promise<void> {
    this.#starting ??= this.#start()
    return this.#starting
  }

  /** Stops this node; the other nodes in the group continue. `startAll` starts it again. */
  async stopAll(): Promise<void> {
    const cron = this.#cron
    if (cron === undefined) return
    this.#cron = undefined
    this.#starting = undefined
    const stopping = cron.close()
    for (const { task } of this.#tasks.values()) void this.#stopTask(task)
    await stopping
  }

  /** Stops this node. Same as {@link stopAll}. */
  close(): Promise<void> {
    return this.stopAll()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Deletes a job on all nodes in the group, until it is added again. */
  async deleteByName(name: string): Promise<void> {
    checkNotEmpty(name, 'name')
    const known = this.#tasks.get(name)
    this.#tasks.delete(name)
    this.#cron?.removeHandler(name)
    await (this.#cron ?? this.#newCron()).remove(name)
    if (known !== undefined) void this.#stopTask(known.task)
  }

  /** Whether this node has added a job with this name and not deleted it. */
  isExist(name: string): boolean {
    return this.#tasks.has(name)
  }

  #newCron(): Cron {
    return new Cron(this.#client, this.#group, this.#options)
  }

  async #start(): Promise<void> {
    const cron = this.#newCron()
    this.#cron = cron
    try {
      for (const name of this.#tasks.keys()) await this.#put(cron, name)
      if (this.#cron === cron) await cron.start()
    } catch (error) {
      if (this.#cron === cron) {
        this.#cron = undefined
        this.#starting = undefined
        await cron.close().catch(() => {})
      }
      throw error
    }
  }

  async #putNew(cron: Cron, name: string): Promise<void> {
    const added = this.#tasks.get(name)
    try {
      await this.#put(cron, name)
    } catch (error) {
      if (this.#tasks.get(name) === added) {
        this.#tasks.delete(name)
        cron.removeHandler(name)
      }
      throw error
    }
  }

  async #put(cron: Cron, name: string): Promise<void> {
    const { spec, task } = this.#tasks.get(name)!
    if (!cron.handles(name)) cron.handle(name, (context) => this.#run(task, context))
    // The Go library does not make up for downtime.
    await cron.put({ name, schedule: spec, dialect: 'unix', catchUp: 'skip' })
  }

  async #stopTask(task: GoJobTask): Promise<void> {
    try {
      await task.stop()
    } catch (error) {
      this.#stopFailures.reportSingleFailure(error)
    }
  }

  async #run(task: GoJobTask, context: RunContext): Promise<unknown> {
    const onAbort = () => void this.#stopTask(task)
    context.signal.addEventListener('abort', onAbort, { once: true })
    try {
      return await task.run(context)
    } finally {
      context.signal.removeEventListener('abort', onAbort)
    }
  }
}

/**
 * Creates a node that runs the jobs of a group.
 *
 * @param node name of the node, unique among the running nodes in the group.
 * @throws {ConclaveError} `invalid-argument`.
 * @example
 * const jobs = newGoJob(client, 'test', 'node1')
 * await jobs.addJob('*\/5 * * * * ?', {
 *   getName: () => 'testjob',
 *   run: () => console.log('test job running'),
 *   stop: () => console.log('test job stop'),
 * })
 * await jobs.startAll()
 */
export function newGoJob(
  client: Keyspace,
  group: string,
  node: string,
  options: Omit<CronOptions, 'node'> = {},
): GoJob {
  checkNotEmpty(node, 'node')
  return new GoJob(client, group, { ...options, node })
}
