/** Replaces `conclave/recipes` in documentation examples. Its coordinators use the test cluster. */

import { type CoordinatorOptions, Coordinator as RealCoordinator } from '../../../recipes/index.js'
import { connect } from './conclave.js'
import { fixture } from './fixture.js'

export * from '../../../recipes/index.js'

/** A coordinator that is closed after the example. Without a client, it uses the test cluster. */
export class Coordinator extends RealCoordinator {
  constructor(options: CoordinatorOptions) {
    super({ ...options, client: options.client ?? connect() })
    fixture.coordinators.push(this)
  }
}
