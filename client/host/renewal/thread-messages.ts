/** The messages from an event loop to the renewal thread. */

import type { RenewalTarget, ThreadLease } from './renewal-thread.js'
import type { ThreadTls } from './thread-tls.js'

/** Copies of the package share the thread of this name. Change it with the messages or the memory. */
export const THREAD_NAME = 'renewalThread.2'

/** The event loop of a client. */
export interface LoopDescription {
  /** Memory of its `SharedLoopTimes`. */
  readonly loopMemory: SharedArrayBuffer
  /** Its `performance.timeOrigin` and `performance.now()`. */
  readonly timeOrigin: number
  readonly nowMs: number
}

/** A call of a client's `Renewer`. */
export type ThreadCommand =
  | ({ readonly type: 'open' } & LoopDescription)
  | { readonly type: 'tls'; readonly tls: ThreadTls }
  | { readonly type: 'host'; readonly host: string; readonly ip: string }
  | { readonly type: 'target'; readonly target: RenewalTarget }
  | { readonly type: 'lease'; readonly key: number; readonly lease: ThreadLease | undefined }
  | { readonly type: 'close' }

/** A command, with the number of its client. */
export type ThreadMessage = ThreadCommand & { readonly client: number }
