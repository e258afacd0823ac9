/** The module that provides a coordinator to a NestJS application. */
// biome-ignore-all lint/complexity/noStaticOnlyClass: Nest identifies a module by its class.

import { type DynamicModule, Module } from '@nestjs/common'
import { HttpAdapterHost, ModulesContainer } from '@nestjs/core'
import { checkFunction, checkObject, checkOptionNames } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { ConclaveHealthIndicator } from './health-indicator.js'
import { createCoordinator, Lifecycle } from './lifecycle.js'
import type { ConclaveModuleAsyncOptions, ConclaveModuleOptions } from './module-options.js'

const OPTIONS = Symbol('ConclaveModuleOptions')

/**
 * Provides `Coordinator` and `ConclaveHealthIndicator` to all modules, and runs the methods with
 * `@Cron()` and `@Leader()`. Import it once.
 */
export class ConclaveModule {
  /** Creates the module. Invalid options fail the start with `invalid-argument`. */
  static forRoot(options: ConclaveModuleOptions): DynamicModule {
    checkObject(options, 'The options of ConclaveModule', "{ service: 'orders' }")
    return ConclaveModule.forRootAsync({ useFactory: () => options })
  }

  /** Creates the module with options from other providers, such as `ConfigService`. */
  static forRootAsync(options: ConclaveModuleAsyncOptions): DynamicModule {
    checkOptionNames(options, { imports: true, inject: true, useFactory: true })
    const { imports = [], inject = [], useFactory } = options
    checkFunction(useFactory, 'useFactory')
    return {
      module: ConclaveModule,
      global: true,
      imports,
      providers: [
        { provide: OPTIONS, inject, useFactory },
        { provide: Coordinator, inject: [OPTIONS], useFactory: createCoordinator },
        {
          provide: ConclaveHealthIndicator,
          inject: [Coordinator],
          useFactory: (app: Coordinator) => new ConclaveHealthIndicator(app),
        },
        {
          provide: Lifecycle,
          inject: [Coordinator, OPTIONS, ModulesContainer, HttpAdapterHost],
          useFactory: (...deps: ConstructorParameters<typeof Lifecycle>) => {
            startLastAndStopFirst(deps[2])
            return new Lifecycle(...deps)
          },
        },
      ],
      exports: [Coordinator, ConclaveHealthIndicator],
    }
  }
}
Module({})(ConclaveModule)

/**
 * Nest orders hooks by the distance of their module from the root, and stops global modules last.
 * Jobs would then run on providers that have been destroyed.
 */
function startLastAndStopFirst(modules: ModulesContainer): void {
  for (const module of modules.values())
    if (module.metatype === ConclaveModule) module.distance = -1
}
