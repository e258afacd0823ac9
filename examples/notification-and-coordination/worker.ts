/** A worker that waits at a barrier, stores its result, and counts down a latch. */

import { connect } from 'conclave'
import { DAY_KEY, openBatch, RESULTS } from './batch.js'

const [endpoints = '', table = ''] = process.argv.slice(2)
const client = connect({ endpoints: endpoints.split(',') })
const { barrier, finished } = openBatch(client)

process.send?.('waits at the barrier')
await barrier.wait({ waitMs: 60_000 })
const day = await client.kv.get(DAY_KEY)
await client.kv.put(RESULTS + table, `imported for ${day?.text()}`)
await finished.countDown({ id: table })
client.close()
