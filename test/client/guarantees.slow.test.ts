/**
 * The client's guarantees: order and exactly-once writes, and what it guarantees without the
 * pipeline.
 */

import { expect, test } from '@jest/globals'
import { ConclaveError, op } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('guarantees', (server) => {
  const pipelineTest = server.testWithDifference('pipeline')

  test('the client reports its guarantees, which do not change after the first call', async () => {
    const one = server.connect()
    const known = await one.ready()
    const pipelined = { transport: 'pipeline', writes: 'exactly-once', order: 'as issued' }
    const unary = { transport: 'unary', writes: 'at-most-once', order: 'none' }
    expect(known).toEqual(server.kind.differences.includes('pipeline') ? unary : pipelined)
    await one.kv.put(`${server.keyPrefix}a`, '1')
    expect(one.guarantees).toEqual(known)
  })

  test('a required pipeline is available, or every call fails with the reason', async () => {
    const one = server.connect({ pipeline: 'require' })
    const put = one.kv.put(`${server.keyPrefix}a`, '1')
    if (server.kind.name === 'etcd')
      expect(await expectFailure(put)).toMatchObject({
        code: 'unimplemented',
        outcomeUnknown: false,
      })
    else expect((await put).revision).toBeGreaterThan(1)
  })

  pipelineTest('writes that are not awaited are applied in the order of their calls', async () => {
    const { kv } = server.client
    const puts = Array.from({ length: 300 }, (_, i) =>
      kv.put(`${server.keyPrefix}${i % 7}`, `${i}`),
    )
    const revisions = (await Promise.all(puts)).map((put) => put.revision)
    expect(revisions).toEqual([...revisions].sort((a, b) => a - b))
    expect(new Set(revisions).size).toBe(300)
  })

  pipelineTest(
    'a read sees every earlier write by its client, whether awaited or not',
    async () => {
      const { kv } = server.client
      const reads: Promise<string | undefined>[] = []
      for (let i = 0; i < 100; i++) {
        void kv.put(`${server.keyPrefix}a`, `${i}`)
        if (i % 10 === 9) reads.push(kv.get(`${server.keyPrefix}a`).then((found) => found?.text()))
      }
      // Later writes may have been applied too, but no earlier one may be missing.
      const seen = (await Promise.all(reads)).map(Number)
      for (const [n, value] of seen.entries()) expect(value).toBeGreaterThanOrEqual(n * 10 + 9)
    },
  )

  test('if the server is killed, no write in flight is applied twice or lost without an error', async () => {
    const one = server.connect({ timeoutMs: 20_000 })
    await one.kv.put(`${server.keyPrefix}warm`, '1')
    const count = 200
    const write = (i: number) =>
      i % 2 === 0
        ? one.kv.put(`${server.keyPrefix}k/${i}`, `${i}`)
        : one
            .txn()
            .then(op.put(`${server.keyPrefix}k/${i}`, `${i}`))
            .commit()
    const outcomes = Array.from({ length: count }, (_, i) =>
      write(i).then(
        () => 'done',
        (error: unknown) => {
          if (!(error instanceof ConclaveError)) throw error
          return error.outcomeUnknown ? 'unknown' : 'rejected'
        },
      ),
    )
    await Promise.race(outcomes)
    await server.cluster.restart()
    const reported = await Promise.all(outcomes)
    const { kvs } = await server.connect().kv.getAll(`${server.keyPrefix}k/`)
    expect(kvs.every((kv) => kv.version === 1)).toBe(true)
    const there = new Set(kvs.map((kv) => Number(kv.text())))
    for (const [i, outcome] of reported.entries()) {
      if (outcome === 'done') expect(there).toContain(i)
      if (outcome === 'rejected') expect(there).not.toContain(i)
    }
    if (one.guarantees.writes === 'exactly-once')
      expect(new Set(reported)).toEqual(new Set(['done']))
  })

  pipelineTest('closing a client ends its session', async () => {
    const before = new Set(await server.client.lease.list())
    const one = server.connect()
    await one.kv.put(`${server.keyPrefix}a`, '1')
    const added = (await server.client.lease.list()).filter((id) => !before.has(id))
    expect(added).toHaveLength(1)
    one.close()
    let asked = 0
    while ((await server.client.lease.list()).includes(added[0]!))
      expect(++asked).toBeLessThan(2000)
  })
})
