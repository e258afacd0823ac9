/** Tests iterations that are closed while they wait, or before they have started. */

import { Readable } from 'node:stream'
import { expect, test } from '@jest/globals'
import {
  createFakeMembers,
  flushPromises,
  neverAnswer,
} from '../../test/support/client/fake-members.js'
import { text } from '../kv/value-codec.js'
import { RpcError, Status } from '../wire/status.js'

/** Creates a client whose member confirms watches but sends no events. */
function createQuietClient() {
  const fake = createFakeMembers(1)
  fake.first.onWatch = ({ createRequest }, stream) => {
    if (createRequest !== undefined)
      stream.send({ watchId: createRequest.watchId, created: true, header: { revision: 7 } })
  }
  return fake
}

/** Whether the client has cancelled all watches or closed their streams. */
const isOver = ({ first }: ReturnType<typeof createQuietClient>) =>
  first.watches.every(
    ({ received, closed }) =>
      closed !== undefined || received.some((request) => request.cancelRequest !== undefined),
  )

test('return() ends a watch at once while it waits for the next batch', async () => {
  const fake = createQuietClient()
  const watcher = fake.client.watch('k')
  await watcher.created
  const batches = watcher.batches()
  const next = batches.next()
  await flushPromises()
  expect(await batches.return()).toEqual({ done: true, value: undefined })
  expect(await next).toEqual({ done: true, value: undefined })
  expect(watcher.closed).toBe(true)
  await flushPromises()
  expect(isOver(fake)).toBe(true)
  fake.client.close()
})

test('return() ends a watch whose iteration has not started', async () => {
  const { client } = createQuietClient()
  const watcher = client.watch('k')
  await watcher[Symbol.asyncIterator]().return()
  expect(watcher.closed).toBe(true)
  client.close()
})

test('an iteration that fails because there are listeners does not affect them', async () => {
  const { client } = createQuietClient()
  const watcher = client.watch('k').on('put', () => {})
  const batches = watcher.batches()
  await expect(batches.next()).rejects.toThrow('only one reader')
  await batches.return()
  await watcher.batches().return()
  expect(watcher.closed).toBe(false)
  client.close()
})

test('a Readable created from a watch can be destroyed while it waits', async () => {
  const { client } = createQuietClient()
  for (const error of [undefined, new Error('enough')]) {
    const watcher = client.watch('k')
    await watcher.created
    const readable = Readable.from(watcher)
    const closed = new Promise<unknown>((resolve) => {
      let failure: unknown
      readable.on('error', (one) => {
        failure = one
      })
      readable.on('close', () => resolve(failure))
    })
    readable.resume()
    await flushPromises()
    readable.destroy(error)
    expect(await closed).toBe(error)
    expect(watcher.closed).toBe(true)
  }
  client.close()
})

test('concurrent calls to next() resolve in order', async () => {
  const { client, first } = createQuietClient()
  const watcher = client.watch('k')
  await watcher.created
  const events = watcher[Symbol.asyncIterator]()
  const results = [events.next(), events.next(), events.next()]
  const put = (modRevision: number) => ({ kv: { key: Buffer.from('k'), modRevision } })
  first.watches[0]!.send({
    watchId: 1,
    events: [put(8), put(9), put(10)],
    header: { revision: 10 },
  })
  const revisions = (await Promise.all(results)).map(({ value }) => value?.kv.modRevision)
  expect(revisions).toEqual([8, 9, 10])
  await events.return()
  client.close()
})

test('return() ends kv.pages() at once while it waits for a member', async () => {
  const { client, clock, first } = createFakeMembers(1)
  first.onRange = neverAnswer
  for (const kv of [client.kv, client.kv.withCodec(text)]) {
    const pages = kv.pages('a')
    const next = pages.next()
    await flushPromises()
    await pages.return()
    expect(await next).toEqual({ done: true, value: undefined })
    await flushPromises()
    expect(clock.timerCount).toBe(0)
  }
  client.close()
})

test('return() ends kv.stream() at once while it waits for the next key', async () => {
  const { client, clock, first } = createFakeMembers(1)
  const kv = { key: Buffer.from('a'), value: Buffer.from('1'), modRevision: 3 }
  first.onRange = () => ({ kvs: [kv], count: 2, more: true, header: { revision: 3 } })
  const keys = client.kv.stream('a')
  await keys.next()
  const next = keys.next()
  await flushPromises()
  await keys.return()
  expect(await next).toEqual({ done: true, value: undefined })
  await flushPromises()
  expect(clock.timerCount).toBe(0)
  client.close()
})

test('a failure is thrown once, and ends the iteration', async () => {
  const { client, first } = createFakeMembers(1)
  first.onRange = () => {
    throw new RpcError(Status.PERMISSION_DENIED, 'etcdserver: permission denied')
  }
  const pages = client.kv.pages('a')
  await expect(pages.next()).rejects.toMatchObject({ code: 'permission-denied' })
  expect(await pages.next()).toEqual({ done: true, value: undefined })
  client.close()
})
