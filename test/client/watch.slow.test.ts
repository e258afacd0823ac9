/** Watches: order, filters, progress, compaction, slow readers. */

import { expect, test } from '@jest/globals'
import { op, type WatchEvent } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure, takeEvents } from '../support/outcome.js'

subject('watch', (server) => {
  test('events come in order, with the previous value', async () => {
    const watcher = server.client.watch({ prefix: server.keyPrefix }, { prevKv: true })
    const began = await watcher.created
    const put = await server.client.kv.put(`${server.keyPrefix}a`, '1')
    await server.client.kv.put(`${server.keyPrefix}a`, '2')
    await server.client.kv.delete(`${server.keyPrefix}a`)
    const events = await takeEvents(watcher, 3)
    expect(events.map((event) => event.type)).toEqual(['put', 'put', 'delete'])
    expect(events.map((event) => event.kv.modRevision)).toEqual([1, 2, 3].map((n) => began + n))
    expect(put.revision).toBe(began + 1)
    expect(events.map((event) => event.prev?.text())).toEqual([undefined, '1', '2'])
  })

  test('a watch from an older revision gets the events since then', async () => {
    const { revision } = await server.client.kv.put(`${server.keyPrefix}a`, '1')
    await server.client.kv.put(`${server.keyPrefix}a`, '2')
    await server.client.kv.put(`${server.keyPrefix}other`, 'x')
    const events = await takeEvents(
      server.client.watch(`${server.keyPrefix}a`, { startRevision: revision }),
      2,
    )
    expect(events.map((event) => event.kv.text())).toEqual(['1', '2'])
  })

  test('filters exclude puts or deletes', async () => {
    const { revision } = await server.client.kv.put(`${server.keyPrefix}a`, '1')
    await server.client.kv.delete(`${server.keyPrefix}a`)
    await server.client.kv.put(`${server.keyPrefix}a`, '2')
    await server.client.kv.delete(`${server.keyPrefix}a`)
    const watch = (filters: ('no-put' | 'no-delete')[]) =>
      server.client.watch(`${server.keyPrefix}a`, { startRevision: revision, filters })
    const types = (events: WatchEvent[]) => events.map((event) => event.type)
    expect(types(await takeEvents(watch(['no-put']), 2))).toEqual(['delete', 'delete'])
    expect(types(await takeEvents(watch(['no-delete']), 2))).toEqual(['put', 'put'])
  })

  test('a batch contains only whole revisions', async () => {
    const watcher = server.client.watch({ prefix: server.keyPrefix })
    await watcher.created
    const ops = ['a', 'b', 'c'].map((name) => op.put(server.keyPrefix + name, name))
    const { revision } = await server.client
      .txn()
      .then(...ops)
      .commit()
    for await (const batch of watcher.batches()) {
      expect(batch.revision).toBe(revision)
      expect(batch.events).toHaveLength(3)
      break
    }
  })

  test('progress is reported on request', async () => {
    const watcher = server.client.watch(`${server.keyPrefix}a`)
    await watcher.created
    const { revision } = await server.client.kv.put(`${server.keyPrefix}unrelated`, '1')
    const ask = setInterval(() => watcher.requestProgress(), 50)
    for await (const batch of watcher.batches()) {
      expect(batch.events).toEqual([])
      if (batch.revision >= revision) break
    }
    clearInterval(ask)
  })

  test('a watch from a compacted revision ends with an error that says where to continue', async () => {
    const { revision } = await server.client.kv.put(`${server.keyPrefix}a`, '1')
    const newer = await server.client.kv.put(`${server.keyPrefix}a`, '2')
    await server.client.kv.compact(newer.revision)
    const watcher = server.client.watch(`${server.keyPrefix}a`, { startRevision: revision })
    const error = await expectFailure(takeEvents(watcher, 1))
    expect(error).toMatchObject({ code: 'compacted', compactRevision: newer.revision })
    const again = server.client.watch(`${server.keyPrefix}a`, {
      startRevision: error.compactRevision,
    })
    expect((await takeEvents(again, 1))[0]?.kv.text()).toBe('2')
  })

  test('closing a watch ends its loop; aborting it throws', async () => {
    const closed = server.client.watch(`${server.keyPrefix}a`)
    await closed.created
    setImmediate(() => closed.close())
    expect(await takeEvents(closed, 1)).toEqual([])
    const abort = new AbortController()
    const aborted = server.client.watch(`${server.keyPrefix}a`, { signal: abort.signal })
    await aborted.created
    setImmediate(() => abort.abort())
    expect(await expectFailure(takeEvents(aborted, 1))).toMatchObject({ code: 'cancelled' })
  })

  test('a slow reader gets everything and does not delay other readers', async () => {
    const slow = server.client.watch({ prefix: server.keyPrefix })
    const quick = server.client.watch({ prefix: server.keyPrefix })
    await Promise.all([slow.created, quick.created])
    const value = Buffer.alloc(32 * 1024, 'v')
    const count = 300
    for (let i = 0; i < count; i += 20)
      await Promise.all(
        Array.from({ length: 20 }, (_, j) =>
          server.client.kv.put(`${server.keyPrefix}${i + j}`, value),
        ),
      )
    const revisions = (events: WatchEvent[]) => events.map((event) => event.kv.modRevision)
    const read = revisions(await takeEvents(quick, count))
    expect(revisions(await takeEvents(slow, count))).toEqual(read)
    expect(read).toEqual([...read].sort((a, b) => a - b))
  })

  test('fragments of one revision are joined', async () => {
    const watcher = server.client.watch({ prefix: server.keyPrefix }, { fragment: true })
    await watcher.created
    const value = Buffer.alloc(60_000, 'v')
    const keys = Array.from(
      { length: 24 },
      (_, i) => `${server.keyPrefix}${String(i).padStart(2, '0')}`,
    )
    for (let i = 0; i < 2; i++) {
      const ops = keys.map((key) => op.put(key, value))
      await server.client
        .txn()
        .then(...ops)
        .commit()
    }
    const batches: number[] = []
    for await (const batch of watcher.batches()) {
      batches.push(batch.events.length)
      if (batches.reduce((a, b) => a + b) === 48) break
    }
    expect(batches.every((size) => size % 24 === 0)).toBe(true)
  })

  test('two hundred watches share a stream', async () => {
    const watchers = Array.from({ length: 200 }, (_, i) =>
      server.client.watch(`${server.keyPrefix}${i}`),
    )
    await Promise.all(watchers.map((watcher) => watcher.created))
    await Promise.all(
      watchers.map((_, i) => server.client.kv.put(`${server.keyPrefix}${i}`, `${i}`)),
    )
    const values = await Promise.all(
      watchers.map(async (watcher) => (await takeEvents(watcher, 1))[0]?.kv.text()),
    )
    expect(values).toEqual(watchers.map((_, i) => `${i}`))
  })
})
