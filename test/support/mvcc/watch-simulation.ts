/** Watch streams for tests. Their clients record all responses, and can be slow. */

import type { Init } from '../../../client/wire/codec.js'
import { type Event, EventType } from '../../../client/wire/generated/kv.js'
import { WatchCreateRequest, WatchResponse } from '../../../client/wire/generated/rpc.js'
import { decodeKey, encodeKey } from '../../../server/mvcc/interval.js'
import {
  ServerWatchHub,
  type ServerWatchHubOptions,
} from '../../../server/mvcc/server-watch-hub.js'
import type { ServerWatchStream, WatchSink } from '../../../server/mvcc/server-watch-stream.js'
import { WatchTraceRecorder } from '../../checkers/watch-trace.js'
import { SeededRandom } from '../random.js'
import { StoreSimulation } from './store-simulation.js'

/** A client that accepts `room` responses before it reports that it is full. */
export class TestClient {
  readonly recorder = new WatchTraceRecorder()
  readonly received: WatchResponse[] = []
  readonly stream: ServerWatchStream
  /** Number of responses that the client accepts before it is full. */
  room = Number.POSITIVE_INFINITY
  paused = false
  closed = false
  /** Called for each response. */
  reaction: (response: WatchResponse) => void = () => {}

  /** @param encoded whether the sink accepts encoded responses. */
  constructor(hub: ServerWatchHub, encoded: boolean) {
    const sink: WatchSink = {
      send: (response) => this.#take(WatchResponse.create(response)),
      header: (revision) => ({ revision }),
      pause: () => {
        this.paused = true
      },
      resume: () => {
        this.paused = false
      },
      closed: () => {
        this.closed = true
      },
    }
    if (encoded) sink.sendBytes = (bytes) => this.#take(WatchResponse.decode(bytes))
    this.stream = hub.open(sink)
  }

  /** Creates a watcher on `[key, end)`. */
  watch(key: string, end = '', more: Init<WatchCreateRequest> = {}): void {
    const request = WatchCreateRequest.create({
      key: encodeKey(key),
      rangeEnd: encodeKey(end),
      ...more,
    })
    this.recorder.create(request)
    this.stream.create(request)
  }

  /** Accepts `room` more responses. */
  drain(room = Number.POSITIVE_INFINITY): void {
    this.room = room
    this.stream.onDrain()
  }

  /** The formatted responses since the last call. */
  lines(): string[] {
    return this.received.splice(0).map(responseLine)
  }

  #take(response: WatchResponse): boolean {
    this.received.push(response)
    this.recorder.receive(response)
    this.reaction(response)
    return --this.room > 0
  }
}

/**
 * Formats a response: `#0 r5: put a=1@5 (0@4), delete b@5`, with id, header revision and previous
 * values.
 */
export function responseLine(response: WatchResponse): string {
  const { watchId, header, created, canceled, compactRevision, cancelReason } = response
  const words = [
    created ? 'created' : '',
    canceled ? 'canceled' : '',
    compactRevision ? `compacted ${compactRevision}` : '',
    cancelReason ? `'${cancelReason}'` : '',
    response.fragment ? 'fragment' : '',
    response.events.map(eventText).join(', '),
  ].filter((word) => word !== '')
  return `#${watchId} r${header?.revision}: ${words.join(' ')}`
}

function eventText({ type, kv, prevKv }: Event): string {
  const text = (value: Uint8Array) => (value.length > 20 ? `<${value.length}>` : decodeKey(value))
  const before = prevKv ? ` (${text(prevKv.value)}@${prevKv.modRevision})` : ''
  const at = `${decodeKey(kv!.key)}${type === EventType.PUT ? `=${text(kv!.value)}` : ''}`
  return `${type === EventType.PUT ? 'put' : 'delete'} ${at}@${kv!.modRevision}${before}`
}

/** A store with a watch hub. */
export class WatchSimulation {
  private constructor(
    readonly sim: StoreSimulation,
    readonly hub: ServerWatchHub,
  ) {}

  static async open(limits: Partial<ServerWatchHubOptions> = {}): Promise<WatchSimulation> {
    const sim = await StoreSimulation.open()
    const random = new SeededRandom(1)
    const { store, clock } = sim
    return new WatchSimulation(sim, new ServerWatchHub({ store, clock, random, ...limits }))
  }

  client(encoded = true): TestClient {
    return new TestClient(this.hub, encoded)
  }

  /** Runs scheduled work until none is left. */
  settle(): void {
    this.sim.clock.advance(0)
  }
}
