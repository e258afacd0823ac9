/** Reads the providers of applications, and finds the application to which an object belongs. */

import type { DiscoveryService, ModulesContainer } from '@nestjs/core'
import type { Coordinator } from '../../coordinator/coordinator.js'

/** Nest's record of a provider or controller. */
export type Provider = ReturnType<DiscoveryService['getProviders']>[number]

/** Returns the controllers and providers of all modules, in the order of the imports. */
export function listProviders(modules: ModulesContainer): Provider[] {
  return [...modules.values()]
    .flatMap(({ controllers, providers }) => [...controllers.values(), ...providers.values()])
    .filter(({ isAlias }) => !isAlias)
}

/** Returns the objects that a provider has outside of requests. */
export function listInstances(provider: Provider): object[] {
  return [...provider.getStaticTransientInstances(), provider]
    .map((host) => host?.instance)
    .filter((instance) => typeof instance === 'object' && instance !== null)
}

/** The objects of one application. Nest injects nothing into those of `useFactory` and `useValue`. */
export class ProvidedObjects {
  /** The newest first, since tests may leave earlier applications open. */
  static #open: ProvidedObjects[] = []
  readonly #app: Coordinator
  readonly #modules: ModulesContainer
  readonly #known = new WeakSet<object>()

  /** Returns the coordinator of the open application that provides the object. */
  static findCoordinator(object: object): Coordinator | undefined {
    const owner = ProvidedObjects.#open.find((one) => one.#has(object))
    return owner === undefined ? undefined : owner.#app
  }

  constructor(app: Coordinator, modules: ModulesContainer) {
    this.#app = app
    this.#modules = modules
    ProvidedObjects.#open.unshift(this)
  }

  /** Records what factories create from now on, since Nest does not list the objects of requests. */
  observeScopedFactories(): void {
    for (const provider of listProviders(this.#modules)) {
      const isScoped = provider.isTransient || !provider.isDependencyTreeStatic()
      if (!provider.isFactory || !isScoped) continue
      provider.metatype = new Proxy(provider.metatype!, {
        apply: async (factory, self, args) => {
          const instance = await Reflect.apply(factory, self, args)
          this.#known.add(Object(instance))
          return instance
        },
      })
    }
  }

  close(): void {
    ProvidedObjects.#open = ProvidedObjects.#open.filter((one) => one !== this)
  }

  #has(object: object): boolean {
    if (!this.#known.has(object))
      for (const one of listProviders(this.#modules).flatMap(listInstances)) this.#known.add(one)
    return this.#known.has(object)
  }
}
