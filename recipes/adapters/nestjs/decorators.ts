/** The decorators for methods of providers and controllers. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { Inject, Optional } from '@nestjs/common'
import { ConclaveError } from '../../../client/index.js'
import { invalidArgument } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import type { Name } from '../../coordinator/keys.js'
import type { LeadOptions } from '../../coordinator/options.js'
import type { JobHandler } from '../../cron/worker/run-context.js'
import type { Lock as HeldLock } from '../../locks/mutex.js'
import type { ConsumeOptions, ConsumerEvents } from '../../queue/worker/consumer.js'
import type { CronOptions, CronTime } from './cron-job.js'
import { lockMethod } from './locked-method.js'
import { ProvidedObjects } from './providers.js'

type Run = Parameters<JobHandler>[0]

/** Options for `@Lock()`. */
export interface LockMethodOptions {
  /** How long to wait for another holder, in milliseconds. 0 does not wait. Default: 10,000. */
  readonly waitMs?: number | undefined
  /** Whether the name is shared with other services. Default: false. */
  readonly shared?: boolean | undefined
}

/** What each decorator except `@Lock()` stores. */
export interface Declaration {
  readonly name: Name | ((provider: never) => Name) | undefined
  /** Name of the class when it was defined. */
  readonly className: string
}

/** The declarations by metadata key. */
export interface Declarations {
  readonly 'conclave:cron': Declaration & { readonly time: CronTime; readonly options: CronOptions }
  readonly 'conclave:leader': Declaration & { readonly options: LeadOptions }
  readonly 'conclave:shards': Declaration
  readonly 'conclave:consume': Declaration & {
    readonly options: ConsumeOptions | ((provider: never) => ConsumeOptions)
  }
  readonly 'conclave:consumer-event': Declaration & {
    readonly event: keyof ConsumerEvents<unknown>
  }
}

/** Property into which Nest injects the coordinator for `@Lock()`, whatever the class's scope. */
const COORDINATOR = Symbol('conclave.coordinator')

/** The run and the lock of the current call. Methods keep their arguments, so they get them here. */
export const callContext = new AsyncLocalStorage<{ readonly run?: Run; readonly lock?: HeldLock }>()

/**
 * Runs the method on a schedule, on one instance of the service for each tick. Takes the arguments
 * of `@Cron()` in `@nestjs/schedule`. An invalid argument fails the start of the application.
 *
 * The default name is `<class>.<method>`, with the provider's token as the class for `useFactory`
 * and `useValue`. Further decorators on one method add `#2`, `#3` and so on. Equal names get the
 * module's name in front and, if that is not enough, a suffix that can change with the
 * configuration.
 *
 * A job whose `Date` has passed when it is first declared does not run.
 *
 * @param options `name` can also be a function of the provider, for a class with several objects.
 */
export function Cron(
  time: CronTime,
  options: CronOptions | (Omit<CronOptions, 'name'> & { name(provider: never): string }) = {},
): MethodDecorator {
  const { name, ...others } = options
  return addDeclaration('conclave:cron', { name: name || undefined, time, options: others })
}

/**
 * Calls the method with the term when this instance becomes the leader. The method must stop its
 * work when `term.signal` aborts.
 *
 * @param name the name, or a function of the provider that returns it. Default: `<class>.<method>`.
 */
export function Leader(
  name?: Name | ((provider: never) => Name),
  options: LeadOptions = {},
): MethodDecorator {
  return addDeclaration('conclave:leader', { name, options })
}

/**
 * Calls the method with the term of each shard that this instance gets, as `Shards.run` does. For `add`
 * and `owned`, inject the `Coordinator`, and call its `shards(name)`.
 *
 * @param name the name of the set, or a function of the provider that returns it.
 */
export function Shards(name: Name | ((provider: never) => Name)): MethodDecorator {
  return addDeclaration('conclave:shards', { name })
}

/**
 * Holds a lock during each call of the method, which must return a promise, an Observable or an
 * async generator. The last two keep the lock until they end or their consumer stops. A call fails
 * with the errors of `Coordinator.lock`, such as `busy` and `unavailable`. It is not reentrant.
 *
 * A second subscription acquires the lock again, and so does a first one that comes more than 1 s
 * after the method has returned.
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
    const locked = lockMethod(method, (self: { [COORDINATOR]?: Coordinator }, args) => {
      const app = self?.[COORDINATOR] ?? ProvidedObjects.findCoordinator(self)
      if (app === undefined)
        throw new ConclaveError(
          'failed-precondition',
          `${label} has @Lock(), but no Coordinator. Make the object a provider, and import ConclaveModule.forRoot() or, in a test, provide a Coordinator.`,
        )
      const lockName = typeof name === 'function' ? name(...args) : (name ?? label)
      const outer = callContext.getStore()
      return {
        label,
        app,
        withLock(work, signal) {
          const call = (lock: HeldLock) => callContext.run({ ...outer, lock }, work, lock)
          return app.lock(lockName, call, signal ? { ...options, signal } : options)
        },
      }
    })
    Object.defineProperties(locked, {
      name: { value: method.name },
      length: { value: method.length },
    })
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

/** Returns what the decorators of a method have stored, from the top one down. */
export function readDeclarations<Key extends keyof Declarations>(
  instance: object,
  method: string,
  key: Key,
): Declarations[Key][] {
  let prototype = Object.getPrototypeOf(instance)
  while (!Object.hasOwn(prototype, method)) prototype = Object.getPrototypeOf(prototype)
  return (
    Reflect.getOwnMetadata(key, prototype, method) ??
    Reflect.getMetadata(key, Object(Reflect.get(instance, method))) ??
    []
  )
}

/** Creates a decorator that stores a declaration. It throws `invalid-argument` unless on a method. */
export function addDeclaration<Key extends keyof Declarations>(
  key: Key,
  declaration: Omit<Declarations[Key], 'className'>,
): MethodDecorator {
  return (prototype, method, descriptor: PropertyDescriptor) => {
    if (typeof descriptor?.value !== 'function')
      throw invalidArgument(
        `A decorator of conclave is on ${String(method ?? Reflect.get(prototype, 'name'))}, which is a class or a property. Put it on a method.`,
      )
    const lower = Reflect.getOwnMetadata(key, prototype, method) ?? []
    const all = [{ ...declaration, className: prototype.constructor.name }, ...lower]
    // Another decorator may replace the function, and a mixin may copy it to another class.
    Reflect.defineMetadata(key, all, prototype, method)
    Reflect.defineMetadata(key, all, descriptor.value)
    return descriptor
  }
}
