/** Options for sessions and their validation. */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import {
  checkInteger,
  checkNotNegative,
  describeValue,
  invalidArgument,
  type OptionTable,
} from '../../../client/internal.js'
import { checkNotEmpty } from '../checks/names.js'
import { pickReleaseOptions, RELEASE_OPTIONS, type ReleaseOptions } from './release-options.js'

/** Options for a `Session`. */
export interface SessionOptions extends RequestOptions, ReleaseOptions {
  /** Time to live of the lease, in whole seconds. Default: 10. */
  readonly ttlSeconds?: number | undefined
  /**
   * Time between the abort of the signals and the earliest expiry of the lease, in milliseconds.
   * Default: a tenth of the TTL; maximum: half of it.
   *
   * The margin covers clock drift and the time it takes to stop the work. Raise it if the clocks of
   * your machines run at different speeds.
   */
  readonly marginMs?: number | undefined
  /**
   * How long a thread renews the lease while the event loop is blocked, in milliseconds; 0 starts no
   * thread. Default: 60,000, or 0 if the TTL is below 10 s.
   *
   * The time starts again whenever a callback ends, so a process in an endless loop keeps its work
   * for this long plus at most one TTL. All clients of an event loop share one thread, which takes
   * 10 to 13 MB. There is none on Deno and Bun, with a custom `transport` or `clock`, or under
   * Node's permission model without `--allow-worker`.
   */
  readonly blockedMsMax?: number | undefined
  /**
   * Name under which operators see this process as the holder of its keys. Default: a random id.
   */
  readonly owner?: string | undefined
}

/** What a source adds to the options of its sessions. */
export interface SourceTerms {
  /** A coordinator's option. Locks must not use a session that has it. */
  readonly outageMsMax?: number | undefined
  /** Upper bound on the time between two renewals, in milliseconds. Default: a third of the TTL. */
  readonly renewalMsMax?: number | undefined
}

/** The checks of the {@link RequestOptions}. */
export const REQUEST_OPTIONS: OptionTable<RequestOptions> = {
  signal: true,
  timeoutMs: true,
  metadata: true,
  requireLeader: true,
}

/** The checks of the {@link SessionOptions}. */
export const SESSION_OPTIONS: OptionTable<SessionOptions> = {
  ttlSeconds: true,
  marginMs: true,
  blockedMsMax: true,
  owner: true,
  ...RELEASE_OPTIONS,
  ...REQUEST_OPTIONS,
}

export const DEFAULT_TTL_SECONDS = 10
const DEFAULT_BLOCKED_MS_MAX = 60_000
const TTL_SECONDS_MAX = Number.MAX_SAFE_INTEGER
const OWNER_BYTES = 8

/**
 * Checks the options of a session.
 *
 * @param ttlSeconds TTL of the lease, if it is known. It limits `marginMs`.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function checkSessionOptions(options: SessionOptions, ttlSeconds = TTL_SECONDS_MAX): void {
  const { marginMs = 0, blockedMsMax = 0, owner } = options
  pickReleaseOptions(options)
  checkInteger(ttlSeconds, 'ttlSeconds', 1)
  if (!(typeof marginMs === 'number' && marginMs >= 0 && marginMs <= ttlSeconds * 500))
    throw invalidArgument(
      `marginMs must be from 0 to half of the TTL, not ${describeValue(marginMs)}.`,
    )
  checkNotNegative(blockedMsMax, 'blockedMsMax')
  if (owner !== undefined) checkNotEmpty(owner, 'owner')
}

/** Returns `blockedMsMax` or its default. A program that sets a short TTL wants work to move on quickly. */
export function getBlockedMsMax({
  blockedMsMax,
  ttlSeconds = DEFAULT_TTL_SECONDS,
}: SessionOptions): number {
  return blockedMsMax ?? (ttlSeconds < DEFAULT_TTL_SECONDS ? 0 : DEFAULT_BLOCKED_MS_MAX)
}

/** Returns those of a recipe's options that are set and apply to its sessions. */
export function pickSessionOptions(options: SessionOptions): SessionOptions {
  const names = Object.keys(SESSION_OPTIONS) as (keyof SessionOptions)[]
  const set = names.filter((name) => options[name] !== undefined)
  return Object.fromEntries(set.map((name) => [name, options[name]]))
}

/** Returns a random owner. */
export function generateOwner(client: Keyspace): string {
  return Buffer.from(client.random.bytes(OWNER_BYTES)).toString('hex')
}
