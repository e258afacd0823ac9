/** Options for `ConclaveModule`. */

import type { FactoryProvider, ModuleMetadata } from '@nestjs/common'
import type { CoordinatorOptions } from '../../coordinator/options.js'
import type { RegisterOptions } from '../../coordinator/own-registration.js'

/** Options for `ConclaveModule.forRoot`: those of a `Coordinator`, and what to register. */
export interface ConclaveModuleOptions extends CoordinatorOptions {
  /** Whether and how to register the HTTP server when it listens. Default: false. */
  readonly register?: boolean | Omit<RegisterOptions, 'server'>
}

/** Options for `ConclaveModule.forRootAsync`. */
export interface ConclaveModuleAsyncOptions extends Pick<ModuleMetadata, 'imports'> {
  /** Providers to pass to `useFactory`. */
  readonly inject?: FactoryProvider['inject']
  readonly useFactory: FactoryProvider<ConclaveModuleOptions>['useFactory']
}
