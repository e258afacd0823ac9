/**
 * Authorizes calls that read the state of the member that receives them.
 *
 *     identify the caller -> check its permissions -> read -> confirm that nothing has changed
 *
 * The last step is necessary because a linearizable read first waits for the log, which may contain
 * a change to the caller's permissions. As in etcd, the call then fails, and the client repeats it.
 */

import { type EtcdStatus, etcdErrors } from '../../client/wire/etcd-errors.js'
import { RpcError } from '../../client/wire/status.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Member } from '../member/member.js'
import { runInTurns } from '../mvcc/steps.js'
import { type Caller, findRejection, findRejectionSteps } from '../state/auth/authorize.js'
import { type Effect, USER } from '../state/auth/effects.js'

/** Permission for one read. */
export class ReadPermit {
  readonly #member: Member
  readonly #caller: Caller
  readonly #effects: readonly Effect[]
  readonly #isEnabled: boolean
  readonly #revision: number

  /** @internal Created by {@link authorizeRead}. */
  constructor(member: Member, caller: Caller, effects: readonly Effect[]) {
    const { isEnabled, revision } = member.machine.auth
    this.#member = member
    this.#caller = caller
    this.#effects = effects
    this.#isEnabled = isEnabled
    this.#revision = revision
  }

  /**
   * Must be called after the read, before its result is sent.
   *
   * @throws userEmpty, authOldRevision or permissionDenied if permissions have changed.
   */
  confirm(): void {
    const { machine } = this.#member
    const { isEnabled, revision } = machine.auth
    if (isEnabled === this.#isEnabled && revision === this.#revision) return
    const rejection = findRejection(machine, this.#caller, this.#effects)
    if (rejection !== undefined) throw rejection.error()
  }
}

/** Rejections that may be due to a change that this member has not applied yet. */
const MAYBE_OUTDATED: readonly EtcdStatus[] = [etcdErrors.permissionDenied, etcdErrors.userNotFound]

/**
 * Checks whether the caller of a request may read.
 *
 * @throws invalidAuthToken, userEmpty (no token), authOldRevision, permissionDenied, userNotFound
 */
export async function authorizeRead(
  member: Member,
  credentials: Credentials,
  effects: readonly Effect[],
): Promise<ReadPermit> {
  for (let isUpToDate = false; ; isUpToDate = true) {
    const caller = await member.authentication.identify(credentials)
    const permit = new ReadPermit(member, caller, effects)
    const steps = findRejectionSteps(member.machine, caller, effects)
    const rejection = await runInTurns(steps, () => member.nextTurn())
    if (rejection === undefined) return permit
    if (isUpToDate || !MAYBE_OUTDATED.includes(rejection)) throw rejection.error()
    try {
      await member.readBarrier()
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      throw rejection.error()
    }
  }
}

/**
 * Returns the user of a request that changes something, so that callers without a token cannot fill
 * the log.
 *
 * @throws invalidAuthToken, userEmpty (no token)
 */
export async function identifyUser(member: Member, credentials: Credentials): Promise<Caller> {
  const caller = await member.authentication.identify(credentials)
  const rejection = findRejection(member.machine, caller, USER)
  if (rejection !== undefined) throw rejection.error()
  return caller
}
