/** Registers the HTTP server of a framework, which closes that server by itself. */

import { messageOf } from '../../client/internal.js'
import type { Coordinator } from '../coordinator/coordinator.js'
import { type RegisterOptions, readListenAddress } from '../coordinator/own-registration.js'

/** Registers the address of `options.server`. Logs a failure, since no caller waits for this. */
export async function registerServer(app: Coordinator, options: RegisterOptions): Promise<void> {
  try {
    const { server: _, ...others } = options
    await app.register({ ...others, ...(await readListenAddress(app.client, options)) })
  } catch (error) {
    if (!app.closed)
      app.client.log.error(`Could not register '${app.service}': ${messageOf(error)}`)
  }
}
