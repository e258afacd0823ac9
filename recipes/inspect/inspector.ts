/** The read model for programs and the `conclave` command: locks, leaders, shards, services, jobs, queues. */

import type { Keyspace, RequestOptions } from '../../client/index.js'
import {
  type AnyOptionTable,
  checkInteger,
  checkOptions,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../client/internal.js'
import { DEFAULT_PREFIX } from '../coordinator/keys.js'
import { checkName, checkNotEmpty, checkSegment } from '../core/checks/names.js'
import { checkClient } from '../core/checks/values.js'
import { REQUEST_OPTIONS } from '../core/session/options.js'
import type { Cron } from '../cron/cron.js'
import type { DeadLetter } from '../queue/manage/dead-letters.js'
import { Queue } from '../queue/queue.js'
import type { QueueKeys } from '../queue/store/keys.js'
import type { Listed, Slice } from './catalog.js'
import { listElections, readElection } from './elections.js'
import { JobReader } from './jobs.js'
import { forgetService } from './known-services.js'
import { LockReader } from './locks.js'
import { listDead, listDeadErrors } from './queue/dead.js'
import { listFinished, readDetails } from './queue/details.js'
import { listGroups } from './queue/groups.js'
import { listItems } from './queue/items.js'
import { readStats } from './queue/stats.js'
import { QueueReader } from './queues.js'
import { Reader } from './reader.js'
import { ServiceReader } from './services.js'
import { listShardSets, listShards } from './shards.js'
import type {
  Contender,
  CronGroupSummary,
  DeadLetterError,
  HistoryPage,
  InspectorPage,
  InstanceSummary,
  ItemDetails,
  ItemGroupSummary,
  JobSummary,
  LockSummary,
  QueuedItem,
  QueueStats,
  QueueSummary,
  ServiceSummary,
  ShardSetSummary,
  ShardsPage,
  ShownValue,
} from './summaries.js'

/** Options for an {@link Inspector}. */
export interface InspectorOptions {
  /** The option `prefix` of the Coordinators. Default: `conclave`. */
  readonly prefix?: string | undefined
}

/** Options for a question to an {@link Inspector}. `timeoutMs` applies to each of its requests. */
export interface InspectOptions extends RequestOptions {
  /** Revision whose state to show. Default: the current state. */
  readonly revision?: number | undefined
}

/** Options for a list of an {@link Inspector}. */
export interface InspectListOptions extends InspectOptions {
  /** Upper bound on the items, from 1 to 1000. Default: 50. */
  readonly limit?: number | undefined
  /** `next` of the previous page. */
  readonly after?: string | undefined
  /**
   * Lists only rows whose name or id contains this text, in any case. It also compares the group and
   * error of an item or a dead letter, an item's value of up to 512 bytes, and a run's outcome and
   * error. A page may then be empty although `next` is set.
   */
  readonly filter?: string | undefined
}

const OPTIONS: OptionTable<InspectorOptions> = { prefix: checkName }
const READ_OPTIONS: OptionTable<InspectOptions> = { ...REQUEST_OPTIONS, revision: true }
const LIST_OPTIONS: OptionTable<InspectListOptions> = {
  ...READ_OPTIONS,
  limit: true,
  after: true,
  filter: true,
}
const JOBS_OPTIONS = { ...LIST_OPTIONS, group: true } as const
const DEAD_OPTIONS = { ...LIST_OPTIONS, pattern: true } as const
const RELEASE_OPTIONS = { ...REQUEST_OPTIONS, fencingToken: true } as const

const LIMIT = 50
const LIMIT_MAX = 1_000

/**
 * Reads locks, leaders, shards, services, jobs and queues. Lists have the recipes of Coordinators first,
 * then those made without one, and leave out keys that the user may not read. It holds nothing, and
 * needs no `close()`.
 *
 * A name is one that a list shows, its last segments if they are unambiguous, a key prefix, or
 * `./<key prefix>` for nothing but that. Methods fail with `not-found` for an unknown name,
 * `invalid-argument` for an ambiguous one, and `compacted` for a revision that is no longer kept.
 *
 * @example
 * const inspector = new Inspector(client)
 * for (const { name, holders, waiting } of (await inspector.locks()).items)
 *   console.log(name, 'is held by', holders[0]?.owner, 'with', waiting, 'waiting')
 */
export class Inspector {
  readonly client: Keyspace
  readonly prefix: string

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, options: InspectorOptions = {}) {
    checkClient(client)
    checkOptions(options, OPTIONS)
    const { prefix = DEFAULT_PREFIX } = options
    this.client = client
    this.prefix = prefix
  }

  /** Lists the locks that are held, including those of `etcdctl lock` and of Go programs. */
  locks(options: InspectListOptions = {}): Promise<InspectorPage<LockSummary>> {
    return this.#list(options, (reader, slice) => new LockReader(reader, 'lock').list(slice))
  }

  /** Returns the holders and waiters of a lock. A free lock is `not-found`. */
  async lock(name: string, options: InspectOptions = {}): Promise<LockSummary> {
    return new LockReader(this.#read(name, options), 'lock').get(name)
  }

  /**
   * Takes a lock from its holders by deleting their keys. The next waiter gets it at once, while a
   * former holder may still be working: only fencing tokens protect a resource from that.
   *
   * @param options.fencingToken releases only the holder with this token. Default: all holders.
   * @returns the holders that lost the lock.
   * @throws {ConclaveError} `failed-precondition`: the first key was not written by a lock;
   *   `permission-denied`, ….
   */
  async releaseLock(
    name: string,
    options: RequestOptions & { readonly fencingToken?: number | undefined } = {},
  ): Promise<Contender[]> {
    const locks = new LockReader(this.#read(name, options, RELEASE_OPTIONS), 'lock')
    const { fencingToken } = options
    if (fencingToken !== undefined) checkInteger(fencingToken, 'fencingToken', 1)
    const released: Contender[] = []
    for (const holder of (await locks.get(name)).holders)
      if (holder.fencingToken === (fencingToken ?? holder.fencingToken))
        if (await locks.release(holder)) released.push(holder)
    return released
  }

  /**
   * Lists the elections. The holder is the leader, and the waiters are the other candidates. Those whose
   * leaders keep failing are listed even between two terms.
   */
  leaders(options: InspectListOptions = {}): Promise<InspectorPage<LockSummary>> {
    return this.#list(options, (reader, slice) => listElections(reader, slice))
  }

  /** Returns the leader and the other candidates of an election. */
  async leader(name: string, options: InspectOptions = {}): Promise<LockSummary> {
    return readElection(this.#read(name, options), name)
  }

  /** Lists the sets of shards with the share of each instance. Large sets make a page shorter. */
  shardSets(options: InspectListOptions = {}): Promise<InspectorPage<ShardSetSummary>> {
    return this.#list(options, listShardSets)
  }

  /** Lists the shards of a set by name, with their owners. `filter` also compares the owner. */
  async shards(set: string, options: InspectListOptions = {}): Promise<ShardsPage> {
    checkNotEmpty(set, 'set')
    return this.#list(options, (reader, slice) => listShards(reader, set, slice))
  }

  /**
   * Lists the services, those without instances last. That of a Coordinator stays until
   * {@link forgetService} if its last instance has died, or if it has an address.
   */
  services(options: InspectListOptions = {}): Promise<InspectorPage<ServiceSummary>> {
    return this.#list(options, (reader, slice) => new ServiceReader(reader).list(slice))
  }

  /**
   * Removes a service without instances from the lists and from `conclave doctor`, until an instance
   * starts again. Its jobs, queues and other keys stay. Of a service that still runs, it forgets only
   * the names in `unserved`.
   *
   * @throws {ConclaveError} `failed-precondition`: it runs, and has no such name; `not-found`,
   *   `permission-denied`, ….
   */
  async forgetService(name: string, options: RequestOptions = {}): Promise<void> {
    return forgetService(this.#read(name, options, REQUEST_OPTIONS), name)
  }

  /** Lists the registered instances of a service, by id. A service without any is `not-found`. */
  async instances(
    service: string,
    options: InspectListOptions = {},
  ): Promise<InspectorPage<InstanceSummary>> {
    checkNotEmpty(service, 'service')
    return this.#list(options, (reader, slice) =>
      new ServiceReader(reader).listInstances(service, slice),
    )
  }

  /** Lists the cron groups. A Coordinator has one for its service, and one for shared jobs. */
  cronGroups(options: InspectListOptions = {}): Promise<InspectorPage<CronGroupSummary>> {
    return this.#list(options, (reader, slice) => new JobReader(reader).listGroups(slice))
  }

  /** Lists the jobs of all groups, or of `options.group`. */
  jobs(
    options: InspectListOptions & { readonly group?: string | undefined } = {},
  ): Promise<InspectorPage<JobSummary>> {
    const read = (reader: Reader, slice: Slice) => {
      if (options.group !== undefined) checkNotEmpty(options.group, 'group')
      return new JobReader(reader).list(options.group, slice)
    }
    return this.#list(options, read, JOBS_OPTIONS)
  }

  /** Returns a job with its state and its last run. */
  async job(name: string, options: InspectOptions = {}): Promise<JobSummary> {
    return new JobReader(this.#read(name, options)).get(name)
  }

  /** Lists the finished runs of a job, newest first, with their failures and logs, and the ticks that did not run. */
  async runs(job: string, options: InspectListOptions = {}): Promise<HistoryPage> {
    checkNotEmpty(job, 'job')
    return this.#list(options, (reader, slice) => new JobReader(reader).listRuns(job, slice))
  }

  /**
   * Returns what is needed to trigger, pause or remove a job: a `Cron` that is not started, the
   * job's name in it, and the name that lists show.
   */
  async openJob(
    name: string,
    options: RequestOptions = {},
  ): Promise<{ readonly cron: Cron; readonly job: string; readonly name: string }> {
    return new JobReader(this.#read(name, options, REQUEST_OPTIONS)).openJob(name)
  }

  /** @internal Runs what is left of a failed, missed or skipped row of a job's history. */
  async rerun(name: string, id: string, options: RequestOptions = {}) {
    const jobs = new JobReader(this.#read(name, options, REQUEST_OPTIONS))
    const [opened, row] = await Promise.all([jobs.openJob(name), jobs.getRepairable(name, id)])
    return { name: opened.name, runs: await opened.cron.rerun(opened.job, row, options) }
  }

  /** Returns a `Cron` for a group. It is not started. */
  async openCronGroup(name: string, options: RequestOptions = {}): Promise<Cron> {
    return new JobReader(this.#read(name, options, REQUEST_OPTIONS)).openGroup(name)
  }

  /** Lists the queues that have keys. An empty queue without consumers may have none. */
  queues(options: InspectListOptions = {}): Promise<InspectorPage<QueueSummary>> {
    return this.#list(options, (reader, slice) => new QueueReader(reader).list(slice))
  }

  /** Returns the depth, age and state of a queue. */
  async queue(name: string, options: InspectOptions = {}): Promise<QueueSummary> {
    return new QueueReader(this.#read(name, options)).get(name)
  }

  /**
   * Lists the items of a queue, oldest first, then those that wait for their group. With more than
   * 10,000, they come by state, and about in the order of delivery.
   */
  async items(queue: string, options: InspectListOptions = {}): Promise<InspectorPage<QueuedItem>> {
    return this.#listIn(queue, options, listItems)
  }

  /**
   * Lists the dead letters of a queue, by id. Values of up to 16 KiB are included as text.
   *
   * @param options.pattern lists only the letters that {@link deadLetterErrors} counts under this
   *   `pattern`. Default: all letters.
   */
  async deadLetters(
    queue: string,
    options: InspectListOptions & { readonly pattern?: string | undefined } = {},
  ): Promise<InspectorPage<DeadLetter<string> & ShownValue>> {
    const list = (reader: Reader, keys: QueueKeys, slice: Slice) => {
      const { pattern } = options
      if (pattern !== undefined && pattern !== '') checkNotEmpty(pattern, 'pattern')
      return listDead(reader, keys, slice, pattern)
    }
    return this.#listIn(queue, options, list, DEAD_OPTIONS)
  }

  /**
   * Counts the first 10,000 dead letters of a queue by error, the most frequent first. Errors that
   * differ only in ids and addresses count as one.
   */
  async deadLetterErrors(
    queue: string,
    options: InspectListOptions = {},
  ): Promise<InspectorPage<DeadLetterError>> {
    return this.#listIn(queue, options, listDeadErrors)
  }

  /** Lists the items that `keep.done` has kept, newest first; by id if there are more than 10,000. */
  async finishedItems(
    queue: string,
    options: InspectListOptions = {},
  ): Promise<InspectorPage<ItemDetails>> {
    return this.#listIn(queue, options, listFinished)
  }

  /** Lists the groups that have items. A `filter` that is a group's whole name finds only that one. */
  async itemGroups(
    queue: string,
    options: InspectListOptions = {},
  ): Promise<InspectorPage<ItemGroupSummary>> {
    return this.#listIn(queue, options, listGroups)
  }

  /** Returns an item in any state, with its progress, result or failure. An unknown id is `not-found`. */
  async item(queue: string, id: string, options: InspectOptions = {}): Promise<ItemDetails> {
    const reader = this.#read(queue, options)
    checkSegment(id, 'id')
    return readDetails(reader, await new QueueReader(reader).resolve(queue), id)
  }

  /**
   * Returns the limits and workers of a queue, and their throughput in the last 10 s. Where the
   * history lacks that time, as on etcd, it measures for 1 s.
   */
  async queueStats(name: string, options: InspectOptions = {}): Promise<QueueStats> {
    const reader = this.#read(name, options)
    return readStats(reader, await new QueueReader(reader).resolve(name))
  }

  /** Returns a `Queue` with the JSON codec, to pause or purge it, or to requeue its dead letters. */
  async openQueue(name: string, options: RequestOptions = {}): Promise<Queue<unknown>> {
    const keys = await new QueueReader(this.#read(name, options, REQUEST_OPTIONS)).resolve(name)
    return new Queue(this.client, keys.name)
  }

  #listIn<T>(
    queue: string,
    options: InspectListOptions,
    list: (reader: Reader, keys: QueueKeys, slice: Slice) => Promise<Listed<T>>,
    names?: AnyOptionTable,
  ): Promise<InspectorPage<T>> {
    checkNotEmpty(queue, 'queue')
    return this.#list(
      options,
      async (reader, slice) => list(reader, await new QueueReader(reader).resolve(queue), slice),
      names,
    )
  }

  #read(name: string, options: InspectOptions, names: AnyOptionTable = READ_OPTIONS): Reader {
    checkNotEmpty(name, 'name')
    return this.#createReader(options, names)
  }

  #createReader(options: InspectOptions, names: AnyOptionTable): Reader {
    checkOptions(options, names)
    if (options.revision !== undefined) checkInteger(options.revision, 'revision', 1)
    return new Reader(this.client, this.prefix, options)
  }

  async #list<Page extends Listed<unknown>>(
    options: InspectListOptions,
    read: (reader: Reader, slice: Slice) => Promise<Page>,
    names: AnyOptionTable = LIST_OPTIONS,
  ): Promise<Page & Omit<InspectorPage<never>, 'items'>> {
    const reader = this.#createReader(options, names)
    const { limit = LIMIT, after, filter = '' } = options
    if (filter !== '') checkNotEmpty(filter, 'filter')
    checkInteger(limit, 'limit', 1, LIMIT_MAX)
    const slice = { limit, filter, after: after === undefined ? undefined : decodeCursor(after) }
    const page = await read(reader, slice)
    const { revision, isPartial } = reader
    return { ...page, next: page.next && encodeCursor(page.next), revision, isPartial }
  }
}

/** A cursor is safe in a URL and on a command line, whatever the names contain. */
function encodeCursor(position: string): string {
  return Buffer.from(position).toString('base64url')
}

function decodeCursor(cursor: unknown): string {
  const position = typeof cursor === 'string' ? Buffer.from(cursor, 'base64url').toString() : ''
  if (position !== '' && encodeCursor(position) === cursor) return position
  throw invalidArgument(`after must be the value next of a page, not ${describeValue(cursor)}.`)
}
