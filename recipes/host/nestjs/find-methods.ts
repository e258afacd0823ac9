/** Finds the methods of an application that have one of our decorators. */

import type { LoggerService } from '@nestjs/common'
import { MetadataScanner, type ModulesContainer } from '@nestjs/core'
import type { Declarations } from './decorators.js'

/** A decorated method of a provider or controller. */
export interface FoundMethod<Declaration> {
  /** `<class>.<method>`, after the module's name if several modules have such a method. */
  readonly label: string
  readonly declaration: Declaration
  call(...args: unknown[]): unknown
}

/** Warns about methods of request-scoped providers, which have no instance to call. */
export function findMethods<Key extends keyof Declarations>(
  modules: ModulesContainer,
  key: Key,
  logger: LoggerService,
): FoundMethod<Declarations[Key]>[] {
  const scanner = new MetadataScanner()
  const seen = new Set<unknown>()
  const found: (FoundMethod<Declarations[Key]> & { readonly module: string })[] = []
  for (const { name: module, controllers, providers } of modules.values())
    for (const wrapper of [...controllers.values(), ...providers.values()]) {
      const instance = wrapper.instance as Record<string, () => unknown> | null
      if (typeof instance !== 'object' || instance === null) continue
      if (wrapper.isAlias || seen.has(instance)) continue
      seen.add(instance)
      for (const name of scanner.getAllMethodNames(Object.getPrototypeOf(instance))) {
        const method = instance[name]
        const declaration = typeof method === 'function' && Reflect.getMetadata(key, method)
        if (!declaration) continue
        const label = `${String(wrapper.name)}.${name}`
        const call = (...args: unknown[]) => Reflect.apply(instance[name]!, instance, args)
        if (wrapper.isDependencyTreeStatic()) found.push({ module, label, declaration, call })
        else logger.warn(`${label} never runs: it is request-scoped. Move it to another provider.`)
      }
    }
  return found.map((one) =>
    found.some((other) => other !== one && other.label === one.label)
      ? { ...one, label: `${one.module}.${one.label}` }
      : one,
  )
}
