/** Options for a coordinator and its calls. */

import { isDeepStrictEqual } from 'node:util'
import type { Client, ConnectOptions } from '../../client/index.js'
import {
  checkBoolean,
  checkNotNegative,
  checkObject,
  checkOptions,
  checkPositiveMs,
  checkString,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import type { ConfigOptions } from '../config/config.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { checkSessionOptions, DEFAULT_TTL_SECONDS } from '../core/session/options.js'
import { RELEASE_OPTIONS, type ReleaseOptions } from '../core/session/release-options.js'
import { JOB_OPTIONS } from '../cron/store/check-job.js'
import type { CronJob } from '../cron/store/job.js'
import type { LeaderSelectorOptions } from '../leadership/leader-selector.js'
import type { SemaphoreOptions } from '../locks/semaphore.js'
import type { TopicOptions } from '../pubsub/pubsub.js'
import type { QueueOptions } from '../queue/options.js'
import type { RateLimiterOptions } from '../rate-limiter/rate-limiter.js'
import { createPolicy } from '../registry/policies.js'
import { checkPreferences, type Preferences } from '../registry/preferences.js'
import { resolveProtection } from '../registry/protection.js'
import type { ServiceOptions } from '../registry/service-options.js'
import { SHARED_SCOPE } from './keys.js'

/** Options for a `Coordinator`. `releaseOn` applies to all that it holds. */
export interface CoordinatorOptions extends ReleaseOptions {
  /** Name of the service, the same in all its instances. Must not contain `/` or start with `@`. */
  readonly service: string
  /** Name of this process, unique in the service. Default: `<host name>-<pid>-<random>`. */
  readonly instance?: string | undefined
  /** Version of the program, shown in the registry. */
  readonly version?: string | undefined
  /** Prefix of all keys. Default: `conclave`. */
  readonly prefix?: string | undefined
  /**
   * Time to live of the leases, in seconds. A dead process loses what it holds after this time.
   * Default: 10.
   */
  readonly ttlSeconds?: number | undefined
  /**
   * How long locks, permits, leaderships, ticks, items and `once` stay with this process while its
   * event loop is blocked, in milliseconds. Default: 60,000, or 0 if `ttlSeconds` is below 10.
   */
  readonly blockedMsMax?: number | undefined
  /**
   * How long running items, ticks and `once` go on while the cluster does not respond, and how long
   * `enqueue` and `publish` wait for it, in milliseconds. Default: 0.
   *
   * An instance that is cut off from a healthy cluster can run beside its successor for this long,
   * with `held` still true. The option never applies to locks, permits and leaders. An item whose
   * handler fails because it lost a lock in the outage runs again without using an attempt, up to
   * 10 times. So does a tick with `recover: 'rerun'`.
   *
   * To keep writes in order, an `enqueue` waits for the whole of an earlier `enqueueMany` to its
   * queue. Calls with `whenFull: 'wait'` to a queue with `lengthMax` wait without this limit.
   */
  readonly outageMsMax?: number | undefined
  /**
   * Time limit for `close()`, in milliseconds. Default: 25,000.
   *
   * The signals of items and ticks abort 5 s before the limit, and those of locks, permits and
   * `once` 2.5 s before it. A callback that still runs keeps what it holds until 1 s before it.
   * With a limit below 10 s, these times shrink in proportion.
   */
  readonly closeTimeoutMs?: number | undefined
  /** How `fetch`, `resolve` and `instances` choose among the instances of every service. */
  readonly discovery?: DiscoveryOptions | undefined
  /**
   * An existing client to use in place of `endpoints` and `clientOptions`. `close()` leaves it
   * open.
   */
  readonly client?: Client | undefined
  /** URLs of the cluster's members. Default: `CONCLAVE_ENDPOINTS`, or `http://127.0.0.1:2379`. */
  readonly endpoints?: ConnectOptions['endpoints'] | undefined
  /** Other options for the client that the coordinator creates, such as `tls`, `auth` and `log`. */
  readonly clientOptions?: ConnectOptions | undefined
}

/** The option `discovery` of a `Coordinator`. */
export interface DiscoveryOptions
  extends Pick<ServiceOptions, 'policy' | 'protectThreshold' | 'protectMs' | 'blockedMsMax'> {
  /** The `prefer` of the calls that have none; see `Coordinator.fetch`. Default: no preference. */
  readonly prefer?: Preferences | undefined
}

/** Whom a name belongs to. */
export interface ScopeOptions {
  /** Whether all services share the name. Default: it belongs to this service. */
  readonly shared?: boolean | undefined
}

/** Options for `Coordinator.lead`. */
export interface LeadOptions
  extends ScopeOptions,
    Pick<LeaderSelectorOptions, 'stopTimeoutMs' | 'backoffMinMs' | 'backoffMaxMs'> {}

/** Options for `Coordinator.schedule` and `Coordinator.reschedule`. */
export interface JobOptions<Data = unknown>
  extends ScopeOptions,
    Omit<
      CronJob<Data>,
      'name' | 'schedule' | 'runAtMs' | 'runInMs' | 'removeWhenDone' | 'after' | 'handler' | 'tags'
    > {
  /**
   * With `now`, a job that has never run starts at once, on one instance. It needs a repeating
   * schedule, and `nodes: 1`. Default: `scheduled`.
   *
   * A restart does not repeat the first run, even if it has failed.
   */
  readonly firstRun?: 'now' | 'scheduled' | undefined
}

/** Options for `Coordinator.queue`. The lease is that of the coordinator. */
export type CoordinatorQueueOptions<Out = unknown, In = Out> = Omit<
  QueueOptions<Out, In>,
  keyof ReleaseOptions | 'ttlSeconds' | 'marginMs' | 'blockedMsMax' | 'owner'
>

/** Options for `Coordinator.semaphore`. The lease and the owner are those of the coordinator. */
export interface CoordinatorSemaphoreOptions
  extends ScopeOptions,
    Pick<SemaphoreOptions, 'limit'> {}

/** Options for `Coordinator.limiter`. */
export interface CoordinatorLimiterOptions extends ScopeOptions, RateLimiterOptions {}

/** Options for `Coordinator.config`. */
export interface CoordinatorConfigOptions<T> extends ScopeOptions, ConfigOptions<T> {}

const COORDINATOR_OPTIONS: OptionTable<CoordinatorOptions> = {
  service: true,
  instance: checkSegment,
  version: checkString,
  prefix: checkName,
  ttlSeconds: true,
  blockedMsMax: true,
  outageMsMax: checkNotNegative,
  ...RELEASE_OPTIONS,
  closeTimeoutMs: checkPositiveMs,
  discovery: true,
  client: true,
  endpoints: true,
  clientOptions: true,
}

const DISCOVERY_OPTIONS: OptionTable<DiscoveryOptions> = {
  policy: true,
  prefer: checkPreferences,
  protectThreshold: true,
  protectMs: true,
  blockedMsMax: true,
}

export const LEAD_OPTIONS: OptionTable<LeadOptions> = {
  shared: true,
  stopTimeoutMs: true,
  backoffMinMs: true,
  backoffMaxMs: true,
}

export const SCHEDULE_OPTIONS: OptionTable<JobOptions> = {
  shared: true,
  firstRun: true,
  ...JOB_OPTIONS,
}

export const QUEUE_OPTIONS: OptionTable<CoordinatorQueueOptions<unknown>> = {
  codec: true,
  lengthMax: true,
  dedupSeconds: true,
  keep: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  backoffMs: true,
}

export const SEMAPHORE_OPTIONS: OptionTable<CoordinatorSemaphoreOptions> = {
  shared: true,
  limit: true,
}

export const LIMITER_OPTIONS: OptionTable<CoordinatorLimiterOptions> = {
  shared: true,
  limit: true,
  intervalMs: true,
  burst: true,
  blockSize: true,
  waitersMax: true,
  failOpen: true,
}

export const CONFIG_OPTIONS: OptionTable<CoordinatorConfigOptions<unknown>> = {
  shared: true,
  codec: true,
  default: true,
}

export const TOPIC_OPTIONS: OptionTable<TopicOptions<unknown>> = { codec: true, retention: true }

/** @throws {ConclaveError} `invalid-argument`. */
export function checkCoordinatorOptions(options: CoordinatorOptions): void {
  checkObject(options, 'The options of a coordinator', "{ service: 'orders' }")
  checkOptions(options, COORDINATOR_OPTIONS)
  const { service, client, clientOptions } = options
  checkSegment(service, 'service')
  if (service.startsWith('@'))
    throw invalidArgument(`service must not start with '@': '${service}'.`)
  if (clientOptions !== undefined) checkObject(clientOptions, 'clientOptions', '{ tls }')
  checkSessionOptions(options, options.ttlSeconds ?? DEFAULT_TTL_SECONDS)
  if (options.discovery !== undefined) checkDiscoveryOptions(options.discovery)
  if (client === undefined) return
  if (typeof client?.ready !== 'function')
    throw invalidArgument(`client must be what connect() returns, not ${describeValue(client)}.`)
  if (options.endpoints !== undefined || clientOptions !== undefined)
    throw invalidArgument('Pass either client, or endpoints and clientOptions for a new one.')
}

function checkDiscoveryOptions(options: DiscoveryOptions): void {
  checkObject(options, 'discovery', "{ policy: 'least-pending' }")
  checkOptions(options, DISCOVERY_OPTIONS)
  resolveProtection(options)
  if (options.policy !== undefined) createPolicy(options.policy)
  if (options.blockedMsMax !== undefined)
    checkNotNegative(options.blockedMsMax, 'discovery.blockedMsMax')
}

/** Returns the scope of a name. @throws {ConclaveError} `invalid-argument`. */
export function chooseScope(service: string, { shared = false }: ScopeOptions): string {
  checkBoolean(shared, 'shared')
  return shared ? SHARED_SCOPE : service
}

/**
 * Refuses options that differ from those of the first call for a name. Codecs and functions cannot
 * be compared, so only their presence counts.
 *
 * @param label such as "The queue 'a'".
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkSameOptions(label: string, first: object, later: object): void {
  for (const [name, value] of Object.entries(later)) {
    const set: unknown = Reflect.get(first, name)
    const isOpaque = name === 'codec' || typeof value === 'function'
    if (value === undefined) continue
    if (isOpaque ? typeof value === typeof set : isDeepStrictEqual(value, set)) continue
    throw invalidArgument(
      `${label} is already open with another ${name}. Pass its options in the first call.`,
    )
  }
}
