/** Replaces `conclave` in documentation examples. Its clients connect to the test cluster. */

import { type Client, type ConnectOptions, connect as realConnect } from '../../../client/index.js'
import { fixture } from './fixture.js'

export * from '../../../client/index.js'

/** Connects to the test cluster, unless the options contain a transport. */
export function connect(options: ConnectOptions = {}): Client {
  const { endpoints, transport } = fixture
  const here = options.transport === undefined && transport ? { endpoints, transport } : {}
  const client = realConnect({ ...options, ...here })
  fixture.clients.push(client)
  return client
}
