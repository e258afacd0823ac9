/**
 * The two modules whose hooks surround those of all others. So no job runs on destroyed providers, and
 * each hook can use the coordinator.
 *
 * Nest stops global modules, and those from which they inject, after all others. So these hooks
 * cannot be in `ConclaveModule`. It orders the other modules by their distance from the root.
 */

import { type DynamicModule, Module } from '@nestjs/common'
import { ModulesContainer } from '@nestjs/core'
import { Lifecycle } from './lifecycle.js'

/** Starts last. */
class ConclaveLifecycleModule {}
Module({})(ConclaveLifecycleModule)

/** Starts first, and has only the hooks of the shutdown. */
class ConclaveShutdownModule {}
Module({})(ConclaveShutdownModule)

/** The arguments of {@link Lifecycle}. */
export type LifecycleDeps = ConstructorParameters<typeof Lifecycle>

const FIRST = Number.POSITIVE_INFINITY

/** Creates the modules. A global module must export the {@link LifecycleDeps} under this token. */
export function createLifecycleModule(depsToken: symbol): DynamicModule {
  const useFactory = (deps: LifecycleDeps, modules: ModulesContainer) => {
    for (const module of modules.values()) {
      if (module.metatype === ConclaveLifecycleModule) module.distance = -1
      // NestJS 12 orders by priority first.
      if (module.metatype === ConclaveShutdownModule)
        Object.assign(module, { distance: FIRST, hooksPriority: FIRST })
    }
    return new Lifecycle(...deps)
  }
  const inject = [depsToken, { token: ModulesContainer, optional: true }]
  const lifecycle = {
    module: ConclaveLifecycleModule,
    providers: [{ provide: Lifecycle, inject, useFactory }],
    exports: [Lifecycle],
  }
  const forward = (hooks: Lifecycle) => ({
    onModuleDestroy: () => hooks.onModuleDestroy(),
    onApplicationShutdown: () => hooks.shutDown(ConclaveShutdownModule),
  })
  return {
    module: ConclaveShutdownModule,
    imports: [lifecycle],
    providers: [{ provide: 'ConclaveShutdown', inject: [Lifecycle], useFactory: forward }],
  }
}
