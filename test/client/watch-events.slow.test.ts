/** Watch listeners, watches across compactions and lost connections, and bounded buffers. */

import { expect, test } from '@jest/globals'
import type { WatchBatch, Watcher } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

/** Reads batches until one reaches a revision. */
async function batchesTo(watcher: Watcher, revision: number): Promise<WatchBatch[]> {
  const batches: WatchBatch[] = []
  for await (const batch of watcher.batches()) {
    batches.push(batch)
    if (batch.revision >= revision) break
  }
  return batches
}

subject('watch events', (server) => {
  test('listeners get puts, deletes, batches, and the end', async () => {
    const { kv } = server.client
    const watcher = server.client.watch({ prefix: server.keyPrefix }, { prevKv: true })
    const received: string[] = []
    const ended = new Promise<void>((resolve) => {
      watcher
        .on('batch', ({ events }) => received.push(`batch of ${events.length}`))
        .on('put', (event) => received.push(`put ${event.kv.text()}`))
        .on('delete', (event) => {
          received.push(`delete ${event.prev?.text()}`)
          watcher.close()
        })
        .on('end', () => resolve())
    })
    await watcher.created
    await kv.put(`${server.keyPrefix}a`, '1')
    await kv.delete(`${server.keyPrefix}a`)
    await ended
    expect(received).toEqual(['batch of 1', 'put 1', 'batch of 1', 'delete 1'])
  })

  test('a watch from a compacted revision lists the current keys and then continues', async () => {
    const { kv } = server.client
    const { revision } = await kv.put(`${server.keyPrefix}a`, '1')
    await kv.put(`${server.keyPrefix}a`, '2')
    const newest = await kv.put(`${server.keyPrefix}b`, '3')
    await kv.compact(newest.revision)
    const watcher = server.client.watch(
      { prefix: server.keyPrefix },
      { startRevision: revision, onCompacted: 'relist' },
    )
    const batches = watcher.batches()
    const reported = async (upTo: number) => {
      const values: string[] = []
      for (let revision = 0; revision < upTo;) {
        const batch = (await batches.next()).value!
        if (batch.relisted !== undefined) expect(batch.relisted.complete).toBe(false)
        for (const event of batch.events)
          values.push(`${event.synthetic ? 'listed' : 'delivered'} ${event.kv.text()}`)
        revision = batch.revision
      }
      return values
    }
    expect(await reported(newest.revision)).toEqual(['listed 2', 'listed 3'])
    const after = await kv.put(`${server.keyPrefix}c`, '4')
    expect(await reported(after.revision)).toEqual(['delivered 4'])
    watcher.close()
  })

  test('a reader that fell behind a compaction gets the current state of the keys', async () => {
    const { kv } = server.client
    for (const name of ['stays', 'goes', 'changes']) await kv.put(server.keyPrefix + name, 'old')
    const watcher = server.client.watch(
      { prefix: server.keyPrefix },
      { onCompacted: 'relist', bufferEventsMax: 1 },
    )
    await watcher.created
    // The first event fills the buffer; the server then sends no more.
    for (let i = 0; i < 20; i++) await kv.put(`${server.keyPrefix}busy`, `${i}`)
    await kv.put(`${server.keyPrefix}changes`, 'new')
    await kv.delete(`${server.keyPrefix}goes`)
    const { revision } = await kv.put(`${server.keyPrefix}comes`, 'new')
    await kv.compact(revision)
    const batches = await batchesTo(watcher, revision)
    expect(batches.find((batch) => batch.relisted)?.relisted).toMatchObject({ complete: true })
    const reported = batches
      .flatMap((batch) => batch.events)
      .filter((event) => event.synthetic)
      .map(({ type, kv: one }) => `${type} ${one.keyString.slice(server.keyPrefix.length)}`)
    expect(reported).toEqual(['put busy', 'put changes', 'put comes', 'delete goes'])
  })

  test('a watch with a slow reader buffers a bounded number of events and misses none', async () => {
    const { kv } = server.client
    const watcher = server.client.watch({ prefix: server.keyPrefix }, { bufferEventsMax: 5 })
    await watcher.created
    const count = 120
    for (let i = 0; i < count; i++) await kv.put(`${server.keyPrefix}a`, `${i}`)
    const events = await takeEvents(watcher, count)
    expect(events.map((event) => Number(event.kv.text()))).toEqual(
      Array.from({ length: count }, (_, i) => i),
    )
  })

  test('a lost connection is reported, and no event is missed', async () => {
    const one = server.connect({ timeoutMs: 20_000 })
    const watcher = one.watch({ prefix: server.keyPrefix })
    const reported: string[] = []
    const done = new Promise<void>((resolve) => {
      watcher
        .on('disconnected', () => reported.push('disconnected'))
        .on('reconnected', () => reported.push('reconnected'))
        .on('put', ({ kv }) => {
          reported.push(kv.text())
          if (kv.text() === 'after') resolve()
        })
    })
    await watcher.created
    // The response to a put may arrive before its event.
    const delivered = new Promise((resolve) => watcher.on('put', resolve))
    await one.kv.put(`${server.keyPrefix}a`, 'before')
    await delivered
    await server.cluster.restart()
    await one.kv.put(`${server.keyPrefix}a`, 'after')
    await done
    expect(reported.filter((word, i) => word !== reported[i - 1])).toEqual([
      'before',
      'disconnected',
      'reconnected',
      'after',
    ])
  }, 60_000)

  test('a watcher can be read in only one way', async () => {
    const watcher = server.client.watch(`${server.keyPrefix}a`)
    watcher.on('put', () => {})
    await expect(watcher[Symbol.asyncIterator]().next()).rejects.toThrow('only one reader')
    watcher.close()
    expect(
      (await expectFailure(server.client.watch('k', { signal: AbortSignal.abort() }).created)).code,
    ).toBe('cancelled')
  })
})
