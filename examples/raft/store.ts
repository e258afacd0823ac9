/**
 * One member of a replicated store of counters, with an HTTP interface.
 *
 *     node store.js NAME DATA_DIR HTTP_PORT a=PEER_URL b=PEER_URL c=PEER_URL
 *     POST /key adds 1 to a counter, GET /key reads it, GET /status shows the member's role
 */

import { createServer, type IncomingMessage } from 'node:http'
import { startReplica } from 'conclave/raft'

const [name = '', dataDir, port, ...peers] = process.argv.slice(2)
const initialCluster = Object.fromEntries(
  peers.map((peer) => peer.split('=')).map(([member, ...urls]) => [member, urls]),
)

let counters = new Map<string, number>()

const replica = await startReplica(
  {
    apply(key: string) {
      const value = (counters.get(key) ?? 0) + 1
      counters.set(key, value)
      return value
    },
    snapshot: () => counters,
    restore(snapshot) {
      counters = snapshot
    },
  },
  // A short log, so that a member that was down catches up from a snapshot.
  { name, dataDir, initialCluster, snapshotCount: 100, snapshotCatchupEntries: 10 },
)

async function handle({ method, url: key = '' }: IncomingMessage): Promise<number | string> {
  if (key === '/status') return replica.status.isLeader ? 'leader' : 'follower'
  if (method === 'POST') return replica.propose(key)
  return replica.read(() => counters.get(key) ?? 0)
}

await replica.ready()
createServer((request, response) => {
  response.setHeader('content-type', 'text/plain')
  handle(request).then(
    (result) => response.end(String(result)),
    (error: Error) => response.writeHead(503).end(error.message),
  )
}).listen(Number(port), '127.0.0.1', () => process.send?.('ready'))

for (const event of ['SIGINT', 'SIGTERM', 'disconnect'])
  process.once(event, () => replica.stop().then(() => process.exit()))
throw await replica.failed
