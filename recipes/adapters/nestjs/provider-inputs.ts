/** Compares providers by what they are made from, to tell a repeated class from one for each region. */

import { createHash } from 'node:crypto'
import type { Provider } from './providers.js'

/** Upper bounds on the nesting and the properties of data. Beyond them, it is compared by identity. */
const DEPTH_MAX = 8
const PROPERTIES_MAX = 1_000
/** Longer strings, such as UUIDs and URLs, are more likely to differ between replicas. */
const SETTING_LENGTH_MAX = 24
const DIGEST_LENGTH = 6

/** Whether two providers are made by the same classes and factories from equal data. */
export function haveSameInputs(a: Provider, b: Provider): boolean {
  if (a.metatype !== b.metatype) return false
  return (['result', 'function'] as const).some((factoriesBy) => {
    const [first, second] = [readInputs(a, factoriesBy), readInputs(b, factoriesBy)]
    return (
      first.size === second.size &&
      [...first].every(([path, value]) => Object.is(value, second.get(path)))
    )
  })
}

/**
 * Returns a different suffix for each provider. It comes from the shortest string in which all of
 * them differ, so that the order of imports does not matter, and is a digest, since that string may
 * be a secret. Without such a string, it is the position.
 */
export function createSuffixes(providers: readonly Provider[]): string[] {
  const inputs = providers.map((one) => readInputs(one, 'result').set('token', one.token))
  const isSetting = (one: unknown) => typeof one === 'string' && one.length <= SETTING_LENGTH_MAX
  const digest = (one: unknown) =>
    createHash('sha256').update(String(one)).digest('hex').slice(0, DIGEST_LENGTH)
  const candidates = [...inputs[0]!.keys()]
    .sort()
    .map((path) => inputs.map((one) => one.get(path)))
    .filter((values) => values.every(isSetting) && new Set(values).size === values.length)
    .sort((a, b) => a.join('').length - b.join('').length)
  return candidates[0]?.map(digest) ?? providers.map((_, i) => String(i + 1))
}

/** Returns the classes, factories and values of a provider and of its dependencies, by path. */
function readInputs(root: Provider, factoriesBy: 'result' | 'function'): Map<string, unknown> {
  const inputs = new Map<string, unknown>()
  const seen = new Set<unknown>()
  const addValue = (value: unknown, path: string, depth: number): void => {
    const isOpen = isPlain(value) && depth < DEPTH_MAX && !seen.has(value)
    if (!isOpen || Object.keys(value).length > PROPERTIES_MAX) return void inputs.set(path, value)
    seen.add(value)
    for (const [key, property] of Object.entries(Object.getOwnPropertyDescriptors(value)))
      addValue(property.get ?? property.value, `${path}.${key}`, depth + 1)
  }
  const addProvider = (provider: Provider | undefined, path: string): void => {
    if (provider === undefined || seen.has(provider)) return
    seen.add(provider)
    const { instance, metatype, isFactory } = provider
    const isData = isPlain(instance) || typeof instance !== 'object'
    // Factories that are written twice, as by `forFeature()`, often return the same object.
    const isResult = factoriesBy === 'result' && (isData || (isFactory && provider !== root))
    if (!metatype || isResult) addValue(instance, path, 0)
    else inputs.set(path, metatype)
    const properties = (provider.getPropertiesMetadata() ?? []).map(({ wrapper }) => wrapper)
    for (const [i, one] of [...(provider.getCtorMetadata() ?? []), ...properties].entries())
      addProvider(one, `${path}/${i}`)
  }
  addProvider(root, '')
  return inputs
}

function isPlain(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  return Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value))
}
