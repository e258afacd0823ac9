/** Options for `ConclaveModule`. */

import type { FactoryProvider, ModuleMetadata, Type } from '@nestjs/common'
import type { CoordinatorOptions } from '../../coordinator/options.js'
import type { RegisterOptions } from '../../coordinator/own-registration.js'

/** Options for `ConclaveModule.forRoot`: those of a `Coordinator`, and what to start. */
export interface ConclaveModuleOptions extends CoordinatorOptions {
  /**
   * Whether to add the HTTP server to the service registry when it listens. It can also be the
   * options of `app.register`. Default: false.
   *
   * An application without an HTTP server needs `port`, and registers when it starts.
   */
  readonly register?: boolean | Omit<RegisterOptions, 'server'> | undefined
  /** Whether this replica runs the methods with `@Cron()`. Default: true. */
  readonly cronJobs?: boolean | undefined
  /** Whether this replica runs the methods with `@Consume()`. Default: true. */
  readonly consumers?: boolean | undefined
}

/** Options for `ConclaveModule.forRootAsync` with a function. */
export interface ConclaveModuleAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  /** Providers to pass to `useFactory`. */
  readonly inject?: FactoryProvider['inject'] | undefined
  readonly useFactory: FactoryProvider<ConclaveModuleOptions>['useFactory']
}

/** Options for `ConclaveModule.forRootAsync` with a class to create, or one that a module exports. */
export type ConclaveModuleClassOptions = Pick<ModuleMetadata, 'imports'> &
  (
    | { readonly useClass: Type<ConclaveOptionsFactory> }
    | { readonly useExisting: Type<ConclaveOptionsFactory> | string | symbol }
  )

/** A provider that creates the options of `ConclaveModule`. */
export interface ConclaveOptionsFactory {
  createConclaveOptions(): ConclaveModuleOptions | Promise<ConclaveModuleOptions>
}
