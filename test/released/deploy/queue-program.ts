/** A producer or consumer of any version, which notes its work in keys until it is killed. */

import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

/** The program's argument. */
export interface QueueProgramSpec {
  /** The compiled files of its version. */
  readonly dist: string
  readonly endpoints: string[]
  readonly role: 'producer' | 'consumer'
  readonly queue: string
  /** Unique among the programs of a queue. */
  readonly name: string
}

const ROUNDS_MAX = 5_000

const { dist, endpoints, role, queue: path, name }: QueueProgramSpec = JSON.parse(process.argv[2]!)
const load = (folder: string) => import(pathToFileURL(join(dist, folder, 'index.js')).href)
const { connect, op }: typeof import('../../../client/index.js') = await load('client')
const { Queue }: typeof import('../../../recipes/index.js') = await load('recipes')
const client = connect({ endpoints, timeoutMs: 60_000 })
const queue = new Queue<string>(client, path, { attemptsMax: 100, backoffMs: () => 1 })
process.send!('ready')

if (role === 'consumer')
  queue.consume(
    async (item) => {
      const value = item.value.trim()
      if (value.endsWith('7') && item.attempt === 1) return item.nack()
      return item.ack({ also: [op.put(`${path}-acked/${value}`, name)] })
    },
    { concurrency: 8 },
  )
else
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const values = [0, 1, 2, 3].map((i) => `${name}-${4 * round + i}`)
    await queue.enqueueMany([
      { value: values[0]!, id: values[0]! },
      { value: values[1]!.padEnd(600) },
      { value: values[2]!, delayMs: 20 },
      { value: values[3]!, group: `${round % 10}` },
    ])
    await client
      .txn()
      .then(...values.map((value) => op.put(`${path}-sent/${value}`, name)))
      .commit()
    await setTimeout(20)
  }
