/**
 * Runs node-cron tasks in only one process at a time.
 *
 * Before each run of a task with `distributed: true`, node-cron 4 asks a run coordinator whether
 * this process should execute it. The coordinator used here grants each run to one process through
 * the cluster. {@link distribute} sets the coordinator for all tasks in the process,
 * {@link scheduleOn} for a single task.
 */

import {
  type NodeCron,
  type ScheduledTask,
  schedule as scheduleTask,
  setRunCoordinator,
  type TaskFn,
  type TaskOptions,
} from 'node-cron'
import { ConclaveError, type Keyspace } from '../../../client/index.js'
import {
  checkObject,
  checkOptions,
  describeValue,
  invalidArgument,
  messageOf,
  type OptionTable,
  readProperty,
  runCallbackInCleanContext,
} from '../../../client/internal.js'
import { checkNotEmpty } from '../../core/checks/names.js'
import { checkClient } from '../../core/checks/values.js'
import { RunCoordinator, type RunCoordinatorOptions } from '../../cron/run-coordinator.js'
import { loadProgramCopies } from '../program-copies.js'

type NodeCronModule = Pick<NodeCron, 'setRunCoordinator'>

/** The oldest version of node-cron that has run coordinators. */
const OLDEST_VERSION = '4.4.1'

/** Options for {@link distribute}. */
export interface DistributeOptions extends RunCoordinatorOptions {
  /**
   * The `node-cron` module whose tasks use the cluster. Default: the copies that conclave and the
   * program's main script load with `import` or `require`.
   */
  readonly nodeCron?: NodeCronModule | undefined
}

/** Options for a task that runs in only one process at a time. */
export interface DistributedTaskOptions
  extends Omit<TaskOptions, 'distributed' | 'runCoordinator' | 'name'> {
  /** Name of the task: the same in all processes, and unique among tasks. Must not be empty. */
  readonly name: string
}

/** Task options of node-cron 4.6. */
const TASK_OPTIONS: OptionTable<TaskOptions> = {
  timezone: true,
  name: true,
  noOverlap: true,
  distributed: true,
  runCoordinator: true,
  distributedLease: true,
  maxExecutions: true,
  maxRandomDelay: true,
  logger: true,
  suppressMissedWarning: true,
  missedExecutionTolerance: true,
  executeTimeout: true,
  startTimeout: true,
  unref: true,
}

/**
 * Makes tasks with `distributed: true` and a `name` run in only one process at a time. Call it
 * before scheduling the tasks.
 *
 * node-cron runs background tasks in a child process. For these, the process that created the task
 * contacts the cluster.
 *
 * @returns the coordinator.
 * @throws {ConclaveError} `invalid-argument`; `failed-precondition`: the program's node-cron is
 *   older than 4.4.1, and would run the tasks in every process.
 * @example
 * import cron from 'node-cron'
 *
 * distribute(client)
 * cron.schedule('0 3 * * *', () => console.log('running'), { name: 'report', distributed: true })
 */
export function distribute(client: Keyspace, options: DistributeOptions = {}): RunCoordinator {
  checkObject(options, 'options', '{ timeoutMs: 1000 }')
  const { nodeCron, ...coordinatorOptions } = options
  const isModule = ['schedule', 'setRunCoordinator'].some((name) => hasFunction(nodeCron, name))
  if (nodeCron !== undefined && !isModule)
    throw invalidArgument(`nodeCron must be the module node-cron, not ${describeValue(nodeCron)}.`)
  const coordinator = new RunCoordinator(client, coordinatorOptions)
  const copies =
    nodeCron === undefined
      ? [{ setRunCoordinator }, ...loadProgramCopies<NodeCronModule>('node-cron')]
      : [nodeCron]
  if (!copies.every((copy) => hasFunction(copy, 'setRunCoordinator')))
    throw new ConclaveError(
      'failed-precondition',
      `Could not distribute the tasks: the program's node-cron has no run coordinator, so every process would run them. Install node-cron ${OLDEST_VERSION} or newer. If the program has several copies, pass the one that it uses as the option nodeCron.`,
    )
  for (const copy of copies) copy.setRunCoordinator(coordinator)
  return coordinator
}

function hasFunction(module: unknown, name: string): boolean {
  return typeof readProperty(module, name) === 'function'
}

/** One coordinator per client, so that tasks share its leases. */
const coordinators = new WeakMap<Keyspace, RunCoordinator>()

/**
 * Schedules a node-cron task. Of all the processes that schedule it, only one executes each run.
 *
 * @param work a function, or the path of a module for a background task.
 * @throws {ConclaveError} `invalid-argument`, also if node-cron rejects the expression.
 * @example
 * const task = scheduleOn(client, '0 3 * * *', () => console.log('running'), { name: 'report' })
 * task.on('execution:skipped', ({ reason }) => console.log(reason))
 */
export function scheduleOn(
  client: Keyspace,
  expression: string,
  work: TaskFn | string,
  options: DistributedTaskOptions,
): ScheduledTask {
  checkClient(client)
  checkNotEmpty(expression, 'expression')
  if (typeof work !== 'function' && typeof work !== 'string')
    throw invalidArgument(
      `work must be a function or the path of a module, not ${describeValue(work)}.`,
    )
  checkObject(options, 'options', "{ name: 'report' }")
  checkNotEmpty(options.name, 'name')
  checkTaskNames(options)
  const known = coordinators.get(client)
  const runCoordinator = known ?? new RunCoordinator(client)
  if (known === undefined) coordinators.set(client, runCoordinator)
  try {
    return runCallbackInCleanContext(() =>
      scheduleTask(expression, work, { ...options, distributed: true, runCoordinator }),
    )
  } catch (error) {
    const message = messageOf(error)
    throw invalidArgument(`node-cron rejects the task '${options.name}': ${message}`, error)
  }
}

/**
 * Rejects options that differ from a known one only in case, such as `timeZone`. Accepts other
 * unknown options, since a newer node-cron may support them.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
function checkTaskNames(options: object): void {
  const known = new Set(Object.keys(TASK_OPTIONS).map((name) => name.toLowerCase()))
  for (const [name, value] of Object.entries(options))
    if (known.has(name.toLowerCase())) checkOptions({ [name]: value }, TASK_OPTIONS)
}
