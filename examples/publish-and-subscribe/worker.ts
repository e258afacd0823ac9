/** A subscriber that saves its position in a cursor, and continues there after a restart. */

import { connect } from 'conclave'
import { Topic } from 'conclave/recipes'

const [endpoints = '', name = ''] = process.argv.slice(2)
const client = connect({ endpoints: endpoints.split(',') })
const orders = new Topic<number>(client, 'example/orders')
const cursor = orders.cursor(name)
const messages = orders.subscribe({ from: cursor })
process.once('disconnect', () => void messages.return?.())

for await (const message of messages) {
  console.log(`  ${name} handles order ${message.value}`)
  await cursor.ack(message)
  process.send?.(String(message.value))
}
client.close()
