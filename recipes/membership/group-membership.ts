/**
 * Group membership: members with an id and a payload, and a list of them that is kept up to date.
 */

import {
  type CacheWait,
  type Compare,
  ConclaveError,
  type ConsistentRead,
  json,
  type Keyspace,
  type KeyValue,
  type PresentRead,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkBoolean,
  checkOptions,
  type Known,
  type Listener,
  type OptionTable,
  TypedEvents,
} from '../../client/internal.js'
import { checkName, checkSegment } from '../core/checks/names.js'
import { checkClient, checkCodec } from '../core/checks/values.js'
import { NotHeldError } from '../core/errors.js'
import {
  createEmittingListener,
  FAILURE_EVENTS,
  FailureReporter,
  logListenerErrors,
} from '../core/failure-reporter.js'
import { Scope } from '../core/scope/scope.js'
import { defaultToExit, RELEASE_OPTIONS } from '../core/session/release-options.js'
import {
  resolveSessionSource,
  type SessionSourceOptions,
} from '../core/session/resolve-session-source.js'
import type { SessionSource } from '../core/session/source.js'
import { WAIT_OPTIONS, type WaitOptions } from '../core/waiting/limits.js'
import { CLOSE_TIMEOUT_MS } from '../core/waiting/time-limit.js'
import { type GroupEvents, GroupMember } from './group-member.js'
import { type MemberChange, MemberList } from './member-list.js'
import { PersistentNode } from './persistent-node.js'

/** Options for a {@link GroupMembership}. */
export interface GroupOptions<T> extends SessionSourceOptions {
  /** Id of this process in the group. Required to join. Must not be empty or contain `/`. */
  readonly memberId?: string | undefined
  /** Encoding of payloads. Default: JSON. */
  readonly codec?: ValueCodec<T> | undefined
  /**
   * Whether to replace a member with the same id at once, instead of waiting until it leaves.
   * Default: false.
   */
  readonly takeOver?: boolean | undefined
}

const OPTIONS: OptionTable<GroupOptions<unknown>> = {
  memberId: checkSegment,
  codec: true,
  takeOver: checkBoolean,
  sessions: true,
  ttlSeconds: true,
  ...RELEASE_OPTIONS,
}

const READ_OPTIONS: OptionTable<ConsistentRead> = {
  consistent: true,
  signal: true,
  timeoutMs: true,
}

const EVENTS: Known<keyof GroupEvents<unknown>> = {
  join: true,
  leave: true,
  update: true,
  present: true,
  absent: true,
  ...FAILURE_EVENTS,
}

/**
 * A group of processes that see each other join, leave and change their payloads.
 *
 * Each member has a `PersistentNode`, which keeps the key `<name>/<memberId>` on the lease of the
 * member's session. Keys with a further `/` after `<name>/` do not belong to the group. The list of
 * members is a cache of the keys. It is loaded on the first call to {@link ready} or
 * {@link members}, or when the first listener for `join`, `leave` or `update` is added.
 *
 * Each listener gets every change once, in revision order. A member whose key is replaced before
 * its old lease expires has not left, and no event is emitted.
 *
 * @example
 * const group = new GroupMembership<{ zone: string }>(client, 'workers', { memberId: 'w-1' })
 * group.on('join', ({ member }) => console.log(member.id, 'joined with', member.payload))
 * group.on('leave', ({ member }) => console.log(member.id, 'left'))
 * await group.join({ zone: 'eu-1' })
 * await group.ready()
 * console.log(group.members().map(({ id }) => id))
 * await group.close()
 */
export class GroupMembership<T = unknown> implements AsyncDisposable {
  readonly client: Keyspace
  readonly name: string
  readonly memberId: string | undefined
  /** @internal Called once the key of a leave is gone, when {@link isAbsent} may have changed. */
  readonly leaveListeners = new Set<() => void>()
  readonly #events: TypedEvents<GroupEvents<T>>
  readonly #codec: ValueCodec<T>
  readonly #prefix: string
  readonly #sessions: SessionSource
  readonly #ownsSessions: boolean
  readonly #takeOver: boolean
  #node: PersistentNode<T> | undefined
  /** The node that was last present, and its token. */
  #last: { readonly node: PersistentNode<T>; readonly fencingToken: number } | undefined
  /** The `joinedAt` of a key that this process has left, while the list still has that key. */
  #leftJoinedAt: number | undefined
  /** Settles when the key of the last membership has been deleted. The next `join` waits for it. */
  #leaving: Promise<void> = Promise.resolve()
  #memberList: MemberList<T> | undefined
  /** Failures to join. */
  readonly #failureReporter: FailureReporter
  readonly #listFailureReporter: FailureReporter
  #closing: Promise<void> | undefined
  readonly #scope: Scope

  /**
   * Creates the group without sending anything.
   *
   * @param name must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, name: string, options: GroupOptions<T> = {}) {
    checkClient(client)
    checkOptions(options, OPTIONS)
    const { memberId, codec = json<T>(), takeOver = false } = options
    checkName(name, 'The name of a group')
    checkCodec(codec, ['encode', 'decode'])
    const { sessions, ownsSessions } = resolveSessionSource(client, options, defaultToExit)
    this.client = client
    this.name = name
    this.#scope = new Scope(client, name)
    this.#events = new TypedEvents(
      EVENTS,
      logListenerErrors(client, `the group '${name}'`),
      this.#scope.work,
    )
    this.memberId = memberId
    this.#codec = codec
    this.#prefix = `${name}/`
    this.#takeOver = takeOver
    this.#ownsSessions = ownsSessions
    this.#sessions = sessions
    const listener = createEmittingListener(this.#events)
    this.#failureReporter = new FailureReporter(client, `Joining the group '${name}'`, listener)
    this.#listFailureReporter = new FailureReporter(
      client,
      `Listing the members of '${name}'`,
      listener,
    )
  }

  /** Whether this process is in the group. False as soon as the lease deadline has passed. */
  get joined(): boolean {
    return this.#node?.present ?? false
  }

  /** Revision at which this process joined. Undefined if it is not in the group. */
  get fencingToken(): number | undefined {
    return this.#node?.fencingToken
  }

  /**
   * Returns transaction conditions that fail once this process is no longer in the group.
   *
   * @throws {NotHeldError} if it is not in the group.
   */
  guard(): Compare[] {
    if (this.#node === undefined) throw new NotHeldError(`The membership in '${this.name}'`)
    return this.#node.guard()
  }

  /**
   * Adds a listener. The first listener for `join`, `leave` or `update` starts loading the list.
   * Members in the first list are not reported as events: get them from {@link members}.
   */
  on<K extends keyof GroupEvents<T>>(name: K, listener: Listener<GroupEvents<T>[K]>): this {
    this.#events.on(name, listener)
    if (name === 'join' || name === 'leave' || name === 'update') this.#getMemberList()
    return this
  }

  /** Removes a listener. */
  off<K extends keyof GroupEvents<T>>(name: K, listener: Listener<GroupEvents<T>[K]>): this {
    this.#events.off(name, listener)
    return this
  }

  /**
   * Joins the group, and rejoins after every loss until {@link leave}. If the wait fails, this
   * process keeps trying to join in the background, and the error has `outcomeUnknown`.
   *
   * @throws {ConclaveError} `failed-precondition`: already joined, or no `memberId`;
   *   `deadline-exceeded`, with a `TakenError` as its cause if another member has the id;
   *   `cancelled`, `permission-denied`, `closed`, ….
   */
  async join(payload: T, options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    this.#checkOpen()
    if (this.memberId === undefined)
      throw new ConclaveError(
        'failed-precondition',
        `Cannot join '${this.name}' without an id. Set the option memberId.`,
      )
    if (this.#node !== undefined)
      throw new ConclaveError(
        'failed-precondition',
        `Already joined '${this.name}'. Call update() to change the payload.`,
      )
    const node = this.#createNode(this.memberId, payload)
    this.#node = node
    await this.#leaving.catch(() => {})
    await node.start(options)
  }

  /**
   * Changes this process's payload.
   *
   * @throws {ConclaveError} `failed-precondition`: not joined. Otherwise the same as {@link join}.
   */
  async update(payload: T, options: WaitOptions = {}): Promise<void> {
    checkOptions(options, WAIT_OPTIONS)
    this.#checkOpen()
    if (this.#node === undefined)
      throw new ConclaveError('failed-precondition', `Not in '${this.name}'. Call join() first.`)
    await this.#node.update(payload, options)
  }

  /**
   * Leaves the group. Does nothing if this process has not joined. Resolves after 3 s if the
   * cluster does not respond; the other members then see it leave when its lease expires.
   */
  async leave(): Promise<void> {
    if (this.#node !== undefined) this.#leaving = this.#leave(this.#node)
    await this.#leaving
  }

  /**
   * Waits for the first list of members, and returns its revision. If the wait fails, the list
   * keeps loading in the background.
   *
   * @throws {ConclaveError} `permission-denied`, `too-many-keys`, `closed`, ….
   */
  async ready(options: CacheWait = {}): Promise<number> {
    checkOptions(options, WAIT_OPTIONS)
    const list = this.#getMemberList()
    await list.ready(options)
    return list.revision
  }

  /** Revision of the list; 0 before it is {@link ready}. */
  get revision(): number {
    return this.#memberList?.revision ?? 0
  }

  /**
   * Returns the members, sorted by id. With `consistent`, the list is at least as recent as the
   * call.
   *
   * If the list cannot be read (`permission-denied`, `too-many-keys`), the group emits `error`,
   * keeps the last list, and requests a new one after a delay of up to 5 s. Until then, a call with
   * `consistent` fails.
   *
   * @throws {ConclaveError} `failed-precondition`: the list is not {@link ready}. With
   *   `consistent`, also the errors of the read.
   */
  members(options?: PresentRead): GroupMember<T>[]
  members(options: ConsistentRead): Promise<GroupMember<T>[]>
  members(options?: PresentRead | ConsistentRead): GroupMember<T>[] | Promise<GroupMember<T>[]> {
    checkOptions(options ?? {}, READ_OPTIONS)
    const list = this.#getMemberList()
    return options?.consistent === true ? list.readMembers(options) : list.members()
  }

  /**
   * Leaves the group and stops updating the list. Idempotent. Throws the same errors as
   * {@link leave}.
   */
  close(): Promise<void> {
    this.#closing ??= this.#scope.work.finishAfter(0, () => this.#close())
    return this.#closing
  }

  /** @internal Whether the list has this process, which has lost, left or not yet got its place. */
  get isAbsent(): boolean {
    const member = this.joined ? undefined : this.#findOwnMember()
    if (member === undefined) return false
    if (member.joinedAt === this.#leftJoinedAt) return true
    const node = this.#node
    return (
      node !== undefined && (this.#last?.node === node || node.ownLeases.includes(member.leaseId))
    )
  }

  /** @internal Whether the list shows a join of this process whose response is still to come. */
  get isAboutToJoin(): boolean {
    if (this.#node === undefined || !this.isAbsent) return false
    return this.#findOwnMember()?.leaseId === this.#sessions.current?.id
  }

  /** @internal */
  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#memberList?.close()
    try {
      await this.leave()
    } finally {
      if (this.#ownsSessions) await this.#sessions.close()
    }
  }

  async #leave(node: PersistentNode<T>): Promise<void> {
    const { clock } = this.client
    const endMs = clock.now() + CLOSE_TIMEOUT_MS
    const earlier = this.#leaving.catch(() => {})
    if (this.isAbsent) this.#markAsLeft(node)
    this.#node = undefined
    try {
      await node.close()
    } finally {
      // Without a connection, the key stays until its deletion is confirmed or its lease is lost.
      if (node.present) node.on('absent', () => void this.#finishLeave(node, CLOSE_TIMEOUT_MS))
      else await this.#finishLeave(node, endMs - clock.now())
    }
    await earlier
  }

  /** Lets the list show that the node's key is gone, so that a partitioner's move comes from it. */
  async #finishLeave(node: PersistentNode<T>, timeoutMs: number): Promise<void> {
    const shouldWait = this.leaveListeners.size > 0 && this.#sessions.current !== undefined
    const isListCurrent = shouldWait && (await this.#memberList!.reaches(node.revision, timeoutMs))
    // In a current list, a key on an own lease belongs to another group on the same session.
    this.#markAsLeft(node, isListCurrent ? [] : node.ownLeases)
    for (const listener of this.leaveListeners) listener()
  }

  /** Remembers that the listed key is no longer this process's, if the node has had that key. */
  #markAsLeft(node: PersistentNode<T>, leases = node.ownLeases): void {
    const member = this.#findOwnMember()
    const token = this.#last?.node === node ? this.#last.fencingToken : 0
    if (member !== undefined && (member.joinedAt <= token || leases.includes(member.leaseId)))
      this.#leftJoinedAt = member.joinedAt
  }

  #createNode(id: string, payload: T): PersistentNode<T> {
    const node = new PersistentNode<T>(this.client, this.#prefix + id, payload, {
      sessions: this.#sessions,
      codec: this.#codec,
      takeOver: () => this.#takeOver,
    })
    node.on('present', (event) => {
      this.#last = { node, ...event }
      this.#leftJoinedAt = undefined
      this.#events.emit('present', event)
    })
    node.on('absent', (event) => {
      // The lease was lost during a leave, so others may own the keys before the list shows it.
      if (this.#node !== node && this.#sessions.current === undefined) this.#markAsLeft(node)
      this.#events.emit('absent', event)
    })
    node.on('error', (error) => this.#failureReporter.reportFailure(error))
    node.on('reconnected', () => this.#failureReporter.reportRecovery())
    return node
  }

  #getMemberList(): MemberList<T> {
    this.#checkOpen()
    this.#memberList ??= new MemberList<T>(this.client, {
      prefix: this.#prefix,
      toMember: (kv) => this.#toMember(kv),
      onChange: (change) => this.#emitChange(change),
      failureReporter: this.#listFailureReporter,
    })
    return this.#memberList
  }

  /** Returns the listed member that has the id of this process. */
  #findOwnMember(): GroupMember<T> | undefined {
    if (this.isClosed || this.memberId === undefined) return undefined
    return this.#memberList?.get(this.memberId)
  }

  #toMember(kv: KeyValue): GroupMember<T> | undefined {
    const id = kv.keyString.slice(this.#prefix.length)
    return id === '' || id.includes('/') ? undefined : new GroupMember(id, kv, this.#codec)
  }

  #emitChange({ before, after, revision, synthetic }: MemberChange<T>): void {
    const isSame = before?.joinedAt === after?.joinedAt
    const details = { revision, synthetic }
    if (!isSame && before?.joinedAt === this.#leftJoinedAt && before?.id === this.memberId)
      this.#leftJoinedAt = undefined
    if (before !== undefined && !isSame) this.#events.emit('leave', { member: before, ...details })
    if (after !== undefined && !isSame) this.#events.emit('join', { member: after, ...details })
    if (before === undefined || after === undefined || !isSame) return
    if (Buffer.compare(before.bytes, after.bytes) !== 0)
      this.#events.emit('update', { member: after, previous: before, ...details })
  }

  #checkOpen(): void {
    if (this.#closing !== undefined)
      throw new ConclaveError('closed', `The group '${this.name}' is closed. Create a new one.`)
  }
}
