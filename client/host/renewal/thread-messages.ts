/** The messages from an event loop to the renewal thread. */

import type { RenewalTarget, ThreadLease } from './renewal-thread.js'
import type { ThreadTls } from './thread-tls.js'

/** Copies of the package share the thread of this name. Change it with the messages or the memory. */
export const THREAD_NAME = 'renewalThread.1'

/** A call of a client's `Renewer`. `time` only passes `nowMs`. */
export type ThreadCommand =
  | { readonly type: 'open'; readonly loopMemory: SharedArrayBuffer }
  | { readonly type: 'tls'; readonly tls: ThreadTls }
  | { readonly type: 'target'; readonly target: RenewalTarget }
  | { readonly type: 'lease'; readonly key: number; readonly lease: ThreadLease | undefined }
  | { readonly type: 'time' }
  | { readonly type: 'close' }

/** A command, with the number of its client, and the time on the loop's clock. */
export type ThreadMessage = ThreadCommand & { readonly client: number; readonly nowMs: number }
