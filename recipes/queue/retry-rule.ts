/** Decides when a failed item is delivered again, and when it becomes a dead letter. */

import type { Keyspace } from '../../client/index.js'
import {
  type BackoffBounds,
  checkInteger,
  checkOptionalFunction,
  computeBackoffMs,
  describeValue,
  invalidArgument,
  messageOf,
} from '../../client/internal.js'
import { type BackoffOptions, resolveBackoff } from '../core/checks/backoff.js'
import { recordFailure } from '../core/failure-record.js'
import { FailureReporter } from '../core/failure-reporter.js'
import { toReturnedRecord } from './attempts.js'
import { isUnrecoverable } from './errors.js'
import type { NackOptions } from './item.js'
import type { ItemClaim } from './item-claim.js'
import { ignoreRejection } from './item-value.js'

/** Longest possible delay for an item, in milliseconds: 100 years. */
const DELAY_MS_MAX = 36_525 * 24 * 60 * 60 * 1_000

const ATTEMPTS_MAX = 5
const BACKOFF: BackoffBounds = { minMs: 1_000, maxMs: 60_000 }

/** When an item whose attempt failed is delivered again. */
export interface RetryOptions extends BackoffOptions {
  /**
   * Number of failed attempts after which an item becomes a dead letter, at least 1. Attempts that
   * end in a crash count too, but not those that end because the consumer closes. Default: 5.
   */
  readonly attemptsMax?: number | undefined
  /**
   * Delay after the first failed attempt, in milliseconds. It doubles with each attempt, minus a
   * random part of up to half. Default: 1000.
   */
  readonly backoffMinMs?: number | undefined
  /** Longest delay, in milliseconds. Default: 60,000. */
  readonly backoffMaxMs?: number | undefined
  /**
   * Computes the delay after the given number of attempts, in milliseconds, instead of
   * `backoffMinMs` and `backoffMaxMs`. If it throws or returns anything but a finite number, these
   * two apply and a warning is logged.
   */
  readonly backoffMs?: ((attempts: number) => number) | undefined
}

/** Decides what happens to an item whose attempt failed. */
export class RetryRule {
  readonly attemptsMax: number
  readonly #client: Keyspace
  readonly #backoff: BackoffBounds
  readonly #backoffMs: ((attempts: number) => number) | undefined
  readonly #name: string
  #reporter: FailureReporter | undefined

  /** @throws {ConclaveError} `invalid-argument`. */
  constructor(client: Keyspace, name: string, options: RetryOptions) {
    const { attemptsMax = ATTEMPTS_MAX, backoffMs } = options
    checkInteger(attemptsMax, 'attemptsMax', 1)
    checkOptionalFunction(backoffMs, 'backoffMs')
    this.#client = client
    this.#name = name
    this.attemptsMax = attemptsMax
    const { minMs, maxMs } = resolveBackoff(options, BACKOFF)
    this.#backoff = { minMs, maxMs: Math.min(maxMs, DELAY_MS_MAX) }
    this.#backoffMs = backoffMs
  }

  /** Returns the delay after the given number of attempts, in milliseconds. Never throws. */
  delayMs(attempts: number): number {
    const count = Math.max(1, attempts)
    const customMs = this.#callBackoffMs(count)
    if (customMs !== undefined) return Math.ceil(Math.min(Math.max(0, customMs), DELAY_MS_MAX))
    return Math.ceil(computeBackoffMs(this.#backoff, count - 1, 'half', this.#client.random))
  }

  /** Settles an item whose attempt failed. Returns whether it became a dead letter. */
  async fail(claim: ItemClaim, { reason, delayMs, retry }: NackOptions): Promise<boolean> {
    const { attempts } = claim.record
    const failure = recordFailure(reason)
    if (attempts >= this.attemptsMax || !(retry ?? !isUnrecoverable(reason)))
      return claim.moveToDeadLetters(failure)
    await claim.returnToQueue(failure, {
      ...toReturnedRecord(claim.record),
      ...createDelay(this.#client, Math.ceil(delayMs ?? this.delayMs(attempts))),
    })
    return false
  }

  /** Calls the program's function. Returns undefined if there is none, or if it fails. */
  #callBackoffMs(attempts: number): number | undefined {
    if (this.#backoffMs === undefined) return undefined
    let problem: string
    try {
      const delayMs = this.#backoffMs(attempts)
      if (Number.isFinite(delayMs)) return delayMs
      ignoreRejection(delayMs)
      problem = `it returned ${describeValue(delayMs)} instead of a finite number`
    } catch (error) {
      problem = messageOf(error)
    }
    this.#reporter ??= new FailureReporter(this.#client, `backoffMs of the queue '${this.#name}'`)
    this.#reporter.reportSingleFailure(
      invalidArgument(`${problem} (attempt ${attempts}). Using backoffMinMs and backoffMaxMs.`),
    )
    return undefined
  }
}

/** Returns the fields that a record needs for this delay. Returns none if the delay is 0. */
export function createDelay(client: Keyspace, delayMs: number) {
  return delayMs === 0 ? {} : { delayMs, dueMs: client.clock.wall() + delayMs }
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkDelay(delayMs: number): void {
  if (!(typeof delayMs === 'number' && delayMs >= 0 && delayMs <= DELAY_MS_MAX))
    throw invalidArgument(
      `delayMs must be a number from 0 to ${DELAY_MS_MAX} (100 years), not ${describeValue(delayMs)}.`,
    )
}
