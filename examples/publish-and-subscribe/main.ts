/** Publishes orders to two subscribers. One is killed, and catches up after its restart. */

import { Topic } from 'conclave/recipes'
import { type Worker, withWorkers } from '../workers.js'

await withWorkers(new URL('./worker.js', import.meta.url), async (client, start) => {
  const orders = new Topic<number>(client, 'example/orders')
  const [billing, shipping] = [start('billing'), start('shipping')]

  console.log('Publishing orders 1 to 3:')
  for (const order of [1, 2, 3]) await orders.publish(order)
  const billed = await collectUntil(billing, 3)
  const shipped = await collectUntil(shipping, 3)

  await shipping.kill()
  console.log('shipping is killed. Publishing orders 4 to 6:')
  for (const order of [4, 5, 6]) await orders.publish(order)
  billed.push(...(await collectUntil(billing, 6)))

  console.log('shipping restarts:')
  shipped.push(...(await collectUntil(start('shipping'), 6)))
  console.log(`billing received ${billed.join(' ')}\nshipping received ${shipped.join(' ')}`)
})

/** Returns the orders that a subscriber acknowledges, up to the order `last`. */
async function collectUntil(subscriber: Worker, last: number): Promise<number[]> {
  const orders: number[] = []
  while (orders.at(-1) !== last) orders.push(Number(await subscriber.nextReport()))
  return orders
}
