/**
 * Learns from the outcomes of requests whether an instance that has left the registry still serves.
 *
 * Such an instance is on trial until it has answered a request itself: it gets one request at a time, so
 * that a dead one behind a proxy fails only one.
 */

import { hasSameAddress, type Instance } from '../instance.js'
import type { KnownInstances } from '../known-instances.js'

/**
 * - `answer`: the instance has responded.
 * - `unclear`: a response that a proxy without an upstream may send too, such as 404 or a redirect.
 * - `none`: the caller has given up the request.
 */
export type Outcome = 'answer' | 'unclear' | 'failure' | 'none'

/** Receives the conclusions of a {@link CallEvidence}. */
export interface EvidenceListener {
  /** Called when a request to an instance outside the registry has had a response. */
  onResponse(id: string): void
  /** Called when {@link CallEvidence.hasFailed} has changed for such an instance. */
  onChange(id: string): void
}

/** Number of unclear outcomes in a row that count as a failure once the trial is over. */
const UNCLEAR_MAX = 10

/** Returns what the status of an HTTP response says about the instance. */
export function classifyStatus(status: number): Outcome {
  if (status >= 502 && status <= 504) return 'failure'
  const isRedirect = status > 300 && status < 400 && status !== 304
  return isRedirect || status === 404 || status >= 500 ? 'unclear' : 'answer'
}

/** The evidence of one view. It is kept by object, so it ends when an instance registers again. */
export class CallEvidence {
  readonly #known: KnownInstances
  readonly #listener: EvidenceListener
  readonly #hasTrials: boolean
  /** The instances that have passed their trial, with the unclear outcomes that each may still have. */
  readonly #credits = new WeakMap<Instance, number>()
  /** The instances whose trial request is pending. */
  readonly #trials = new Set<Instance>()
  readonly #failed = new WeakSet<Instance>()
  readonly #haveAnswered = new WeakSet<Instance>()

  /** @param hasTrials false if the caller may never report an outcome. */
  constructor(known: KnownInstances, hasTrials: boolean, listener: EvidenceListener) {
    this.#known = known
    this.#hasTrials = hasTrials
    this.#listener = listener
  }

  /** Whether a request has failed since the instance left the registry, or the last one before. */
  hasFailed(instance: Instance): boolean {
    return this.#failed.has(instance)
  }

  /** Whether an instance has failed, and has not answered any request since it left the registry. */
  seemsDead(instance: Instance): boolean {
    return this.#failed.has(instance) && !this.#haveAnswered.has(instance)
  }

  /** Whether an instance should get no further request before its trial request has ended. */
  isBusy(id: string): boolean {
    const instance = this.#trials.size > 0 ? this.#known.find(id)?.instance : undefined
    return instance !== undefined && this.#trials.has(instance) && !this.#credits.has(instance)
  }

  /** Puts an instance on trial again. */
  distrust(instance: Instance): void {
    this.#credits.delete(instance)
  }

  /** Records the start of a request. Returns a function for its outcome, whose first call counts. */
  begin(picked: Instance): (outcome: Outcome) => void {
    const known = this.#known.find(picked.id)
    if (known === undefined || !hasSameAddress(known.instance, picked)) return () => {}
    const { instance, listing } = known
    const wasRegistered = listing === 'registered'
    const hadFailed = !wasRegistered && this.#failed.has(instance)
    const isTrial = this.#hasTrials && !wasRegistered && !this.#trials.has(instance)
    if (isTrial) this.#trials.add(instance)
    let isOver = false
    return (outcome) => {
      if (isOver) return
      isOver = true
      if (isTrial) this.#trials.delete(instance)
      const now = this.#known.find(instance.id)
      if (now?.instance !== instance || outcome === 'none') return
      if (now.listing === 'registered')
        this.#failed[outcome === 'failure' ? 'add' : 'delete'](instance)
      else if (outcome === 'failure') this.#fail(instance)
      // The response to an earlier request may have been the instance's last.
      else if (!wasRegistered) this.#recordResponse(instance, outcome === 'answer', hadFailed)
    }
  }

  #recordResponse(instance: Instance, isAnswer: boolean, hadFailed: boolean): void {
    this.#listener.onResponse(instance.id)
    if (isAnswer && hadFailed && this.#failed.has(instance)) this.#forgiveAll()
    if (isAnswer) this.#haveAnswered.add(instance)
    // Without a registered instance, dropping those that may be alive could fail all requests.
    else if (!this.#known.hasSureInstances) return
    const credit = isAnswer ? UNCLEAR_MAX : (this.#credits.get(instance) ?? 1) - 1
    if (credit === 0) this.#fail(instance)
    else if (!this.#failed.has(instance)) this.#credits.set(instance, credit)
  }

  #fail(instance: Instance): void {
    if (this.#failed.has(instance)) return
    this.#failed.add(instance)
    this.distrust(instance)
    this.#listener.onChange(instance.id)
  }

  /** Failed instances get requests only as a last resort. The first to answer must not get all requests. */
  #forgiveAll(): void {
    const forgive = (id: string) => this.#failed.delete(this.#known.find(id)!.instance)
    for (const id of this.#known.unregisteredIds.filter(forgive)) this.#listener.onChange(id)
  }
}
