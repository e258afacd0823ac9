/** What a node needs to commit a step: a transaction that starts, delays, skips or ends runs. */

import type { CronKeys } from '../store/keys.js'
import type { LiveIndex } from '../store/live-index.js'
import type { Placement } from '../store/placement.js'

/** The node that commits steps, and the state that they are based on. */
export interface ClaimContext {
  readonly keys: CronKeys
  readonly node: string
  readonly index: LiveIndex
  readonly placement: Placement
}
