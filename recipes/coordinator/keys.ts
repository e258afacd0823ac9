/**
 * The keys of coordinators.
 *
 *     <prefix>/services/<service>/<instance>    registry
 *     <prefix>/locks/<scope>/<name>/…           mutex, and hold; see locks/hold-keys.ts
 *     <prefix>/locks/<scope>/<name>,@rw/…       read-write lock
 *     <prefix>/leaders/<scope>/<name>/…         election
 *     <prefix>/shards/<service>/<name>/…        set of shards; see shards/keys.ts
 *     <prefix>/cron/<scope>/…                   cron group
 *     <prefix>/queues/<name>/…                  queue
 *     <prefix>/semaphores/<scope>/<name>/…      semaphore
 *     <prefix>/limiters/<scope>/<name>/…        rate limiter
 *     <prefix>/config/<scope>/<name>            configuration
 *     <prefix>/topics/<name>/…                  topic
 *     <prefix>/once/<scope>/<name>              result of `once`
 *     <prefix>/locks/<scope>/<name>@once/…      mutex of `once`
 *     <prefix>/once/<service>/@losses/…         lost work; see loss-record.ts
 *     <prefix>/once/<service>/@problems/…       work that has stopped; see problem-record.ts
 *     <prefix>/once/<service>/@service/…        the service and its instances; see service-record.ts
 *
 * `<scope>` is a service or `@shared`. `<name>` is one segment, so no name lies under another.
 */

export { decodeName, encodeName, type Name } from '../core/name.js'

export const DEFAULT_PREFIX = 'conclave'

/** Scope of what belongs to no service. No service can have this name. */
export const SHARED_SCOPE = '@shared'

/** Ends the path of the mutex that a running `once` holds. No encoded name contains `@`. */
export const ONCE_SUFFIX = '@once'

/**
 * Ends the path of a read-write lock. With the comma, the grant for a shared name's further parts
 * covers it, which users have in every version.
 */
export const RW_SUFFIX = ',@rw'

/** Prefixes of the recipes, without a final slash. */
export class CoordinatorKeys {
  readonly services: string
  readonly locks: string
  readonly leaders: string
  readonly shards: string
  readonly cron: string
  readonly queues: string
  readonly semaphores: string
  readonly limiters: string
  readonly config: string
  readonly topics: string
  readonly once: string

  constructor(prefix: string) {
    this.services = `${prefix}/services`
    this.locks = `${prefix}/locks`
    this.leaders = `${prefix}/leaders`
    this.shards = `${prefix}/shards`
    this.cron = `${prefix}/cron`
    this.queues = `${prefix}/queues`
    this.semaphores = `${prefix}/semaphores`
    this.limiters = `${prefix}/limiters`
    this.config = `${prefix}/config`
    this.topics = `${prefix}/topics`
    this.once = `${prefix}/once`
  }
}
