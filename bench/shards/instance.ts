/** A process that runs a set of shards with callbacks that stop at once, and serves calls to them. */

import { createServer } from 'node:http'
import { Coordinator } from '../../recipes/index.js'

/** A callback has started or stopped, or the process has called `run`. Times are milliseconds since 1970. */
export type ShardEvent = readonly [type: 'run' | 'start' | 'stop', shard: string, atMs: number]

const REPORT_MS = 100

const app = new Coordinator({ service: 'worker', endpoints: process.argv[2]!.split(',') })
const shards = app.shards('tenants')
const events: ShardEvent[] = []
const note = (type: ShardEvent[0], shard = '') =>
  events.push([type, shard, performance.timeOrigin + performance.now()])
const report = (then = () => {}) => process.send!(events.splice(0), then)
const server = createServer(({ url }, response) =>
  response.writeHead(url === '/' || shards.owned(url!.slice(1)) ? 200 : 421).end('ok'),
)

await app.register({ server: server.listen(0, '127.0.0.1') })
setInterval(() => events.length > 0 && report(), REPORT_MS)
process.on('disconnect', () => process.exit())
process.on('message', () => void app.close().then(() => report(() => process.exit())))
note('run')
shards.run(({ shard, signal }) => {
  note('start', shard)
  signal.addEventListener('abort', () => note('stop', shard))
})
