/** Finds the methods of an application that have one of our decorators, and names their work. */

import type { LoggerService } from '@nestjs/common'
import { MetadataScanner, type ModulesContainer } from '@nestjs/core'
import type { Name } from '../../coordinator/keys.js'
import { type Declaration, type Declarations, readDeclarations } from './decorators.js'
import { createSuffixes, haveSameInputs } from './provider-inputs.js'
import { listInstances, listProviders, type Provider } from './providers.js'

/** One decorator on a method of a provider or controller. */
export interface FoundMethod<D> {
  /** `<class>.<method>`, with what tells it from other such methods. */
  readonly label: string
  /** The name from the decorator, or else the label. */
  readonly name: Name
  readonly declaration: D
  readonly instance: object
  call(...args: unknown[]): unknown
  /** Returns the `length` of the function that {@link call} would call now. */
  getLength(): number
}

interface Candidate<D = Declaration>
  extends Pick<FoundMethod<D>, 'declaration' | 'instance' | 'call' | 'getLength'> {
  label: string
  readonly givenName: Name | undefined
  readonly provider: Provider
}

/** The name that Nest's `mixin()` gives a class. It differs in each process. */
const RANDOM_NAME = /^[0-9a-f]{21}$/

/** Warns about methods that never run, and about default names that need the user's attention. */
export function findMethods<Key extends keyof Declarations>(
  modules: ModulesContainer,
  key: Key,
  logger: LoggerService,
): FoundMethod<Declarations[Key]>[] {
  const candidates = listCandidates(modules, key, logger)
  const found = groupByLabel(candidates).flatMap((group) => dropRepeated(group, logger))
  for (const group of groupByLabel(found)) if (group.length > 1) extendLabels(group, logger)
  return found.map((one) => ({ ...one, name: one.givenName ?? one.label }))
}

function listCandidates<Key extends keyof Declarations>(
  modules: ModulesContainer,
  key: Key,
  logger: LoggerService,
): Candidate<Declarations[Key]>[] {
  const scanner = new MetadataScanner()
  const seen = new Set<unknown>()
  return listProviders(modules).flatMap((provider) => {
    const [instance] = listInstances(provider)
    if (instance === undefined || seen.has(instance)) return []
    seen.add(instance)
    return scanner.getAllMethodNames(Object.getPrototypeOf(instance)).flatMap((method) =>
      readDeclarations(instance, method, key).flatMap((declaration, i) => {
        const { name, className } = declaration
        const owner = String(provider.name).replace(RANDOM_NAME, className)
        const label = `${owner}.${method}${i === 0 ? '' : `#${i + 1}`}`
        if (!provider.isDependencyTreeStatic()) {
          logger.warn(`${label} never runs: it is request-scoped. Move it to another provider.`)
          return []
        }
        const givenName = typeof name === 'function' ? name(instance as never) : name
        const call = (...args: unknown[]) => Reflect.get(instance, method).apply(instance, args)
        const getLength = () => Reflect.get(instance, method).length
        return [{ label, givenName, provider, declaration, instance, call, getLength }]
      }),
    )
  })
}

/** Nest creates an object for each module that lists a class. Only the first one runs the method. */
function dropRepeated<C extends Candidate>(group: readonly C[], logger: LoggerService): C[] {
  const kept: C[] = []
  for (const one of group) {
    const first = kept.find(
      ({ givenName, provider }) =>
        String(givenName) === String(one.givenName) && haveSameInputs(provider, one.provider),
    )
    if (first === undefined) kept.push(one)
    else
      logger.warn(
        `${one.label} runs only in ${moduleOf(first)}, although ${moduleOf(one)} also lists its class. List the class in one module, and export it.`,
      )
  }
  return kept
}

/** Makes equal labels differ: by the module and, if that is not enough, by a suffix. */
function extendLabels(group: readonly Candidate[], logger: LoggerService): void {
  const { label } = group[0]!
  for (const one of group) one.label = `${moduleOf(one)}.${label}`
  const unnamed = group.filter(({ givenName }) => givenName === undefined)
  const stillEqual = groupByLabel(unnamed).filter((same) => same.length > 1)
  for (const same of stillEqual) {
    const suffixes = createSuffixes(same.map(({ provider }) => provider))
    for (const [i, one] of same.entries()) one.label += `.${suffixes[i]}`
  }
  const repeatsClass = new Set(unnamed.map(({ declaration }) => declaration)).size < unnamed.length
  if (repeatsClass || stillEqual.length > 0)
    logger.warn(
      `${label} runs in ${unnamed.length} providers that differ, as ${unnamed.map((one) => one.label).join(', ')}. ` +
        'If it should run once, list its class in one module. Otherwise give it a name that is a function of the provider, so that all versions agree on it.',
    )
}

function groupByLabel<C extends Candidate>(candidates: readonly C[]): C[][] {
  const groups = new Map<string, C[]>()
  for (const one of candidates) groups.set(one.label, [...(groups.get(one.label) ?? []), one])
  return [...groups.values()]
}

function moduleOf({ provider }: Candidate): string | undefined {
  return provider.host?.name
}
