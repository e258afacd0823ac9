/** Tests transactions and the types of their results. */

import { describe, expect, test } from '@jest/globals'
import { useSingleMember } from '../../test/support/client/use-single-member.js'
import { type Client, compare, type Op, op, type Txn } from '../index.js'
import type { GetOpResult, OpResult, PutOpResult, TxnResult } from './op-result.js'

let client: Client

useSingleMember((made) => {
  client = made
})

/** True if both types are identical. */
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false

describe('nested transactions', () => {
  const nest = (innermost: Op, levels: number) => {
    let one = innermost
    for (let i = 0; i < levels; i++) one = op.txn({ success: [one] })
    return one
  }

  // The larger values arrive in parts on the pipeline. A call with metadata is unary.
  test.each([
    [1, {}],
    [700_000, {}],
    [700_000, { metadata: { a: 'b' } }],
  ])('that only read values of %i bytes with %j stay out of the log', async (bytes, options) => {
    const keys = ['a', 'b', 'c', 'd', 'e', 'f']
    for (const key of keys) await client.kv.put(key, key.repeat(bytes))
    const inner = op.txn({
      compare: [compare('a').missing()],
      success: [op.get('a')],
      failure: [op.get('b'), nest(op.get({ from: 'c', to: 'f' }), 100), op.get('missing')],
    })
    const { raftIndex } = await client.maintenance.status()
    const { responses } = await client.txn().then(op.get('a'), inner, op.get('f')).commit(options)
    expect((await client.maintenance.status()).raftIndex).toBe(raftIndex)
    const listValues = (one: OpResult): string[] => {
      if (one.type === 'txn') return one.responses.flatMap(listValues)
      return one.type === 'get' ? [one.kvs.map((kv) => kv.text().at(bytes - 1)).join()] : []
    }
    expect(responses[1]).toMatchObject({ succeeded: false })
    expect(responses.map(listValues)).toEqual([['a'], ['b', 'c,d,e', ''], ['f']])
  })

  test.each([257, 600, 50_000])('are refused at %i levels', async (levels) => {
    const txn = client.txn().then(nest(op.put('a', ''), levels))
    await expect(txn.commit()).rejects.toMatchObject({
      code: 'too-many-operations',
      message: expect.stringContaining('more than 256 levels'),
      outcomeUnknown: false,
    })
  })
})

describe('the result of a transaction', () => {
  test('has a typed result for each operation of the executed branch', async () => {
    const guarded = () =>
      client
        .txn()
        .if(compare('typed/a').missing())
        .then(op.put('typed/a', '1'), op.get({ prefix: 'typed/' }))
        .else(op.delete('typed/a', { prevKv: true }))
        .commit()
    const first = await guarded()
    if (!first.succeeded) throw new Error('the key already existed')
    const [put, get] = first.responses
    expect(put.revision).toBe(first.revision)
    expect(get.kvs[0]?.text()).toBe('1')
    const second = await guarded()
    if (second.succeeded) throw new Error('the key did not exist')
    expect(second.responses[0].prev[0]?.text()).toBe('1')
    expect(second.responses.length).toBe(1)
  })

  test('includes the results of a nested transaction', async () => {
    const inner = client.txn().if(compare('nested/a').missing()).then(op.put('nested/a', 'i'))
    const result = await client
      .txn()
      .then(
        op.txn(inner),
        op.txn({
          compare: [compare('nested/none').exists()],
          success: [op.delete('nested/none')],
          failure: [op.get('nested/a'), op.put('nested/b', '2')],
        }),
      )
      .commit()
    if (!result.succeeded) throw new Error('the transaction had no conditions')
    const [one, two] = result.responses
    expect(one.succeeded && one.responses[0].type).toBe('put')
    if (two.succeeded) throw new Error('the key does not exist')
    const [read, put] = two.responses
    expect(read.kvs[0]?.text()).toBe('i')
    expect(put.type).toBe('put')
  })

  test('has results with a type field if it was built in a loop', async () => {
    let growing: Txn = client.txn()
    for (const key of ['loop/a', 'loop/b']) growing = growing.then(op.put(key, key), op.get(key))
    const { responses } = await growing.commit()
    expect(responses.map(({ type }) => type)).toEqual(['put', 'get', 'put', 'get'])
    const [, second] = responses
    expect(second?.type === 'get' && second.kvs[0]?.text()).toBe('loop/a')
  })

  test('depends on every key in the range that a condition names', async () => {
    const lease = await client.lease.grant(60)
    const { revision } = await client
      .txn()
      .then(
        op.put('range/a', 'v', { lease: lease.id }),
        op.put('range/b', 'v', { lease: lease.id }),
      )
      .commit()
    const all = compare({ prefix: 'range/' })
    const holds = async (...compares: Parameters<Txn['if']>) =>
      (
        await client
          .txn()
          .if(...compares)
          .commit()
      ).succeeded
    expect(
      await holds(
        all.version('=', 1),
        all.createRevision('=', revision),
        all.modRevision('=', revision),
        all.value('=', 'v'),
        all.lease('=', lease.id),
      ),
    ).toBe(true)
    await client.kv.put('range/b', 'w')
    expect(await holds(all.version('=', 1))).toBe(false)
    expect(await holds(all.modRevision('=', revision))).toBe(false)
    expect(await holds(all.value('=', 'v'))).toBe(false)
    expect(await holds(all.lease('=', lease.id))).toBe(false)
  })
})

describe('a transaction', () => {
  const code = expect.objectContaining({ code: 'invalid-argument' })

  test('rejects invalid conditions and operations', () => {
    expect(() => client.txn().if('a' as never)).toThrow(code)
    expect(() => client.txn().then({ put: 'a' } as never)).toThrow(code)
    expect(() => client.txn().else(undefined as never)).toThrow(code)
    expect(() => op.txn({ success: [{} as never] })).toThrow(code)
    expect(() => op.txn({ failure: ['a'] as never })).toThrow(code)
    expect(() => op.txn(null as never)).toThrow(code)
    expect(() => op.txn({} as never)).toThrow(code)
    expect(() => op.txn([op.get('a')] as never)).toThrow(code)
    // If a misspelled part were ignored, the transaction would succeed without it.
    expect(() => op.txn({ else: [op.put('a', '1')] } as never)).toThrow(/op\.txn\.else/)
    expect(() => op.txn({ success: op.get('a') as never })).toThrow(code)
    expect(() => op.txn({ compare: [{}] as never })).toThrow(code)
  })

  test('cannot itself be awaited', async () => {
    const txn = client.txn().then(op.get('a'))
    await expect((async () => await (txn as unknown))()).rejects.toThrow(/Await its commit/)
  })

  test('rejects operations and conditions with invalid arguments', () => {
    expect(() => op.get('')).toThrow(code)
    expect(() => op.put('a', 7 as never)).toThrow(code)
    expect(() => op.get('a', { limit: -1 })).toThrow(code)
    expect(() => compare('a').version('>=' as never, 1)).toThrow(code)
    expect(() => compare('a').modRevision('=', Number.NaN)).toThrow(code)
    expect(() => compare('a').lease('=', 7 as never)).toThrow(code)
  })
})

/** Never called; checked by the compiler. */
export async function typesOfTransactions(client: Client): Promise<void> {
  const result = await client
    .txn()
    .then(op.get('a'), op.put('b', '1'))
    .then(op.get('c'))
    .else(op.delete('a'))
    .commit()
  if (result.succeeded) {
    true satisfies Same<typeof result.responses, [GetOpResult, PutOpResult, GetOpResult]>
    // @ts-expect-error there are three results, not two
    true satisfies Same<typeof result.responses, [GetOpResult, PutOpResult]>
    result.responses[0].kvs
    // @ts-expect-error a put has no key-value pairs
    result.responses[1].kvs
    // @ts-expect-error there are only three results
    result.responses[3]
  } else {
    result.responses[0].deleted
    // @ts-expect-error the other branch has only one result
    result.responses[1]
  }
  // @ts-expect-error the result may be that of either branch
  result.responses[0].deleted
  const empty = await client.txn().if(compare('a').exists()).commit()
  true satisfies Same<typeof empty.responses, []>
  const wide: TxnResult = result
  wide.responses[0] satisfies OpResult | undefined
  const ops = [op.get('a'), op.put('b', '1')]
  const listed = await client
    .txn()
    .then(...ops, op.delete('c'))
    .commit()
  listed.responses.map(({ type }) => type)
  const nested = await client
    .txn()
    .then(op.txn({ success: [op.get('a')] }))
    .commit()
  if (nested.succeeded) {
    const [inner] = nested.responses
    if (inner.succeeded) inner.responses[0].kvs
    // @ts-expect-error the other branch is empty
    else inner.responses[0]
  }
  // @ts-expect-error a condition is not an operation
  client.txn().then(compare('a').exists())
  // @ts-expect-error an operation is not a condition
  client.txn().if(op.get('a'))
}
