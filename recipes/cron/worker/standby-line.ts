/**
 * Follows the place of a standby node among the standby nodes of its kind.
 *
 * As in an election, each node watches only the one before it. The first one follows the group, and
 * notices when it needs another member. Its key then leaves the line, which wakes the second one.
 */

import { isTransient } from '../../core/errors.js'
import { onAbort } from '../../core/retry/abort.js'
import { keepWatching } from '../../core/retry/read-and-watch.js'
import type { Session } from '../../core/session/session.js'
import { waitForChange } from '../../core/waiting/wait-for-change.js'

/** Receives the changes of a node's place. */
export interface LineListener {
  changed(): void
  /** The renewal thread or another client has deleted the node's key. */
  deleted(): void
  /** The line could not be read, and is read again after `delayMs`. */
  retrying(error: unknown, delayMs: number): void
}

/** Delay after a failure that is not transient, in milliseconds. */
const RETRY_MS = 5_000

/** The place of one node. */
export class StandbyLine {
  /**
   * Number of nodes before this one when its neighbour last changed, so only 0 is always exact.
   * Undefined until it has been read.
   */
  ahead: number | undefined
  readonly #listener: LineListener
  #controller: AbortController | undefined

  constructor(listener: LineListener) {
    this.#listener = listener
  }

  /** Follows the place of this key, until the session is lost or the next call. */
  follow({ client, signal: lost, waitingKeys }: Session, key: string): void {
    this.stop()
    const controller = new AbortController()
    this.#controller = controller
    const { signal } = controller
    onAbort(
      signal,
      onAbort(lost, () => controller.abort()),
    )
    // A node whose event loop is blocked must not keep the next one from following the group.
    const waitingKey = waitingKeys?.add(key)
    onAbort(signal, () => waitingKey?.end())
    // Greater keys come first, because etcd reads a whole range to sort it in descending order.
    const line = { from: key, to: `${key.slice(0, key.lastIndexOf('/'))}0` }
    const pass = async () => {
      const read = { limit: 2, keysOnly: true, signal }
      const { kvs, count, revision } = await client.kv.getAll(line, read)
      signal.throwIfAborted()
      const isInLine = kvs[0]?.keyString === key
      this.ahead = isInLine ? count - 1 : undefined
      if (isInLine) this.#listener.changed()
      else this.#listener.deleted()
      const to = kvs[1] === undefined ? line.to : `${kvs[1].keyString}\0`
      await waitForChange(
        { client, signal },
        [{ keyOrRange: { from: key, to }, filters: [] }],
        revision,
      )
    }
    void keepWatching(client, signal, pass, (error) => {
      // The session reports an outage.
      if (!isTransient(error)) this.#listener.retrying(error, RETRY_MS)
      return isTransient(error) || RETRY_MS
    })
  }

  stop(): void {
    this.ahead = undefined
    this.#controller?.abort()
  }
}
