/** The module that provides a coordinator to a NestJS application. */
// biome-ignore-all lint/complexity/noStaticOnlyClass: Nest identifies a module by its class.

import { type DynamicModule, Module, type Provider } from '@nestjs/common'
import { HttpAdapterHost, ModulesContainer } from '@nestjs/core'
import { ConclaveError } from '../../../client/index.js'
import {
  checkFunction,
  checkObject,
  checkOptions,
  invalidArgument,
} from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { ConsumerRegistry } from './consumer-registry.js'
import { ConclaveHealthIndicator } from './health-indicator.js'
import { createCoordinator } from './lifecycle.js'
import { createLifecycleModule, type LifecycleDeps } from './lifecycle-module.js'
import type {
  ConclaveModuleAsyncOptions,
  ConclaveModuleClassOptions,
  ConclaveModuleOptions,
  ConclaveOptionsFactory,
} from './module-options.js'
import {
  createQueueModule,
  type RegisterQueueAsyncOptions,
  type RegisterQueueOptions,
  readAsyncRegistration,
  readRegistration,
} from './queue-module.js'
import { SchedulerRegistry } from './scheduler-registry.js'

const OPTIONS = Symbol('ConclaveModuleOptions')
const OPTIONS_FACTORY = Symbol('ConclaveOptionsFactory')
const SOURCE_OPTIONS = { useFactory: true, useClass: true, useExisting: true } as const

/**
 * Provides `Coordinator`, `SchedulerRegistry`, `ConsumerRegistry` and `ConclaveHealthIndicator` to all
 * modules, and runs the methods with `@Cron()`, `@Leader()`, `@Shards()` and `@Consume()`.
 * Import `forRoot` once.
 */
export class ConclaveModule {
  /** Creates the module. Invalid options fail the start with `invalid-argument`. */
  static forRoot(options: ConclaveModuleOptions): DynamicModule {
    checkObject(options, 'The options of ConclaveModule', "{ service: 'orders' }")
    return ConclaveModule.forRootAsync({ useFactory: () => options })
  }

  /** Creates the module with options from other providers, such as `ConfigService`. */
  static forRootAsync(
    options: ConclaveModuleAsyncOptions | ConclaveModuleClassOptions,
  ): DynamicModule {
    checkOptions(options, { imports: true, inject: true, ...SOURCE_OPTIONS })
    const { imports = [] } = options
    const lifecycleDeps = Symbol('ConclaveLifecycleDeps')
    return {
      module: ConclaveModule,
      global: true,
      imports: [...imports, createLifecycleModule(lifecycleDeps)],
      providers: [
        ...provideOptions(options),
        SchedulerRegistry,
        ConsumerRegistry,
        { provide: Coordinator, inject: [OPTIONS], useFactory: createCoordinator },
        {
          provide: ConclaveHealthIndicator,
          inject: [Coordinator],
          useFactory: (app: Coordinator) => new ConclaveHealthIndicator(app),
        },
        {
          provide: lifecycleDeps,
          inject: [
            Coordinator,
            OPTIONS,
            { token: ModulesContainer, optional: true },
            { token: HttpAdapterHost, optional: true },
            SchedulerRegistry,
            ConsumerRegistry,
          ],
          useFactory: (...deps: LifecycleDeps) => {
            if (deps[2] === undefined)
              throw new ConclaveError(
                'failed-precondition',
                'conclave has loaded another copy of @nestjs/core than the application, as a linked clone does. Install the package file that `npm pack` writes in the clone.',
              )
            return deps
          },
        },
      ],
      exports: [
        Coordinator,
        ConclaveHealthIndicator,
        SchedulerRegistry,
        ConsumerRegistry,
        lifecycleDeps,
      ],
    }
  }

  /**
   * Provides queues to all modules, for `@InjectQueue()`. If several modules register a queue, give
   * its options in one of them. Invalid or conflicting options fail the start with `invalid-argument`.
   */
  static registerQueue(...queues: RegisterQueueOptions[]): DynamicModule {
    return createQueueModule(queues.map(readRegistration))
  }

  /** Like {@link registerQueue}, with options from other providers, such as `ConfigService`. */
  static registerQueueAsync(...queues: RegisterQueueAsyncOptions[]): DynamicModule {
    return createQueueModule(queues.map(readAsyncRegistration))
  }
}
Module({})(ConclaveModule)

function provideOptions(
  options: ConclaveModuleAsyncOptions | ConclaveModuleClassOptions,
): Provider[] {
  const sources = Object.keys(SOURCE_OPTIONS).filter((name) => name in options)
  if (sources.length !== 1)
    throw invalidArgument(
      `forRootAsync() needs one of useFactory, useClass and useExisting, but got ${sources.join(' and ') || 'none'}.`,
    )
  const { imports: _, ...source } = options
  if ('useFactory' in source) {
    checkFunction(source.useFactory, 'useFactory')
    return [{ provide: OPTIONS, inject: source.inject ?? [], useFactory: source.useFactory }]
  }
  const useFactory = (factory: ConclaveOptionsFactory) => {
    checkFunction(factory?.createConclaveOptions, `createConclaveOptions of ${sources[0]}`)
    return factory.createConclaveOptions()
  }
  return [
    { provide: OPTIONS_FACTORY, ...source },
    { provide: OPTIONS, inject: [OPTIONS_FACTORY], useFactory },
  ]
}
