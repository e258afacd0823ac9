/** Spreads HTTP requests over three servers by weight, then over two after one has been killed. */

import { Registry, type Service } from 'conclave/recipes'
import { withWorkers } from '../workers.js'

const REQUESTS = 60

await withWorkers(new URL('./worker.js', import.meta.url), async (client, start) => {
  const ann = start('ann', '3')
  for (const worker of [ann, start('bob', '2'), start('cid', '1')])
    console.log(`${worker.name} ${await worker.nextReport()}`)

  const registry = new Registry(client, 'example-balancing')
  const web = registry.service('web', { policy: 'weighted-round-robin' })
  await web.ready()
  await sendRequests(web)

  await ann.kill()
  console.log('ann is killed; it stays registered until its lease expires')
  await sendRequests(web)
  await registry.close()
})

/** Sends the requests, and retries each failed one on another server. */
async function sendRequests(web: Service): Promise<void> {
  const counts = new Map<string, number>()
  let retries = 0
  for (let i = 0; i < REQUESTS; i++) {
    const tried: string[] = []
    const send = () =>
      web.using(
        async ({ id, address, port }) => {
          tried.push(id)
          return (await fetch(`http://${address}:${port}/`)).text()
        },
        { exclude: tried },
      )
    const name = await send().catch(send)
    retries += tried.length - 1
    counts.set(name, (counts.get(name) ?? 0) + 1)
  }
  const shares = [...counts].map(([name, count]) => `${name} ${count}`).sort()
  console.log(`${REQUESTS} requests served: ${shares.join(', ')}; ${retries} retried`)
}
