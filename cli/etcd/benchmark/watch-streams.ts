/** The watch streams of a benchmark. They are not reopened, since that would distort the figures. */

import type { Init } from '../../../client/wire/codec.js'
import type { WatchCreateRequest } from '../../../client/wire/generated/rpc.js'
import { Watch } from '../../../client/wire/methods.js'
import { waitForAnyAbort } from '../../core/interruption.js'
import { Measurements } from './measurements.js'
import { type BenchmarkRun, benchmarkError } from './run.js'

type CreateWatcher = (request: Init<WatchCreateRequest>) => Promise<void>

/** Streams that are spread over the clients of a run, and close with them. */
export class WatchStreams {
  /** Receives the revision of each event. */
  onEvent: (revision: number) => void = () => {}
  readonly #run: BenchmarkRun
  readonly #streams: readonly CreateWatcher[]
  readonly #failure = new AbortController()
  readonly #ended: Promise<void>
  #received = 0
  #onReceived = (): void => {}

  constructor(run: BenchmarkRun, count: number) {
    this.#run = run
    this.#ended = waitForAnyAbort(run.signal, this.#failure.signal)
    this.#streams = Array.from({ length: count }, (_, i) => this.#open(i))
  }

  /** Creates watchers, one at a time on each stream. @throws {CliError} if a stream fails. */
  async create(
    total: number,
    requestAt: (index: number) => Init<WatchCreateRequest>,
  ): Promise<Measurements> {
    const measurements = new Measurements()
    const fill = async (create: CreateWatcher, first: number) => {
      for (let i = first; i < total; i += this.#streams.length)
        await measurements.measure(() => create(requestAt(i)))
    }
    await this.#waitFor(Promise.all(this.#streams.map(fill)))
    return measurements
  }

  /** Waits until this many events have arrived in all. @throws {CliError} if a stream fails. */
  waitForEvents(count: number): Promise<void> {
    return this.#waitFor(
      new Promise<void>((resolve) => {
        this.#onReceived = () => {
          if (this.#received >= count) resolve()
        }
        this.#onReceived()
      }),
    )
  }

  async #waitFor(work: Promise<unknown>): Promise<void> {
    await Promise.race([work, this.#ended])
    this.#failure.signal.throwIfAborted()
  }

  #open(index: number): CreateWatcher {
    const { clients } = this.#run
    const stream = clients[index % clients.length]!.stream(Watch.watch)
    const fail = (reason: string) => this.#failure.abort(benchmarkError(`watch failed: ${reason}`))
    let onCreated = (): void => {}
    stream.receive({
      message: ({ created, canceled, cancelReason, events }) => {
        if (canceled) fail(cancelReason || 'its revision has been compacted')
        else if (created) onCreated()
        for (const { kv } of events) this.onEvent(kv?.modRevision ?? 0)
        this.#received += events.length
        this.#onReceived()
      },
      close: (error) => fail(error?.details ?? 'the server closed the stream'),
    })
    return (createRequest) =>
      new Promise((resolve) => {
        onCreated = resolve
        stream.send({ createRequest })
      })
  }
}
