/** A queue that belongs to a coordinator. */

import type { Keyspace } from '../../client/index.js'
import { checkHandler } from '../core/checks/values.js'
import { lendBuffer, type OutageBuffer } from '../core/outage/outage-buffer.js'
import type { QueueOptions } from '../queue/options.js'
import { Queue } from '../queue/queue.js'
import type { ConsumeOptions, Consumer } from '../queue/worker/consumer.js'
import type { ItemHandler } from '../queue/worker/item.js'
import type { RunningHandlers } from './running-handlers.js'

/** What a queue needs from its coordinator. */
export interface QueueOwner {
  readonly handlers: RunningHandlers
  readonly buffer: OutageBuffer | undefined
  /** Returns false if a consumer must not start. @throws {ConclaveError} `closed`. */
  mayStart(): boolean
  /** Called when the queue has closed, so that the coordinator no longer has to wait for it. */
  forget(): void
}

/** A queue whose consumers a coordinator stops before the queue itself. */
export class OwnedQueue<Out, In = Out> extends Queue<Out, In> {
  readonly options: QueueOptions<Out, In>
  isClosed = false
  readonly #owner: QueueOwner
  readonly #consumers = new Set<Consumer<Out>>()

  constructor(client: Keyspace, name: string, options: QueueOptions<Out, In>, owner: QueueOwner) {
    super(client, name, lendBuffer(options, owner.buffer))
    this.options = options
    this.#owner = owner
  }

  override consume(handler: ItemHandler<Out>, options: ConsumeOptions = {}): Consumer<Out> {
    checkHandler(handler)
    const { handlers } = this.#owner
    const label = `the queue '${this.name}'`
    const consumer = super.consume(
      (item, signal) => handlers.run(label, () => handler(item, signal)),
      this.#owner.mayStart() ? options : { signal: AbortSignal.abort() },
    )
    this.#consumers.add(consumer)
    void consumer.ended.then(() => consumer.close()).then(() => this.#consumers.delete(consumer))
    return consumer
  }

  /** Why consumers cannot take items. */
  get problems(): (string | undefined)[] {
    return [...this.#consumers].map(({ problem }) => problem)
  }

  /** Closes the consumers. Other handlers can still enqueue items. */
  drain(drainMs: number): Promise<unknown> {
    return Promise.all([...this.#consumers].map((consumer) => consumer.close({ drainMs })))
  }

  override close(options: { readonly drainMs?: number } = {}): Promise<void> {
    const closed = super.close(options)
    if (!this.isClosed) closed.then(this.#owner.forget, this.#owner.forget)
    this.isClosed = true
    return closed
  }
}
