/** Queues that exceed one page of a list, or the limits of their server. */

import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { type Client, connect } from '../../client/index.js'
import { ProcessCluster } from '../../test/support/processes/process-cluster.js'
import { Queue } from '../index.js'

async function withClient(flags: string[], run: (client: Client) => Promise<void>): Promise<void> {
  const cluster = await ProcessCluster.start(1, { flags: ['--storage=memory', ...flags] })
  const client = connect({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: 30_000 })
  try {
    await run(client)
  } finally {
    client.close()
    await cluster.stop()
  }
}

const range = (length: number) => Array.from({ length }, (_, i) => i)

test('a consumer starts with the most urgent item of a backlog, and keeps the order', () =>
  withClient([], async (client) => {
    await using queue = new Queue<number>(client, 'q')
    await Promise.all(range(6_000).map((value) => queue.enqueue(value)))
    await queue.enqueue(-1, { id: 'zzz', priority: 1 })
    const values: number[] = []
    await new Promise<void>((resolve) => {
      const handle = ({ value }: { value: number }) => values.push(value) === 6_001 && resolve()
      queue.consume(handle, { concurrency: 200 })
    })
    expect(values).toEqual([-1, ...range(6_000)])
  }))

test('on a server with low limits, only the call that exceeds them fails', () =>
  withClient(['--max-txn-ops=40', '--max-request-bytes=50000'], async (client) => {
    await using queue = new Queue<string>(client, 'q')
    const calls = ['a', 'x'.repeat(60_000), 'b'].map((value) => queue.enqueue(value))
    const results = await Promise.allSettled(calls)
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    await queue.enqueueMany(range(29).map((i) => ({ value: `${i}` })))
    const items = await queue.claim({ max: 31 })
    while (items.length < 31) items.push(...(await queue.claim({ max: 31 })))
    expect(items.map(({ value }) => value)).toEqual(['a', 'b', ...range(29).map(String)])
    await Promise.all(items.map((item) => item.ack()))
    expect(await queue.length()).toBe(0)
  }))

test.each([12, 34, 44])('a consumer claims fewer items at once with --max-txn-ops=%i', (opsMax) =>
  withClient([`--max-txn-ops=${opsMax}`], async (client) => {
    await using queue = new Queue<number>(client, 'q')
    for (const value of range(200)) await queue.enqueue(value)
    const values: number[] = []
    await new Promise<void>((resolve, reject) => {
      const handle = ({ value }: { value: number }) => values.push(value) === 200 && resolve()
      queue.consume(handle, { concurrency: 100 }).on('error', reject)
    })
    expect(values).toEqual(range(200))
  }),
)

test('concurrent enqueues with lengthMax succeed, in order, on a server with low limits', () =>
  withClient(['--max-txn-ops=16', '--max-request-bytes=50000'], async (client) => {
    await using queue = new Queue<string>(client, 'q', { lengthMax: 100 })
    const values = range(40).map((i) => `${i}`.padEnd(i < 30 ? 0 : 20_000))
    await Promise.all(values.map((value) => queue.enqueue(value)))
    const claimed: string[] = []
    while (claimed.length < values.length)
      for (const { value } of await queue.claim({ max: 31 })) claimed.push(value)
    expect(claimed).toEqual(values)
  }))
