/** Options for a coordinator and its calls. */

import type { Client, ConnectOptions } from '../../client/index.js'
import {
  checkBoolean,
  checkObject,
  checkOptionNames,
  checkPositiveMs,
  checkString,
  describeValue,
  invalidArgument,
  type Known,
} from '../../client/internal.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { checkSessionOptions, DEFAULT_TTL_SECONDS } from '../core/session/options.js'
import { RELEASE_NAMES, type ReleaseOptions } from '../core/session/release-options.js'
import type { CronJob } from '../cron/store/job.js'
import type { LeaderSelectorOptions } from '../leadership/leader-selector.js'
import type { QueueOptions } from '../queue/queue.js'
import { SHARED_SCOPE } from './keys.js'

/** Options for a `Coordinator`. `releaseOn` applies to its locks, leaders, runs and items. */
export interface CoordinatorOptions extends ReleaseOptions {
  /** Name of the service, the same in all its instances. Must not contain `/` or start with `@`. */
  readonly service: string
  /** Name of this process, unique in the service. Default: `<host name>-<pid>-<random>`. */
  readonly instance?: string | undefined
  /** Version of the program, shown in the registry. */
  readonly version?: string | undefined
  /** Prefix of all keys. Default: `conclave`. */
  readonly prefix?: string
  /** TTL of the two leases, in seconds. Default: 10. */
  readonly ttlSeconds?: number
  /** Time limit for `close()`, in milliseconds. Default: 25,000. */
  readonly closeTimeoutMs?: number
  /** Client to use, which `close()` leaves open. Default: the coordinator opens its own. */
  readonly client?: Client
  /** Endpoints for its own client. Default: `CONCLAVE_ENDPOINTS`, or `http://127.0.0.1:2379`. */
  readonly endpoints?: ConnectOptions['endpoints']
  /** Other options for its own client, such as `tls`, `auth` and `log`. */
  readonly clientOptions?: ConnectOptions
}

/** Whom a name belongs to. */
export interface ScopeOptions {
  /** Whether all services share the name. Default: it belongs to this service. */
  readonly shared?: boolean
}

/** Options for `Coordinator.lead`. */
export interface LeadOptions
  extends ScopeOptions,
    Pick<LeaderSelectorOptions, 'stopTimeoutMs' | 'backoffMinMs' | 'backoffMaxMs'> {}

/**
 * Options for `Coordinator.schedule`. Without `catchUp`, `graceMs` and `windowMs`, every tick runs
 * that is at most a minute late.
 */
export interface JobOptions
  extends ScopeOptions,
    Omit<
      CronJob,
      'name' | 'schedule' | 'runAtMs' | 'runInMs' | 'removeWhenDone' | 'after' | 'handler' | 'tags'
    > {}

/** Options for `Coordinator.queue`. The lease is that of the coordinator. */
export type CoordinatorQueueOptions<Out, In = Out> = Omit<
  QueueOptions<Out, In>,
  keyof ReleaseOptions | 'ttlSeconds' | 'marginMs' | 'owner'
>

const COORDINATOR_NAMES: Known<keyof CoordinatorOptions> = {
  service: true,
  instance: true,
  version: true,
  prefix: true,
  ttlSeconds: true,
  ...RELEASE_NAMES,
  closeTimeoutMs: true,
  client: true,
  endpoints: true,
  clientOptions: true,
}

export const LEAD_NAMES: Known<keyof LeadOptions> = {
  shared: true,
  stopTimeoutMs: true,
  backoffMinMs: true,
  backoffMaxMs: true,
}

export const JOB_NAMES: Known<keyof JobOptions> = {
  shared: true,
  dialect: true,
  timeZone: true,
  dst: true,
  data: true,
  nodes: true,
  overlap: true,
  catchUp: true,
  graceMs: true,
  windowMs: true,
  catchUpMax: true,
  recover: true,
  retry: true,
  timeoutMs: true,
  jitterMs: true,
  startMs: true,
  endMs: true,
  runsMax: true,
  pauseOnFailure: true,
  historyMax: true,
  historyAgeMs: true,
}

export const QUEUE_NAMES: Known<keyof CoordinatorQueueOptions<unknown>> = {
  codec: true,
  lengthMax: true,
  dedupSeconds: true,
  attemptsMax: true,
  backoffMinMs: true,
  backoffMaxMs: true,
  backoffMs: true,
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkCoordinatorOptions(options: CoordinatorOptions): void {
  checkObject(options, 'The options of a coordinator', "{ service: 'orders' }")
  checkOptionNames(options, COORDINATOR_NAMES)
  const { service, instance, version, prefix, closeTimeoutMs, client, clientOptions } = options
  checkSegment(service, 'service')
  if (service.startsWith('@'))
    throw invalidArgument(`service must not start with '@': '${service}'.`)
  if (instance !== undefined) checkSegment(instance, 'instance')
  if (version !== undefined) checkString(version, 'version')
  if (prefix !== undefined) checkName(prefix, 'prefix')
  if (closeTimeoutMs !== undefined) checkPositiveMs(closeTimeoutMs, 'closeTimeoutMs')
  if (clientOptions !== undefined) checkObject(clientOptions, 'clientOptions', '{ tls }')
  checkSessionOptions(options, options.ttlSeconds ?? DEFAULT_TTL_SECONDS)
  if (client === undefined) return
  if (typeof client?.ready !== 'function')
    throw invalidArgument(`client must be what connect() returns, not ${describeValue(client)}.`)
  if (options.endpoints !== undefined || clientOptions !== undefined)
    throw invalidArgument('Pass either client, or endpoints and clientOptions for a new one.')
}

/** Returns the scope of a name. @throws {ConclaveError} `invalid-argument`. */
export function chooseScope(service: string, { shared = false }: ScopeOptions): string {
  checkBoolean(shared, 'shared')
  return shared ? SHARED_SCOPE : service
}
