/**
 * Active health checks.
 *
 * A lease shows that a process is alive; a check shows whether it serves requests. `checkOwn` runs
 * in the registering process and sets the status of the registration. `checkAll` runs in a client
 * and affects only which instances that client picks.
 *
 * `failures` consecutive failures make an instance unhealthy, and `successes` consecutive successes
 * make it healthy again. A check that takes longer than `timeoutMs` counts as failed, and its
 * signal is aborted. The reason why an instance became unhealthy is logged.
 *
 * A process checks its own instance at once, and often until the first pass, which alone makes it healthy.
 */

import { Readable } from 'node:stream'
import { ConclaveError, type Keyspace, type Timer } from '../../client/index.js'
import {
  applyJitter,
  checkFunction,
  checkOptions,
  checkPositive,
  computeBackoffMs,
  describeValue,
  invalidArgument,
  isError,
  type OptionTable,
  omitUndefined,
  readProperty,
  runCallbackInCleanContext,
  runInCleanContext,
  sleep,
} from '../../client/internal.js'
import { formatFailure, recordFailure } from '../core/failure-record.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { hasSameAddress, type Instance } from './instance.js'
import type { HealthStatus, Registration } from './registration.js'
import type { Service } from './service.js'

/**
 * Checks an instance. The check fails if it throws, rejects, exceeds its time limit, or returns
 * `false`, an error, an object with `ok: false`, or an HTTP response with a status of 400 or more.
 * Any other result, including `null` and 0, is a success.
 */
export type HealthCheck = (instance: Instance, signal: AbortSignal) => Promise<unknown>

/** A {@link HealthCheck}, or one that returns its result at once. */
type AnyCheck = (instance: Instance, signal: AbortSignal) => unknown

/** Options for health checks. */
export interface HealthCheckOptions {
  /** Pause between two checks of an instance, in milliseconds. Default: 5000. */
  readonly everyMs?: number | undefined
  /** Time limit for a check, in milliseconds. Default: 1000. */
  readonly timeoutMs?: number | undefined
  /** Number of consecutive failures after which an instance is unhealthy. Default: 3. */
  readonly failures?: number | undefined
  /** Number of consecutive successes after which an instance is healthy again. Default: 1. */
  readonly successes?: number | undefined
  /** Upper bound on concurrent checks. Default: 16. */
  readonly concurrency?: number | undefined
}

const OPTIONS: OptionTable<HealthCheckOptions> = {
  everyMs: true,
  timeoutMs: true,
  failures: true,
  successes: true,
  concurrency: true,
}

/** Pause between the checks of a process's own instance before the first pass, in milliseconds. */
const EARLY_PAUSE = { minMs: 50, maxMs: 500 }

type CheckRules = Required<HealthCheckOptions>

/** Running health checks. */
export interface RunningHealthChecks extends Disposable {
  /** Stops the checks. Idempotent. */
  close(): void
}

/**
 * Checks an instance that this process registered, and sets its status to `down` or `up`. Stops
 * when the registration drains or closes. The first check runs at once, and sets `down` if it fails.
 *
 * Until it has passed once, the check runs at least twice a second. A recovery does not undo
 * `update({ status: 'down' })`.
 *
 * @throws {ConclaveError} `invalid-argument`.
 * @example
 * const registry = new Registry(client, 'services')
 * const registration = await registry.register({ name: 'orders', address: '10.0.0.7', port: 80 })
 * const checking = checkOwn(registration, httpCheck({ path: '/healthz' }))
 */
export function checkOwn(
  registration: Registration,
  check: AnyCheck,
  options: HealthCheckOptions = {},
): RunningHealthChecks {
  if (typeof registration?.update !== 'function')
    throw invalidArgument(
      `registration must be what register() returns, not ${describeValue(registration)}.`,
    )
  checkFunction(check, 'check')
  return startOwnChecks(
    registration,
    check,
    resolveCheckRules(options),
    () => 'down',
    () => {},
  )
}

/**
 * Like {@link checkOwn}, for a registration that has not started. It is `starting` until the check passes,
 * and `down` if that takes longer than `failures` intervals.
 *
 * @param onResult called after each check.
 */
export function checkFromStart(
  registration: Registration,
  check: AnyCheck,
  options: HealthCheckOptions = {},
  onResult: () => void,
): RunningHealthChecks {
  const { clock } = registration.client
  const rules = resolveCheckRules(options)
  const downAtMs = clock.now() + rules.failures * rules.everyMs
  const getStatus = () => (clock.now() < downAtMs ? 'starting' : 'down')
  const checker = startOwnChecks(registration, check, rules, getStatus, onResult)
  registration.reportHealth(checker, 'starting')
  return checker
}

/** @param getEarlyStatus returns the status after a failure, while the check has never passed. */
function startOwnChecks(
  registration: Registration,
  check: AnyCheck,
  rules: CheckRules,
  getEarlyStatus: () => HealthStatus,
  onResult: () => void,
): HealthChecker {
  const checkUntilLeaving: AnyCheck = (instance, signal) =>
    registration.leaving ? checker.close() : check(instance, signal)
  const checker = new HealthChecker(registration.client, checkUntilLeaving, rules)
  let hasPassed = false
  const report = (healthy: boolean, problem?: string) => {
    hasPassed ||= healthy
    registration.reportHealth(checker, healthy ? 'up' : hasPassed ? 'down' : getEarlyStatus())
    if (!healthy && problem !== undefined)
      registration.reportProblem(checker, hasPassed ? 'health' : 'starting', problem)
    onResult()
  }
  checker.add(() => registration.instance, report, true)
  checker.onClose = () => registration.removeCheck(checker)
  return checker
}

/**
 * Checks all instances of a service. Unhealthy instances are not picked as long as others are
 * available. Stops when the view closes.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkAll(
  service: Service,
  check: AnyCheck,
  options: HealthCheckOptions = {},
): RunningHealthChecks {
  if (typeof service?.instances !== 'function')
    throw invalidArgument(
      `service must be what registry.service() returns, not ${describeValue(service)}.`,
    )
  checkFunction(check, 'check')
  const checker = new HealthChecker(service.client, check, resolveCheckRules(options))
  const latest = new Map<string, Instance>()
  const addInstance = (instance: Instance): void => {
    const { id } = instance
    const known = latest.get(id)
    if (known !== undefined && !hasSameAddress(known, instance)) checker.remove(id)
    latest.set(id, instance)
    checker.add(
      () => latest.get(id)!,
      (healthy) => service.report(id, healthy),
    )
  }
  const removeInstance = ({ id }: Instance): void => {
    checker.remove(id)
    latest.delete(id)
  }
  for (const instance of service.instances()) addInstance(instance)
  service.on('up', addInstance).on('change', addInstance).on('down', removeInstance)
  const removeCloseListener = service.onClose(() => checker.close())
  checker.onClose = () => {
    removeCloseListener()
    service.off('up', addInstance).off('change', addInstance).off('down', removeInstance)
    // No later check could readmit an unhealthy instance.
    for (const id of latest.keys()) service.report(id, true)
  }
  return checker
}

/** Health state of one instance. */
interface CheckedInstance {
  readonly instance: () => Instance
  /** Called after each check, and when the instance is added again. */
  readonly report: (healthy: boolean, problem?: string) => void
  healthy: boolean
  /** Number of consecutive results that contradict `healthy`. */
  contradictions: number
  /** Number of failures of a process's own check before its first pass; undefined after that. */
  earlyFailures: number | undefined
  timer: Timer | undefined
}

/** Schedules and runs the checks. */
class HealthChecker implements RunningHealthChecks {
  onClose: () => void = () => {}
  readonly #client: Keyspace
  readonly #check: AnyCheck
  readonly #failureReporter: FailureReporter
  readonly #rules: CheckRules
  readonly #instances = new Map<string, CheckedInstance>()
  /** Ids of instances whose check is due. */
  readonly #due = new Set<string>()
  /** Controllers of the checks that are running. */
  readonly #running = new Set<AbortController>()
  #isClosed = false

  constructor(client: Keyspace, check: AnyCheck, rules: CheckRules) {
    this.#client = client
    this.#check = check
    this.#rules = rules
    this.#failureReporter = new FailureReporter(client, 'A health check')
  }

  add(instance: () => Instance, report: CheckedInstance['report'], isOwn = false): void {
    const { id } = instance()
    const known = this.#instances.get(id)
    if (known !== undefined) report(known.healthy)
    if (known !== undefined || this.#isClosed) return
    const state = { healthy: true, contradictions: 0, earlyFailures: isOwn ? 0 : undefined }
    const checked = { instance, report, ...state, timer: undefined }
    this.#instances.set(id, checked)
    // The first check starts after a random delay, so that many instances are not checked at the
    // same time.
    const delayMs = isOwn ? 0 : applyJitter(this.#rules.everyMs, 'full', this.#client.random)
    this.#scheduleCheck(id, checked, delayMs)
  }

  remove(id: string): void {
    this.#instances.get(id)?.timer?.cancel()
    this.#instances.delete(id)
    this.#due.delete(id)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    for (const controller of this.#running) controller.abort()
    for (const id of [...this.#instances.keys()]) this.remove(id)
    this.onClose()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #scheduleCheck(id: string, checked: CheckedInstance, ms: number): void {
    checked.timer = this.#client.clock.after(ms, () => {
      if (this.#client.closed) this.close()
      else this.#due.add(id)
      this.#startDueChecks()
    })
  }

  #startDueChecks(): void {
    for (const id of this.#due) {
      if (this.#running.size >= this.#rules.concurrency) return
      this.#due.delete(id)
      const checked = this.#instances.get(id)
      if (checked !== undefined) void runInCleanContext(() => this.#checkInstance(id, checked))
    }
  }

  async #checkInstance(id: string, checked: CheckedInstance): Promise<void> {
    const controller = new AbortController()
    this.#running.add(controller)
    const problem = await this.#runCheck(checked.instance(), controller)
    this.#running.delete(controller)
    if (this.#instances.get(id) === checked) {
      this.#recordResult(checked, problem)
      const { earlyFailures } = checked
      const earlyMs = earlyFailures ? computeBackoffMs(EARLY_PAUSE, earlyFailures - 1) : Infinity
      if (this.#instances.get(id) === checked)
        this.#scheduleCheck(id, checked, Math.min(earlyMs, this.#rules.everyMs))
    }
    this.#startDueChecks()
  }

  #recordResult(checked: CheckedInstance, problem: string | undefined): void {
    const isHealthy = problem === undefined
    checked.contradictions = isHealthy === checked.healthy ? 0 : checked.contradictions + 1
    const { failures, successes } = this.#rules
    const { earlyFailures } = checked
    if (earlyFailures !== undefined)
      checked.earlyFailures = isHealthy ? undefined : earlyFailures + 1
    const needed = earlyFailures !== undefined ? 1 : isHealthy ? successes : failures
    if (checked.contradictions >= needed) {
      checked.healthy = isHealthy
      checked.contradictions = 0
      const { name, id } = checked.instance()
      if (!isHealthy)
        this.#failureReporter.reportSingleFailure(
          new ConclaveError(
            'unavailable',
            `the instance '${id}' of the service '${name}' is unhealthy: ${problem}`,
          ),
        )
    }
    checked.report(checked.healthy, problem)
  }

  /** Returns why the check failed; undefined if it succeeded. */
  async #runCheck(instance: Instance, controller: AbortController): Promise<string | undefined> {
    const { signal } = controller
    const { timeoutMs } = this.#rules
    const result = Promise.resolve()
      .then(() => runCallbackInCleanContext(() => this.#check(instance, signal)))
      .then(findProblem)
      .catch((error) => formatFailure(recordFailure(error)))
    const timeout = sleep(this.#client.clock, timeoutMs, signal).then(
      () => `the check did not finish within ${timeoutMs} ms`,
    )
    const problem = await Promise.race([result, timeout])
    controller.abort()
    return problem
  }
}

/** Returns why the result of a check means that it failed; undefined if it does not. */
function findProblem(result: unknown): string | undefined {
  if (result === false) return 'the check returned false'
  if (isError(result)) return `the check returned ${formatFailure(recordFailure(result))}`
  const [ok, headers, body] = ['ok', 'headers', 'body'].map((name) => readProperty(result, name))
  const code = readProperty(result, 'statusCode')
  const status = code ?? readProperty(result, 'status')
  // A row from a database may have a field `status` too.
  const isResponse = typeof status === 'number' && (code !== undefined || headers !== undefined)
  // The unread body of a response would keep its connection open.
  const stream = body ?? result
  if (body instanceof ReadableStream) body.cancel().catch(() => {})
  else if (isResponse && stream instanceof Readable) stream.on('error', () => {}).destroy()
  if (ok !== false && !(ok === undefined && isResponse && status >= 400)) return undefined
  return `the check returned ${typeof status === 'number' ? `the status ${status}` : 'ok: false'}`
}

/** @throws {ConclaveError} `invalid-argument`. */
export function resolveCheckRules(options: HealthCheckOptions): CheckRules {
  checkOptions(options, OPTIONS)
  const defaults = { everyMs: 5_000, timeoutMs: 1_000, failures: 3, successes: 1, concurrency: 16 }
  const rules = { ...defaults, ...omitUndefined(options) }
  for (const [name, value] of Object.entries(rules)) checkPositive(value, name)
  return rules
}
