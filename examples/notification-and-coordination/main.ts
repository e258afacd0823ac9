/** A coordinator starts three workers with a barrier, and waits for their results with a latch. */

import { withWorkers } from '../workers.js'
import { DAY_KEY, openBatch, RESULTS, TABLES } from './batch.js'

await withWorkers(new URL('./worker.js', import.meta.url), async (client, start) => {
  const { barrier, finished } = openBatch(client)
  await finished.reset()
  await barrier.hold()
  const workers = TABLES.map((table) => start(table))
  for (const worker of workers) console.log(`${worker.name} ${await worker.nextReport()}`)

  const killed = workers[0]!
  await killed.kill()
  console.log(`${killed.name} is killed`)

  await client.kv.put(DAY_KEY, 'Monday')
  await barrier.release()
  console.log(`The barrier opens; ${killed.name} restarts and finds it open`)
  start(killed.name)

  await finished.wait({ waitMs: 60_000 })
  console.log('All workers have finished:')
  for (const table of TABLES)
    console.log(`  ${table} ${(await client.kv.get(RESULTS + table))?.text()}`)
})
