/** Wraps a method so that all its work runs under a lock, also that of an Observable or a generator. */

import { AsyncResource } from 'node:async_hooks'
import { types } from 'node:util'
import { from, isObservable, mergeMap, Observable, observable, of } from 'rxjs'
import { invalidArgument } from '../../../client/internal.js'
import type { Coordinator } from '../../coordinator/coordinator.js'
import type { Lock } from '../../locks/mutex.js'
import { isAsyncGenerator, untilAborted } from './lazy-results.js'

type Method = (this: object, ...args: never[]) => unknown
type Work = (lock: Lock) => Promise<unknown>

/** Calls `work` under the lock, and settles after the release. The signal ends the wait for the lock. */
type WithLock = (work: Work, signal?: AbortSignal) => Promise<unknown>

/** The lock for one call of a method. */
export interface CallLock {
  /** `<class>.<method>`. */
  readonly label: string
  readonly app: Coordinator
  readonly withLock: WithLock
}

/** How long the lock is kept for a caller that has not begun to consume the result, in milliseconds. */
const CONSUMER_WAIT_MS = 1_000

/** Returns a function of the same kind as `method`. */
export function lockMethod(
  method: Method,
  findLock: (self: object, args: never[]) => CallLock,
): Method {
  async function locked(this: object, ...args: never[]) {
    return callLocked(findLock(this, args), () => method.apply(this, args))
  }
  if (!types.isAsyncFunction(method))
    return function (...args) {
      return makeSubscribable(locked.apply(this, args))
    }
  if (!types.isGeneratorFunction(method)) return locked
  return async function* (...args) {
    return yield* (await locked.apply(this, args)) as AsyncGenerator
  }
}

/**
 * The first consumer of a lazy result takes over the lock of the call, so that no other holder
 * comes between the two. Late and further consumers acquire the lock again.
 */
function callLocked({ label, app, withLock }: CallLock, call: () => unknown): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const released: Promise<unknown> = withLock(async (lock) => {
      const result = await call()
      const lockResult = chooseWrapper(result, label)
      if (lockResult === undefined) return result
      const firstWork = await new Promise<Work | undefined>((proceed) => {
        let isWaiting = true
        const endWait = (work?: Work) => {
          isWaiting = false
          timer.cancel()
          proceed(work)
          return released
        }
        const timer = app.client.clock.after(CONSUMER_WAIT_MS, () => void endWait())
        resolve(lockResult((work, signal) => (isWaiting ? endWait(work) : withLock(work, signal))))
      })
      return firstWork?.(lock)
    })
    released.then(resolve, reject)
  })
}

/** Returns undefined if the result has no work left. */
function chooseWrapper(result: unknown, label: string) {
  if (isObservable(result)) return (withLock: WithLock) => lockObservable(result, withLock)
  if (isAsyncGenerator(result)) return (withLock: WithLock) => lockGenerator(result, withLock)
  if (!types.isGeneratorObject(result)) return undefined
  throw invalidArgument(
    `${label} has @Lock() and returns a synchronous generator, which cannot wait for a lock. Make it an async generator.`,
  )
}

function lockObservable(source: Observable<unknown>, withLock: WithLock): Observable<unknown> {
  return new Observable((subscriber) => {
    const unsubscribed = new AbortController()
    const forward: Work = (lock) =>
      source
        .pipe(untilAborted(lock.signal), untilAborted(unsubscribed.signal))
        .forEach((value) => void subscriber.next(value))
    withLock(forward, unsubscribed.signal).then(
      () => subscriber.complete(),
      (error) => subscriber.error(error),
    )
    return () => unsubscribed.abort()
  })
}

async function* lockGenerator(source: AsyncGenerator, withLock: WithLock): AsyncGenerator {
  let release = () => {}
  let released: Promise<unknown> | undefined
  const steps = await new Promise<AsyncIterator<unknown>>((resolve, reject) => {
    released = withLock((lock) => {
      resolve(bindSteps(source, lock))
      return new Promise<void>((end) => (release = end))
    }).catch((error) => {
      reject(error)
      return error
    })
  })
  try {
    const result = yield* { [Symbol.asyncIterator]: () => steps }
    release()
    const failure = await released
    if (failure !== undefined) throw failure
    return result
  } finally {
    release()
    await released
  }
}

/** Runs each step in the current context, for `currentLock()`, and none after the lock is lost. */
function bindSteps(source: AsyncGenerator, lock: Lock): AsyncIterator<unknown> {
  return {
    next: AsyncResource.bind(async (value?: unknown) =>
      lock.held || lock.released ? source.next(value) : source.return(undefined),
    ),
    return: AsyncResource.bind((value?: unknown) => source.return(value)),
    throw: AsyncResource.bind((error?: unknown) => source.throw(error)),
  }
}

/**
 * Only the call shows whether a method returns an Observable or a generator, and the call must wait
 * for the lock. Until then, the promise stands in for both.
 */
function makeSubscribable(promise: Promise<unknown>): Promise<unknown> {
  const values = from(promise).pipe(mergeMap((one) => (isObservable(one) ? one : of(one))))
  return Object.assign(promise, {
    subscribe: values.subscribe.bind(values),
    pipe: values.pipe.bind(values),
    forEach: values.forEach.bind(values),
    toPromise: values.toPromise.bind(values),
    [observable]: () => values,
    async *[Symbol.asyncIterator]() {
      return yield* (await promise) as AsyncGenerator
    },
  })
}
