/**
 * An instance of the service `orders`. It registers itself, campaigns, waits for a lock, and runs a
 * job every second. It reports to the demo over IPC.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { Coordinator } from 'conclave/recipes'

/** What an instance reports. `value` is a fencing token, or the time of a tick. */
export interface Report {
  readonly kind: 'leading' | 'locked' | 'tick' | 'lost'
  readonly value: number
}

const [instance, endpoints] = process.argv.slice(2)
const report = (kind: Report['kind'], value = 0) => process.send?.({ kind, value })
process.once('disconnect', () => process.exit())

const app = new Coordinator({
  service: 'orders',
  instance,
  endpoints: endpoints!.split(','),
  releaseOn: 'exit',
})
const server = createServer((_, response) => response.end(instance))
app.lead('reconciler', ({ fencingToken }) => report('leading', fencingToken))
await app.schedule('invoices', '* * * * * *', ({ scheduledMs }) => report('tick', scheduledMs))
await app.register({ server: server.listen(0, '127.0.0.1') })

const lock = await app.lock('ledger', { waitMs: Number.POSITIVE_INFINITY })
report('locked', lock.fencingToken)
await once(lock.signal, 'abort')
report('lost')
