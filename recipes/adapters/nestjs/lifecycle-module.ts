/**
 * The module whose hooks start last and stop first, so that no job runs on destroyed providers.
 *
 * Nest stops global modules, and those from which they inject, after all others. So these hooks
 * cannot be in `ConclaveModule`. It orders the other modules by their distance from the root.
 */

import { type DynamicModule, Module } from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import { Lifecycle } from './lifecycle.js'

class ConclaveLifecycleModule {}
Module({})(ConclaveLifecycleModule)

/** The arguments of {@link Lifecycle}. */
export type LifecycleDeps = ConstructorParameters<typeof Lifecycle>

/** Creates the module. A global module must export the {@link LifecycleDeps} under this token. */
export function createLifecycleModule(depsToken: symbol): DynamicModule {
  const useFactory = (deps: LifecycleDeps, modules: ModulesContainer) => {
    for (const module of modules.values())
      if (module.metatype === ConclaveLifecycleModule) module.distance = -1
    return new Lifecycle(...deps)
  }
  const inject = [depsToken, { token: ModulesContainer, optional: true }]
  return {
    module: ConclaveLifecycleModule,
    providers: [{ provide: Lifecycle, inject, useFactory }],
  }
}
