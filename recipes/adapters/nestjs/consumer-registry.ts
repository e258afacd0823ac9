/** Starts the consumers that an application declares, and finds them by their queue. */

import type { LoggerService } from '@nestjs/common'
import type { ModulesContainer } from '@nestjs/core'
import { ConclaveError } from '../../../client/index.js'
import type { Coordinator } from '../../coordinator/coordinator.js'
import { encodeName, type Name } from '../../coordinator/keys.js'
import type { Consumer } from '../../queue/worker/consumer.js'
import type { ItemHandler } from '../../queue/worker/item.js'
import { findMethods } from './find-methods.js'
import { runForResult } from './lazy-results.js'

/** The consumers of `@Consume()` in this replica. Inject it to change or close one. */
export class ConsumerRegistry {
  readonly #started = new Map<string, { label: string; consumer: Consumer<unknown> }>()

  /** Whether this replica has started a consumer for the queue. */
  has(queue: Name): boolean {
    return this.#started.has(encodeName(queue))
  }

  /**
   * Returns the consumer of a queue, once the application has started.
   *
   * @throws {ConclaveError} `not-found`.
   */
  get<T = unknown>(queue: Name): Consumer<T> {
    const found = this.#started.get(encodeName(queue))
    if (found !== undefined) return found.consumer as Consumer<T>
    throw new ConclaveError(
      'not-found',
      `This replica has no consumer of '${queue}'. Methods with @Consume() start after all onApplicationBootstrap hooks, and not with consumers: false.`,
    )
  }

  /** @internal Does not yield, so no item arrives before all listeners, or after an error. */
  start(app: Coordinator, modules: ModulesContainer, logger: LoggerService): void {
    for (const method of findMethods(modules, 'conclave:consume', logger)) {
      const { name, label, instance, call } = method
      const { options } = method.declaration
      const first = this.#started.get(encodeName(name))
      if (first !== undefined)
        throw new ConclaveError(
          'already-exists',
          `${first.label} and ${label} both have @Consume('${name}'), so each would get only some of its items. Use one method, or a queue for each.`,
        )
      const handler: ItemHandler<unknown> = (item) =>
        runForResult(method.getLength() === 1 ? call(item) : call(item, item.signal), item)
      const given = typeof options === 'function' ? options(instance as never) : options
      const consumer = labelErrors(label, () => app.queue(name).consume(handler, given))
      this.#started.set(encodeName(name), { label, consumer })
    }
    const listeners = findMethods(modules, 'conclave:consumer-event', logger)
    for (const { name, label, declaration, call } of listeners) {
      if (this.has(name)) labelErrors(label, () => this.get(name).on(declaration.event, call))
      else
        logger.warn(
          `${label} never runs: this application has no @Consume('${name}'), and events do not come from other processes. Move it next to the consumer.`,
        )
    }
  }
}

/** Adds the method to an error about its decorator, since the stack does not show it. */
function labelErrors<T>(label: string, step: () => T): T {
  try {
    return step()
  } catch (cause) {
    if (!(cause instanceof ConclaveError)) throw cause
    throw new ConclaveError(cause.code, `Could not start ${label}: ${cause.message}`, { cause })
  }
}
