/** Handles for the permits of a semaphore. */

import type { KeyOwnership } from './key-ownership.js'
import { LockHandle } from './lock-handle.js'

/** Permits that are held. */
export class Permit extends LockHandle {
  /** Number of permits. */
  readonly permits: number

  /** @internal */
  constructor(held: KeyOwnership, owner: string, permits: number) {
    super(held, owner)
    this.permits = permits
  }
}
