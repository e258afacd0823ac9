/** The options that free a session's keys as soon as its process has ended. */

import {
  checkInteger,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'

/**
 * What frees the keys of a process that has died. The TTL applies in every case.
 *
 * - `expiry`: only the TTL.
 * - `exit`: also the end of the process, if it has a direct connection to a member.
 * - `disconnect`: also broken connections through a proxy. `signal` can then abort too late.
 *
 * A connection is direct if the member sees the same addresses and ports as the client, on four
 * connections at once. An endpoint at which only the source port has ever differed, as with `ssh
 * -L`, counts as a proxy for the life of the client.
 *
 * The operating system frees the memory of a process before it closes its sockets, so a large
 * process takes longer. If it resets the connection instead, as it does for a process that dies
 * with unread data, the TTL applies. A queue item that kills its worker also reaches the next
 * worker sooner.
 *
 * The TTL also applies after `client.close()`, on etcd, through `conclave grpc-proxy`, and on
 * members with `--enable-lifelines=false`. A pause of the process, or the restart of a member,
 * frees no keys early.
 *
 * With `disconnect`, a proxy that closes the connections of a running process frees its keys.
 * `signal` aborts first only if the process notices that within `releaseDelayMs`, which it cannot
 * if its event loop is blocked, or if the proxy closes only the members' side. An HTTP/2 sidecar
 * counts as a proxy, so its stream timeout can end a session.
 */
export type ReleaseOn = 'expiry' | 'exit' | 'disconnect'

/**
 * When the keys of a process that has died are freed.
 *
 * A recipe that gets a session or a session source refuses these options. A partitioner uses those
 * of its group.
 */
export interface ReleaseOptions {
  /**
   * `exit` frees a dead process's keys at once if it had a direct connection, and `disconnect` also
   * through a proxy. Default: `expiry`, which waits for the TTL; `exit` for registrations and group
   * members.
   *
   * See {@link ReleaseOn} for the conditions and the risks.
   */
  readonly releaseOn?: ReleaseOn | undefined
  /**
   * Delay between the end of a process's connection and the release by `releaseOn`, in whole
   * milliseconds up to 60,000. Default: 0, or 50 through a proxy.
   *
   * If the lease expires first, its keys are freed then. Has no effect with `expiry`.
   */
  readonly releaseDelayMs?: number | undefined
}

/** The checks of the {@link ReleaseOptions}. */
export const RELEASE_OPTIONS: OptionTable<ReleaseOptions> = {
  releaseOn: true,
  releaseDelayMs: true,
}

/** Marks options whose `releaseOn` is a recipe's default, which the program has not asked for. */
export const IS_DEFAULT = Symbol.for('conclave.release-by-default')

/**
 * Like {@link pickReleaseOptions}, for recipes whose keys return by themselves if they are removed
 * by mistake.
 */
export function defaultToExit(options: ReleaseOptions): ReleaseOptions {
  const picked = pickReleaseOptions(options)
  return { ...(!picked.releaseOn && { releaseOn: 'exit', [IS_DEFAULT]: true }), ...picked }
}

/** Whether the members are asked to revoke the lease when the process ends. */
export function isBound({ releaseOn = 'expiry' }: ReleaseOptions): boolean {
  return releaseOn !== 'expiry'
}

const DELAY_MS_MAX = 60_000

/**
 * Checks the release options among a recipe's options, and returns those that are set.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function pickReleaseOptions({ releaseOn, releaseDelayMs }: ReleaseOptions): ReleaseOptions {
  if (![undefined, 'expiry', 'exit', 'disconnect'].includes(releaseOn))
    throw invalidArgument(
      `releaseOn must be 'expiry', 'exit' or 'disconnect', not ${describeValue(releaseOn)}.`,
    )
  if (releaseDelayMs !== undefined) checkInteger(releaseDelayMs, 'releaseDelayMs', 0, DELAY_MS_MAX)
  return {
    ...(releaseOn !== undefined && { releaseOn }),
    ...(releaseDelayMs !== undefined && { releaseDelayMs }),
  }
}

/** @throws {ConclaveError} `invalid-argument` if a release option is set for an existing session. */
export function rejectReleaseOptions(options: ReleaseOptions): void {
  const [name] = Object.keys(pickReleaseOptions(options))
  if (name !== undefined)
    throw invalidArgument(
      `${name} cannot be set for an existing session or session source. Pass it to Session.create() or new SessionSource() instead.`,
    )
}
