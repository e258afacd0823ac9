/** Keeps the queues, limiters, configurations and topics of a coordinator, so that calls by name share them. */

import { describeValue } from '../../client/internal.js'
import { Config, type ConfigOptions } from '../config/config.js'
import { getRecent } from '../core/recent.js'
import type { CoordinatorScope } from '../core/scope/coordinator-scope.js'
import { Topic, type TopicOptions } from '../pubsub/pubsub.js'
import type { QueueOptions } from '../queue/options.js'
import { Queue } from '../queue/queue.js'
import { RateLimiter, type RateLimiterOptions } from '../rate-limiter/rate-limiter.js'
import { checkSameOptions } from './options.js'

/** Upper bound on the objects that are kept although a new one would work too. */
const RECENT_MAX = 1_000
/** Upper bound on the limiters whose unused permits outlast their object. */
const BLOCKS_MAX = 100_000

/** The objects of one coordinator. All methods throw `invalid-argument` for invalid options. */
export class NamedRecipes {
  readonly #scope: CoordinatorScope
  readonly #recent = new Map<string, object>()
  readonly #blocks = new Map<string, object>()

  constructor(scope: CoordinatorScope) {
    this.#scope = scope
  }

  /** Each call brings its rate, which may change with a customer's plan. */
  getLimiter(path: string, options: RateLimiterOptions): RateLimiter {
    const { limit, intervalMs, burst, blockSize, waitersMax, failOpen } = options
    const terms = [limit, intervalMs, burst, blockSize, waitersMax, failOpen].map((one) =>
      describeValue(one),
    )
    const id = `${path}/${terms}`
    return getRecent(this.#recent, RECENT_MAX, id, () => {
      const limiter = new RateLimiter(this.#scope.client, path, options, this.#scope)
      if (blockSize !== undefined && blockSize > 1)
        limiter.shareSpareTokens((own) => getRecent(this.#blocks, BLOCKS_MAX, id, () => own))
      return limiter
    })
  }

  getQueue<Out, In, Result>(path: string, options: QueueOptions<Out, In>): Queue<Out, In, Result> {
    const scope = this.#scope
    return this.#find('queue', path, options) ?? new Queue(scope.client, path, options, scope)
  }

  getConfig<T>(key: string, options: ConfigOptions<T>): Config<T> {
    const scope = this.#scope
    return (
      this.#find('configuration', key, options) ?? new Config(scope.client, key, options, scope)
    )
  }

  /** A topic with options is kept, since later calls rely on them. */
  getTopic<Out, In>(path: string, options: TopicOptions<Out, In>): Topic<Out, In> {
    const scope = this.#scope
    const kept = this.#find<Topic<Out, In>>('topic', path, options)
    if (kept !== undefined) return kept
    const create = () => new Topic(scope.client, path, options, scope)
    if (Object.values(options).every((value) => value === undefined))
      return getRecent(this.#recent, RECENT_MAX, path, create)
    const recipe = create()
    scope.add({ named: { path, recipe, options } })
    return recipe
  }

  #find<T>(noun: string, path: string, options: object): T | undefined {
    const found = this.#scope.find(path)
    if (found?.options) checkSameOptions(`The ${noun} '${path}'`, found.options, options)
    return found?.recipe as T | undefined
  }
}
