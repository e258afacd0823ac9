/** Provides the queues of a coordinator for injection. */

import {
  type DynamicModule,
  type FactoryProvider,
  Inject,
  Module,
  type ModuleMetadata,
} from '@nestjs/common'
import { ConclaveError } from '../../../client/index.js'
import { checkFunction, checkObject, checkOptions } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { encodeName, type Name } from '../../coordinator/keys.js'
import type { CoordinatorQueueOptions } from '../../coordinator/options.js'

/** Options for `ConclaveModule.registerQueue`: a name, and the options of `Coordinator.queue`. */
export interface RegisterQueueOptions extends CoordinatorQueueOptions<unknown, never> {
  readonly name: Name
}

/** Options for `ConclaveModule.registerQueueAsync`. */
export interface RegisterQueueAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  readonly name: Name
  /** Providers to pass to `useFactory`. */
  readonly inject?: FactoryProvider['inject'] | undefined
  /** Returns the options of `Coordinator.queue`. */
  readonly useFactory: FactoryProvider<CoordinatorQueueOptions<unknown, never>>['useFactory']
}

/** A queue, and the source of its options if it has any. */
type Registration = Pick<RegisterQueueAsyncOptions, 'name'> & Partial<RegisterQueueAsyncOptions>

class ConclaveQueueModule {}
Module({})(ConclaveQueueModule)

/**
 * Returns the token of a registered queue, for `inject`, `get()` and `overrideProvider()`.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function getQueueToken(name: Name): string {
  // Nest's error for a missing provider shows the token, and so the remedy.
  return `ConclaveModule.registerQueue({ name: '${encodeName(name)}' })`
}

/**
 * Injects a `Queue` that any module has registered with `ConclaveModule.registerQueue`.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export function InjectQueue(name: Name): PropertyDecorator & ParameterDecorator {
  return Inject(getQueueToken(name))
}

/** Checks an argument of `registerQueue`. The coordinator checks the queue's options. */
export function readRegistration(given: RegisterQueueOptions): Registration {
  checkObject(given, 'Each argument of registerQueue()', "{ name: 'mails' }")
  const { name, ...options } = given
  return Object.keys(options).length === 0 ? { name } : { name, useFactory: () => options }
}

/** Checks an argument of `registerQueueAsync`. */
export function readAsyncRegistration(given: RegisterQueueAsyncOptions): Registration {
  checkOptions(given, { name: true, imports: true, inject: true, useFactory: true })
  checkFunction(given.useFactory, 'useFactory')
  return given
}

/** Creates a global module, so that a registration without options finds those of another. */
export function createQueueModule(registrations: readonly Registration[]): DynamicModule {
  const providers = registrations.flatMap(provideQueue)
  const imports = registrations.flatMap((one) => one.imports ?? [])
  return { module: ConclaveQueueModule, global: true, imports, providers, exports: providers }
}

function provideQueue({ name, inject = [], useFactory }: Registration): FactoryProvider[] {
  const provide = getQueueToken(name)
  const optionsToken = `options of ${provide}`
  const queue: FactoryProvider = {
    provide,
    inject: [Coordinator, optionsToken].map((token) => ({ token, optional: true })),
    useFactory(app?: Coordinator, options?: CoordinatorQueueOptions<unknown, never>) {
      if (app !== undefined) return app.queue(name, options)
      throw new ConclaveError(
        'failed-precondition',
        `${provide} has no Coordinator. Import ConclaveModule.forRoot() or, in a test, override the provider of getQueueToken().`,
      )
    },
  }
  return useFactory ? [queue, { provide: optionsToken, inject, useFactory }] : [queue]
}
