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

/** The objects of one coordinator. All methods throw `invalid-argument` for invalid options. */
export class NamedRecipes {
  readonly #owner: Owner
  /** Objects whose options later calls rely on, by path. */
  readonly #kept = new Map<string, { readonly options: object }>()
  /** The least recently used one comes first. */
  readonly #recent = new Map<string, object>()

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
    return this.#getRecent(`${path}/${terms}`, () => new OwnedLimiter(this.#owner, path, options))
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
      : this.#getRecent(path, create)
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

  #getRecent<T extends object>(id: string, create: () => T): T {
    const recent = this.#recent
    const object = (recent.get(id) as T | undefined) ?? create()
    recent.delete(id)
    recent.set(id, object)
    if (recent.size > RECENT_MAX) recent.delete(recent.keys().next().value!)
    return object
  }
}
