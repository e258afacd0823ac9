/** The dashboard of `conclave up`. */

import { type Credentials, connect } from '../../../client/index.js'
import { type ListeningDashboard, listenDashboard } from '../../recipes/ui/listen-dashboard.js'

/** Serves the dashboard on loopback: on `port`, or on a free port if that is not available. */
export async function startLocalDashboard(
  endpoints: readonly string[],
  port: number,
): Promise<ListeningDashboard> {
  const connectAs = (auth: Credentials | false) => connect({ endpoints, auth, env: {} })
  const client = connectAs(false)
  const options = { client, login: connectAs, allowAnonymous: true }
  const listen = (port: number) => listenDashboard(options, { host: '127.0.0.1', port }, true)
  const { url, stop } = await listen(port).catch(() => listen(0))
  return { url, stop: () => stop().finally(() => client.close()) }
}
