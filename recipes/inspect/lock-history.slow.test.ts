/** Compares the terms that a replay finds with the order in which contenders got their locks. */

import { expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { subject } from '../../test/support/client/subject.js'
import { Mutex, RWLock, Semaphore } from '../index.js'
import { listTerms, type Term } from './lock-history.js'
import { Reader } from './reader.js'

async function readAllTerms(client: Client, path: string): Promise<Term[]> {
  const all: Term[] = []
  let revision: number | undefined
  do {
    const page = await listTerms(new Reader(client, 'conclave', { revision }), path)
    all.push(...page.items)
    revision = page.before
  } while (revision !== undefined)
  return all.reverse()
}

subject('listTerms', (server) => {
  const toPath = (name: string) => server.keyPrefix + name

  test('pages list every holder of a mutex once, and no waiter that gave up', async () => {
    const { client } = server
    const granted: number[] = []
    const take = () =>
      new Mutex(client, toPath('a')).using(({ fencingToken }) => void granted.push(fencingToken))
    for (let i = 0; i < 30; i++) await Promise.all([take(), take(), take(), take()])
    const last = await new Mutex(client, toPath('a')).acquire()
    await expect(new Mutex(client, toPath('a')).acquire({ waitMs: 20 })).rejects.toThrow()
    const terms = await readAllTerms(client, toPath('a'))
    expect(terms.map(({ fencingToken }) => fencingToken)).toEqual([...granted, last.fencingToken])
    expect(terms.at(-1)!.toRevision).toBeUndefined()
    for (const [i, term] of terms.slice(1).entries())
      expect(term.fromRevision).toBeGreaterThanOrEqual(
        terms[i]!.toRevision ?? terms[i]!.fromRevision,
      )
  })

  test('the search stops where the history is compacted', async () => {
    const { client } = server
    await new Mutex(client, toPath('b')).using(() => {})
    const held = await new Mutex(client, toPath('b')).acquire()
    const { revision } = await client.kv.put('other', '')
    await client.kv.compact(revision)
    await held.release()
    expect(await readAllTerms(client, toPath('b'))).toMatchObject([
      {
        fencingToken: held.fencingToken,
        fromRevision: revision,
        toRevision: revision + 1,
        isCut: true,
      },
    ])
  })

  test('readers and holders of permits have terms at the same time', async () => {
    const { client } = server
    const [rwLock, semaphore] = [
      new RWLock(client, toPath('rw')),
      new Semaphore(client, toPath('sem'), { limit: 2 }),
    ]
    await rwLock.write.using(() => {})
    await Promise.all([
      rwLock.read.acquire(),
      rwLock.read.acquire(),
      semaphore.acquire(),
      semaphore.acquire(),
    ])
    // Like the watch of a holder, after which nothing has been written.
    await using future = client.watch(toPath('other'), { startRevision: 1_000_000 })
    await future.created
    const open = { toRevision: undefined }
    expect(await readAllTerms(client, toPath('rw'))).toMatchObject([
      { access: 'write', toRevision: expect.any(Number) },
      { access: 'read', ...open },
      { access: 'read', ...open },
    ])
    expect(await readAllTerms(client, toPath('sem'))).toMatchObject([open, open])
  })
})
