/** Keeps the limiters, configurations and topics of a coordinator, so that calls by name share them. */

import { describeValue } from '../../client/internal.js'
import type { Config, ConfigOptions } from '../config/config.js'
import type { Topic, TopicOptions } from '../pubsub/pubsub.js'
import type { RateLimiter, RateLimiterOptions } from '../rate-limiter/rate-limiter.js'
import { checkSameOptions } from './options.js'
import { OwnedConfig, OwnedLimiter, OwnedTopic } from './owned-recipes.js'
import type { Owner } from './owner.js'

/** Upper bound on the objects that are kept although a new one would work too. */
const RECENT_MAX = 1_000
/** Upper bound on the limiters whose unused permits outlast their object. */
const BLOCKS_MAX = 100_000

/** The objects of one coordinator. All methods throw `invalid-argument` for invalid options. */
export class NamedRecipes {
  readonly #owner: Owner
  /** Objects whose options later calls rely on, by path. */
  readonly #kept = new Map<string, { readonly options: object }>()
  readonly #recent = new Map<string, object>()
  readonly #blocks = new Map<string, object>()

  constructor(owner: Owner) {
    this.#owner = owner
  }

  /** The open configurations. */
  get configs(): OwnedConfig<unknown>[] {
    return [...this.#kept.values()].filter((one) => one instanceof OwnedConfig)
  }

  /** Each call brings its rate, which may change with a customer's plan. */
  getLimiter(path: string, options: RateLimiterOptions): RateLimiter {
    const { limit, intervalMs, burst, blockSize, waitersMax } = options
    const terms = [limit, intervalMs, burst, blockSize, waitersMax].map((one) => describeValue(one))
    const id = `${path}/${terms}`
    return getRecent(this.#recent, RECENT_MAX, id, () => {
      const limiter = new OwnedLimiter(this.#owner, path, options)
      if (blockSize !== undefined && blockSize > 1)
        limiter.shareSpareTokens((own) => getRecent(this.#blocks, BLOCKS_MAX, id, () => own))
      return limiter
    })
  }

  getConfig<T>(key: string, options: ConfigOptions<T>): Config<T> {
    const create = () => new OwnedConfig(this.#owner, key, options, () => this.#kept.delete(key))
    return this.#getKept('configuration', key, options, create)
  }

  getTopic<Out, In>(path: string, options: TopicOptions<Out, In>): Topic<Out, In> {
    const create = () => new OwnedTopic(this.#owner, path, options)
    const hasOptions = Object.values(options).some((value) => value !== undefined)
    return hasOptions || this.#kept.has(path)
      ? this.#getKept('topic', path, options, create)
      : getRecent(this.#recent, RECENT_MAX, path, create)
  }

  #getKept<T extends { readonly options: object }>(
    noun: string,
    path: string,
    options: object,
    create: () => T,
  ): T {
    const kept = (this.#kept.get(path) as T | undefined) ?? create()
    checkSameOptions(`The ${noun} '${path}'`, kept.options, options)
    this.#kept.set(path, kept)
    return kept
  }
}

/** Returns an object from a map in which the least recently used one comes first. */
function getRecent<T extends object>(
  recent: Map<string, object>,
  sizeMax: number,
  id: string,
  create: () => T,
): T {
  const object = (recent.get(id) as T | undefined) ?? create()
  recent.delete(id)
  recent.set(id, object)
  if (recent.size > sizeMax) recent.delete(recent.keys().next().value!)
  return object
}
