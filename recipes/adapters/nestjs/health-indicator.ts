/** The health indicator for `@nestjs/terminus`. It does not need that package. */

import type { Coordinator } from '../../coordinator/coordinator.js'

/** Reports the health of the coordinator to Terminus. `ConclaveModule` provides it. */
export class ConclaveHealthIndicator {
  readonly #app: Coordinator

  constructor(app: Coordinator) {
    this.#app = app
  }

  /**
   * Returns the result for `HealthCheckService.check`. Never rejects.
   *
   * @param key name in the response. Default: `conclave`.
   */
  async isHealthy(
    key = 'conclave',
  ): Promise<Record<string, { status: 'up' | 'down'; state?: string; message?: string }>> {
    const { ok, status: state, problems } = await this.#app.health()
    return { [key]: ok ? { status: 'up' } : { status: 'down', state, message: problems.join(' ') } }
  }
}
