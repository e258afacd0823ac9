/** Tests that calls aborted by `AbortSignal.timeout()` fail with `deadline-exceeded`. */

import { expect, test } from '@jest/globals'
import {
  createFakeMembers,
  flushPromises,
  neverAnswer,
} from '../../test/support/client/fake-members.js'
import { createFakePipeline } from '../../test/support/client/fake-pipeline.js'
import { expectFailure } from '../../test/support/outcome.js'
import type { Client } from '../index.js'

/** Returns a signal like one from `AbortSignal.timeout()`, which the test aborts with `fire`. */
function timeout() {
  const abort = new AbortController()
  const reason = new DOMException('The operation was aborted due to timeout', 'TimeoutError')
  return { signal: abort.signal, fire: () => abort.abort(reason), reason }
}

const readFirst = (iterable: AsyncIterable<unknown>) => iterable[Symbol.asyncIterator]().next()

/** Calls that wait until they are aborted, since the member never responds. */
const WAITS: Readonly<Record<string, (client: Client, signal: AbortSignal) => Promise<unknown>>> = {
  'a read': (c, signal) => c.kv.get('k', { signal }),
  'streaming keys': (c, signal) => readFirst(c.kv.stream('k', { signal })),
  'reading pages': (c, signal) => readFirst(c.kv.pages('k', { signal })),
  'iterating over a watch': (c, signal) => readFirst(c.watch('k', { signal })),
  'opening a watch': (c, signal) => c.watch('k', { signal }).created,
  'a cache': (c, signal) => c.cache('k', { signal }).ready(),
  'waiting for a cache': (c, signal) => c.cache('k').ready({ signal }),
  'a lease renewal': (c, signal) => c.lease.keepAliveOnce(7n, { signal }),
}

test.each(Object.keys(WAITS))('%s fails with deadline-exceeded', async (name) => {
  const { client, first } = createFakeMembers(1)
  first.onRange = neverAnswer
  const { signal, fire, reason } = timeout()
  const failed = expectFailure(WAITS[name]!(client, signal))
  await flushPromises()
  fire()
  expect(await failed).toMatchObject({ code: 'deadline-exceeded', cause: reason })
  client.close()
})

test.each(['unary', 'pipeline'])('a sent write has an unknown outcome (%s)', async (transport) => {
  const [members, pipeline] = [createFakeMembers(1), createFakePipeline()]
  members.first.onPut = neverAnswer
  pipeline.first.behavior = 'mute'
  const { client } = transport === 'unary' ? members : pipeline
  const { signal, fire } = timeout()
  const failed = expectFailure(client.kv.put('k', 'v', { signal }))
  await flushPromises()
  fire()
  expect(await failed).toMatchObject({ code: 'deadline-exceeded', outcomeUnknown: true })
  const late = await expectFailure(client.kv.put('k', 'v', { signal }))
  expect(late).toMatchObject({ code: 'deadline-exceeded', outcomeUnknown: false })
  members.client.close()
  pipeline.client.close()
})

test('a watch with listeners ends without throwing an uncaught exception', async () => {
  const { client } = createFakeMembers(1)
  const { signal, fire } = timeout()
  const received: string[] = []
  client
    .watch('k', { signal })
    .on('put', () => {})
    .on('end', () => received.push('end'))
  await flushPromises()
  fire()
  await flushPromises()
  expect(received).toEqual(['end'])
  client.close()
})
