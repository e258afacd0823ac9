/** Extracts the traces of individual watchers from the messages on a watch stream. */

import type { WatchCreateRequest, WatchResponse } from '../../client/wire/generated/rpc.js'

/** A watcher from its creation to its end, as seen by the client. */
export interface WatchTrace {
  readonly request: WatchCreateRequest
  /**
   * From `created` to `canceled` in order of arrival, including progress notifications for the
   * whole stream.
   */
  readonly responses: readonly WatchResponse[]
}

/** A trace that is still being recorded. */
interface Recording {
  readonly request: WatchCreateRequest
  readonly responses: WatchResponse[]
}

/** Assigns the responses of one stream to watchers. Pass all responses in order. */
export class WatchTraceRecorder {
  readonly #traces: Recording[] = []
  /** Requests that have no `created` response yet. The server responds in order. */
  readonly #requested: WatchCreateRequest[] = []
  readonly #open = new Map<number, Recording>()
  /**
   * Ids of watchers that the server canceled because of a compaction. The client may still cancel
   * them, which causes another response.
   */
  readonly #compacted = new Set<number>()

  /** All watchers so far in order of creation, including rejected ones. */
  get traces(): readonly WatchTrace[] {
    return this.#traces
  }

  /** Ids of open watchers. */
  get ids(): number[] {
    return [...this.#open.keys()]
  }

  /** Records a create request. */
  create(request: WatchCreateRequest): void {
    this.#requested.push(request)
  }

  /** Records a response. */
  receive(response: WatchResponse): void {
    const { watchId } = response
    if (response.created) this.#created(response)
    else if (watchId === -1)
      for (const recording of this.#open.values()) recording.responses.push(response)
    else {
      const recording = this.#open.get(watchId)
      if (response.canceled && recording === undefined && this.#compacted.delete(watchId)) return
      if (recording === undefined)
        throw new Error(`response for watcher ${watchId}, which is not open`)
      recording.responses.push(response)
      if (!response.canceled) return
      this.#open.delete(watchId)
      if (response.compactRevision > 0) this.#compacted.add(watchId)
    }
  }

  #created(response: WatchResponse): void {
    const request = this.#requested.shift()
    if (request === undefined) throw new Error('a watcher was created without a request')
    const recording = { request, responses: [response] }
    this.#traces.push(recording)
    if (response.canceled) return
    if (this.#open.has(response.watchId))
      throw new Error(`watcher ${response.watchId} was created twice`)
    this.#open.set(response.watchId, recording)
  }
}
