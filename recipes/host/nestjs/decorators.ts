/** The decorators for methods of providers and controllers. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { Inject, Optional, SetMetadata } from '@nestjs/common'
import { ConclaveError } from '../../../client/index.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import type { Name } from '../../coordinator/keys.js'
import type { LeadOptions } from '../../coordinator/options.js'
import type { JobHandler } from '../../cron/worker/run-context.js'
import type { Lock as HeldLock } from '../../locks/mutex.js'
import type { CronOptions, CronTime } from './cron-job.js'

type Run = Parameters<JobHandler>[0]

/** Options for `@Lock()`. */
export interface LockMethodOptions {
  /** How long to wait for another holder, in milliseconds. 0 does not wait. Default: 10,000. */
  readonly waitMs?: number
  /** Whether the name is shared with other services. Default: false. */
  readonly shared?: boolean
}

/** What `@Cron()` and `@Leader()` store on a method, by metadata key. */
export interface Declarations {
  readonly 'conclave:cron': { readonly time: CronTime; readonly options: CronOptions }
  readonly 'conclave:leader': { readonly name: Name | undefined; readonly options: LeadOptions }
}

/** Property into which Nest injects the coordinator for `@Lock()`, whatever the class's scope. */
const COORDINATOR = Symbol('conclave.coordinator')

/** The run and the lock of the current call. Methods keep their arguments, so they get them here. */
export const callContext = new AsyncLocalStorage<{ readonly run?: Run; readonly lock?: HeldLock }>()

/**
 * Runs the method on a schedule, on one instance of the service for each tick. Takes the arguments
 * of `@Cron()` in `@nestjs/schedule`. An invalid argument fails the start of the application.
 */
export function Cron(time: CronTime, options: CronOptions = {}): MethodDecorator {
  return SetMetadata('conclave:cron', { time, options })
}

/**
 * Calls the method with the term when this instance becomes the leader. The method must stop its
 * work when `term.signal` aborts.
 *
 * @param name default: `<class>.<method>`.
 */
export function Leader(name?: Name, options: LeadOptions = {}): MethodDecorator {
  return SetMetadata('conclave:leader', { name, options })
}

/**
 * Holds a lock during each call of the method, which must be `async`. A call rejects with the
 * errors of `Coordinator.lock`, such as `busy` and `unavailable`. The lock is not reentrant.
 *
 * @param name the name, or a function of the method's arguments that returns it. Default:
 *   `<class>.<method>`.
 */
export function Lock(
  name?: Name | ((...args: never[]) => Name),
  options: LockMethodOptions = {},
): MethodDecorator {
  return (prototype, key, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as (...args: unknown[]) => unknown
    const label = `${prototype.constructor.name}.${String(key)}`
    async function locked(this: { [COORDINATOR]?: Coordinator }, ...args: never[]) {
      const app = this?.[COORDINATOR]
      if (app === undefined)
        throw new ConclaveError(
          'failed-precondition',
          `${label} has @Lock(), but no Coordinator. Let Nest create the object, and import ConclaveModule.forRoot() or, in a test, provide a Coordinator.`,
        )
      const lockName = typeof name === 'function' ? name(...args) : (name ?? label)
      const outer = callContext.getStore()
      const call = (lock: HeldLock) =>
        callContext.run({ ...outer, lock }, () => method.apply(this, args))
      return app.lock(lockName, call, options)
    }
    Object.defineProperty(locked, 'name', { value: method.name })
    // Routes, guards and schedules that other decorators have stored on the method.
    for (const one of Reflect.getOwnMetadataKeys(method))
      Reflect.defineMetadata(one, Reflect.getOwnMetadata(one, method), locked)
    descriptor.value = locked
    Inject(Coordinator)(prototype, COORDINATOR)
    Optional()(prototype, COORDINATOR)
  }
}

/** Returns the run, with its `signal` and `scheduledMs`, during a scheduled call of a method. */
export function currentRun(): Run | undefined {
  return callContext.getStore()?.run
}

/** Returns the innermost lock that `@Lock()` holds, with its `signal` and `fencingToken`. */
export function currentLock(): HeldLock | undefined {
  return callContext.getStore()?.lock
}
