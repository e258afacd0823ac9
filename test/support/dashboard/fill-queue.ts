/** Fills a queue with items in every state. */

import type { Client } from '../../../client/index.js'
import { Queue } from '../../../recipes/index.js'
import { waitFor } from '../processes/process-cluster.js'

/** Fills `receipts`. `text` is a group, an error, a result and a progress value. Close the queue. */
export async function fillReceipts(client: Client, text: string) {
  const queue = new Queue<string>(client, 'conclave/queues/receipts', {
    attemptsMax: 1,
    keep: { done: {} },
    owner: 'web-1',
  })
  const start = async (id: string, options = {}) => {
    await queue.enqueue(`to ${id}`, { id, ...options })
    return queue.receive()
  }
  await queue.setLimits({ concurrency: 5 })
  const running = await start('running', { group: 'busy' })
  running.progress(text)
  for (const id of ['4555', '4556']) await (await start(id)).ack({ result: text })
  await (await start('bounced')).nack({ reason: new Error('No such mailbox') })
  await (await start('failed')).nack({ reason: new Error(text) })
  await (await start('holder', { group: text, whenDead: 'hold' })).nack({ reason: new Error(text) })
  await queue.enqueue('to behind', { id: 'behind', group: text })
  await queue.enqueue('to later', { id: 'later', delayMs: 3_600_000 })
  await waitFor('the progress', async () => (await queue.get('running'))?.progress === text)
  return { queue, running }
}
