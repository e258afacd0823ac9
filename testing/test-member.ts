/** A member of a test cluster, which can be restarted. */

import { ConclaveError } from '../client/errors.js'
import { type MemberOptions, resolveConfig } from '../server/config/config.js'
import { throwServerError, toServerError } from '../server/host/server-error.js'
import type { Member } from '../server/member/member.js'
import { TestMemberProcess, type TestMemberProcessDependencies } from './test-member-process.js'

/** A member or process on the network of a test cluster. */
export interface Place {
  readonly name: string
}

/** A member of a {@link TestCluster}. */
export interface TestMember extends Place {
  /** Client URL, reachable through the cluster's transports. */
  readonly endpoint: string
  /** Whether the member is running, even if it is paused. */
  readonly isUp: boolean
  readonly isPaused: boolean
  /**
   * Whether the member considers itself the leader. An isolated leader steps down after an
   * election timeout.
   */
  readonly isLeader: boolean
  /** The error that ended the member, if it has failed since its last start. */
  readonly failure: Error | undefined
  /**
   * Ends the member, as SIGKILL does. Its connections break, and its disk keeps the written data.
   * Does nothing if the member is down.
   */
  kill(): Promise<void>
  /**
   * Stops the member gracefully, as SIGTERM does: a leader transfers its leadership. Resumes a
   * paused member. Does nothing if the member is down.
   */
  stop(): Promise<void>
  /**
   * Starts the member with its existing data. Stops it first if it is up. Resolves when it accepts
   * calls, possibly before it knows a leader.
   */
  restart(): Promise<void>
  /**
   * Pauses the member, as SIGSTOP does. Its connections stay open, but calls get no response.
   *
   * @throws {ConclaveError} `failed-precondition` if the member is down.
   */
  pause(): void
  /**
   * Resumes the member. Runs the timers that expired and the calls that arrived in the meantime.
   */
  resume(): void
}

/** Implements {@link TestMember}. */
export class RestartableMember implements TestMember {
  readonly name: string
  readonly endpoint: string
  readonly #deps: TestMemberProcessDependencies
  readonly #options: MemberOptions
  #process: TestMemberProcess | undefined
  #failure: Error | undefined

  constructor(
    name: string,
    endpoint: string,
    deps: TestMemberProcessDependencies,
    options: MemberOptions,
  ) {
    this.name = name
    this.endpoint = endpoint
    this.#deps = deps
    this.#options = options
  }

  /** The running member. Undefined while it is down or opening its data. */
  get member(): Member | undefined {
    return this.#process?.member
  }

  get isUp(): boolean {
    return this.member !== undefined
  }

  get isPaused(): boolean {
    return this.#process?.clock.isPaused ?? false
  }

  get isLeader(): boolean {
    return this.member?.isLeader ?? false
  }

  get failure(): Error | undefined {
    return this.#failure
  }

  /** Starts the member. @throws {ConclaveError} `closed` if it ends before it accepts calls. */
  async start(): Promise<void> {
    if (this.#process !== undefined)
      throw new ConclaveError('failed-precondition', `${this.name} is already running`)
    this.#failure = undefined
    const memberProcess = new TestMemberProcess(this.#deps, resolveConfig(this.#options))
    this.#process = memberProcess
    const ended = memberProcess.ended.then((reason) => {
      if (this.#process === memberProcess) this.#process = undefined
      this.#failure ??= reason && toServerError(reason)
      throw new ConclaveError('closed', `${this.name} stopped while it was starting`, {
        cause: reason,
      })
    })
    ended.catch(() => {})
    try {
      await Promise.race([memberProcess.start(), ended])
    } catch (error) {
      memberProcess.kill()
      throw toServerError(error)
    }
  }

  async kill(): Promise<void> {
    const memberProcess = this.#process
    this.#process = undefined
    memberProcess?.kill()
  }

  async stop(): Promise<void> {
    const memberProcess = this.#process
    memberProcess?.clock.resume()
    await Promise.race([memberProcess?.stop(), memberProcess?.ended]).catch(throwServerError)
    if (this.#process === memberProcess) this.#process = undefined
  }

  async restart(): Promise<void> {
    if (this.#process !== undefined) await this.stop()
    await this.start()
  }

  pause(): void {
    if (!this.isUp)
      throw new ConclaveError('failed-precondition', `${this.name} is down and cannot be paused`)
    this.#process?.clock.pause()
  }

  resume(): void {
    this.#process?.clock.resume()
  }
}
