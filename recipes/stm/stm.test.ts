/** Transactions: isolation, writes, round trips and failures. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { type Client, ConclaveError, json, op, text } from '../../client/index.js'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { ConflictError, Session, type StmOptions, stm, type Transaction } from '../index.js'

let sim: RecipeSimulation
let worker: Worker
let client: Client

beforeEach(async () => {
  sim = await RecipeSimulation.start()
  worker = sim.worker('a')
  client = worker.client
})
afterEach(() => sim.stop())

const run = <T>(body: (tx: Transaction) => T | Promise<T>, options?: StmOptions) =>
  sim.settle(stm(client, body, options))
const failure = (body: (tx: Transaction) => unknown, options?: StmOptions) =>
  sim.failure(stm(client, body, options))
const put = (key: string, value: unknown) => sim.settle(client.kv.put(key, JSON.stringify(value)))
const value = async (key: string) => (await sim.settle(client.kv.get(key)))?.json()
const calls = (method: string) => worker.calls.get(method) ?? 0
/**
 * Returns the keys of the store, without the marker keys that show whether a commit was applied.
 */
const keys = async () => (await sim.keys()).filter((key) => !key.startsWith('stm-marks/'))

describe('a transaction', () => {
  test('writes everything at one revision, and returns the result of its body', async () => {
    await put('a', 7)
    const sum = await run(async (tx) => {
      const a = (await tx.get<number>('a')) ?? 0
      tx.put('a', a - 2)
      tx.put('b', 2)
      tx.delete('c')
      return a
    })
    expect(sum).toBe(7)
    const [a, b] = (await sim.settle(client.kv.getAll({ from: 'a', to: 'c' }))).kvs
    expect([a!.json(), b!.json()]).toEqual([5, 2])
    expect(a!.modRevision).toBe(b!.modRevision)
  })

  test('reads its own writes, including in ranges, in key order', async () => {
    await put('k/b', 1)
    await put('k/d', 2)
    const seen = await run(async (tx) => {
      tx.put('k/c', 3)
      tx.put('k/a', 4)
      tx.delete('k/d')
      tx.put('l', 5)
      expect(await tx.get('k/c')).toBe(3)
      expect(await tx.get('k/d')).toBeUndefined()
      return tx.getAll('k/')
    })
    expect(seen.map(({ keyString, value }) => [keyString, value])).toEqual([
      ['k/a', 4],
      ['k/b', 1],
      ['k/c', 3],
    ])
  })

  test('reads its own writes in a range without an upper bound', async () => {
    const seen = await run((tx) => {
      tx.put('k/a', 1)
      return tx.getAll({ from: 'k/', to: '\0' })
    })
    expect(seen.map(({ keyString }) => keyString)).toEqual(['k/a'])
  })

  test('returns the stored mod revision of a key, whatever it has written itself', async () => {
    const { revision } = await put('a', 1)
    await run(async (tx) => {
      tx.put('a', 2)
      expect(await tx.rev('a')).toBe(revision)
      expect(await tx.rev('none')).toBe(0)
    })
  })

  test('supports codecs and leases', async () => {
    const session = await sim.settle(Session.create(client))
    await run(async (tx) => {
      const names = tx.withCodec(text)
      names.put('name', 'Ada', { lease: session.id })
      expect(await names.get('name')).toBe('Ada')
    })
    const kv = await sim.settle(client.kv.get('name'))
    expect([kv!.text(), kv!.lease]).toEqual(['Ada', session.id])
    const error = await failure((tx) => tx.withCodec(json<number>()).get('name'))
    expect(error.code).toBe('invalid-value')
    await sim.settle(session.close())
  })

  test('reads at one revision, whatever other clients write', async () => {
    await put('a', 1)
    await put('b', 1)
    let others = 0
    const seen = await run(async (tx) => {
      const a = await tx.get('a')
      if (others++ === 0) await client.txn().then(op.put('a', '2'), op.put('b', '2')).commit()
      return [a, await tx.get('b'), await tx.getAll({ from: 'a', to: 'c' })]
    })
    expect(seen).toMatchObject([1, 1, [{ value: 1 }, { value: 1 }]])
  })

  test('runs again if its revision has been compacted', async () => {
    await put('a', 1)
    await put('b', 1)
    let attempts = 0
    const sum = await run(async (tx) => {
      const a = await tx.get<number>('a')
      if (attempts++ === 0) {
        const { revision } = await client.kv.put('b', '2')
        await client.kv.compact(revision)
      }
      return a! + (await tx.get<number>('b'))!
    })
    expect([sum, attempts]).toEqual([3, 2])
  })

  test('works in a namespace', async () => {
    const inside = client.namespace('ns/')
    await sim.settle(stm(inside, (tx) => tx.put('a', 1)))
    await sim.settle(stm(inside, async (tx) => tx.put('b', (await tx.getAll('')).length)))
    expect(await value('ns/b')).toBeGreaterThanOrEqual(1)
  })

  test('can contain another transaction, which commits separately', async () => {
    await run(async (tx) => {
      tx.put('outer', 1)
      await stm(client, (inner) => inner.put('inner', 1))
      expect(await tx.get('inner')).toBe(1)
    })
    expect(await keys()).toEqual(['inner', 'outer'])
  })
})

describe('a conflict', () => {
  test('makes the body run again on the current state', async () => {
    await put('a', 1)
    let attempts = 0
    await run(async (tx) => {
      const a = await tx.get<number>('a')
      if (attempts++ === 0) await client.kv.put('a', '10')
      tx.put('a', a! + 1)
    })
    expect([await value('a'), attempts]).toEqual([11, 2])
  })

  test('does not occur just because keys were last changed at different revisions', async () => {
    await put('old', 100)
    for (let i = 0; i < 5; i++) await put('between', i)
    await put('young', 0)
    const conflicts: number[] = []
    await run(
      async (tx) => {
        const [old, young] = await Promise.all([tx.get<number>('old'), tx.get<number>('young')])
        tx.put('old', old! - 1)
        tx.put('young', young! + 1)
      },
      { onConflict: (attempt) => conflicts.push(attempt) },
    )
    expect(conflicts).toEqual([])
    expect([await value('old'), await value('young')]).toEqual([99, 1])
  })

  test('in each of attemptsMax attempts makes the transaction fail without writing', async () => {
    await put('a', 0)
    let attempts = 0
    const error = await failure(
      async (tx) => {
        await tx.get('a')
        await client.kv.put('a', String(++attempts))
        tx.put('b', 1)
      },
      { attemptsMax: 5 },
    )
    expect(error).toBeInstanceOf(ConflictError)
    expect(error).toBeInstanceOf(ConclaveError)
    expect(error).toMatchObject({ code: 'conflict', attempts: 5 })
    expect(attempts).toBe(5)
    expect(await keys()).toEqual(['a'])
  })
})

describe('round trips', () => {
  test('parallel reads take one round trip, and so does the commit', async () => {
    await run((tx) => tx.put('warm', 1))
    const before = calls('Txn')
    await run(async (tx) => {
      await Promise.all(['a', 'b', 'c'].map((key) => tx.get(key)))
      await tx.get('a')
      tx.put('a', 1)
    })
    expect(calls('Txn') - before).toBe(2)
    expect(calls('LeaseGrant')).toBe(1)
  })

  test('the attempt after the first conflict sends no reads', async () => {
    await run((tx) => tx.put('a', 1))
    const before = calls('Txn')
    let attempts = 0
    await run(async (tx) => {
      const a = await tx.get<number>('a')
      if (attempts++ === 0) await client.kv.put('a', '5')
      tx.put('a', a! + 1)
    })
    expect(calls('Txn') - before).toBe(3)
    expect(await value('a')).toBe(6)
  })

  test('a body that only reads needs no commit, and an empty one no request', async () => {
    await run(() => {})
    await run((tx) => tx.getAll('k/'))
    expect(calls('Txn')).toBe(1)
    await run(() => {}, { isolation: 'repeatable-reads' })
    await run((tx) => tx.get('a'), { isolation: 'repeatable-reads' })
    expect(calls('Txn')).toBe(2)
    const readTwice = async (tx: Transaction) => [await tx.get('a'), await tx.get('b')]
    await run(readTwice, { isolation: 'repeatable-reads' })
    expect(calls('Txn')).toBe(5)
    expect(await sim.keys()).toEqual([])
  })

  test('there are as many markers as concurrent commits', async () => {
    await sim.settle(Promise.all([1, 2, 3].map((i) => stm(client, (tx) => tx.put(`k${i}`, i)))))
    for (let i = 0; i < 5; i++) await run((tx) => tx.put('k', i))
    expect((await sim.keys()).filter((key) => key.startsWith('stm-marks/'))).toHaveLength(3)
  })

  test('markers expire after their last use', async () => {
    await run((tx) => tx.put('a', 1))
    await sim.run(70_000)
    expect(await sim.keys()).toEqual(['a'])
  })
})

describe('invalid arguments and failures', () => {
  test('if the body throws, nothing is written and stm() throws the same error', async () => {
    const oops = new Error('oops')
    const error = await failure(async (tx) => {
      tx.put('a', 1)
      await tx.get('b')
      throw oops
    })
    expect(error).toBe(oops)
    expect(await sim.keys()).toEqual([])
  })

  test('a transaction that has ended rejects all calls', async () => {
    let kept: Transaction | undefined
    await run((tx) => {
      kept = tx
    })
    expect(() => kept!.put('a', 1)).toThrow(/has ended/)
    expect(() => kept!.delete('a')).toThrow(/has ended/)
    expect((await sim.failure(kept!.get('a'))).code).toBe('failed-precondition')
    expect((await sim.failure(kept!.getAll('a'))).code).toBe('failed-precondition')
  })

  test("a read or write beyond the server's limit on operations fails", async () => {
    let written = 0
    const error = await failure((tx) => {
      for (; written < 200; written++) tx.put(`k${written}`, 1)
    })
    expect(error).toMatchObject({ code: 'too-many-operations' })
    expect(error.message).toMatch(/127|128/)
    // The marker takes up one of the 128 operations.
    expect(written).toBe(127)
    await run((tx) => {
      for (let i = 0; i < 127; i++) tx.put(`k/${i}`, i)
    })
    expect((await failure((tx) => tx.getAll('k/'))).code).toBe('too-many-operations')
    const most = await run((tx) => tx.getAll({ from: 'k/1', to: 'k/2' }))
    // The keys 1, 10 to 19, and 100 to 126.
    expect(most).toHaveLength(38)
  })

  test('invalid options and keys are rejected immediately', async () => {
    expect((await failure(() => {}, { isolation: 'snapshot' as never })).code).toBe(
      'invalid-argument',
    )
    expect((await failure(() => {}, { attemptsMax: 0 })).code).toBe('invalid-argument')
    expect((await failure(() => {}, { opsMax: 0 })).code).toBe('invalid-argument')
    expect((await failure(() => {}, { timeoutMs: 0 })).code).toBe('invalid-argument')
    expect((await failure(() => {}, { markPrefix: '' })).code).toBe('invalid-argument')
    expect((await failure((tx) => tx.get(''))).code).toBe('invalid-argument')
    expect((await failure((tx) => tx.put('', 1))).code).toBe('invalid-argument')
    expect((await failure((tx) => tx.put('a', undefined))).code).toBe('invalid-argument')
  })

  test('if the body does not return, the transaction can still time out or be aborted', async () => {
    let bodySignal: AbortSignal | undefined
    const stuck = (tx: Transaction) => {
      bodySignal = tx.signal
      tx.put('a', 1)
      return new Promise<void>(() => {})
    }
    expect((await failure(stuck, { timeoutMs: 1_000 })).code).toBe('deadline-exceeded')
    expect(bodySignal!.aborted).toBe(true)
    const controller = new AbortController()
    const given = stm(client, stuck, { signal: controller.signal })
    controller.abort('enough')
    expect(await sim.failure(given)).toMatchObject({ code: 'cancelled', cause: 'enough' })
    expect(await sim.keys()).toEqual([])
  })

  test('a transaction with an unknown lease fails without writing anything', async () => {
    const error = await failure((tx) => {
      tx.put('a', 1)
      tx.put('b', 1, { lease: 4711n })
    })
    expect(error.code).toBe('lease-not-found')
    expect(await keys()).toEqual([])
  })

  test('a revoked marker lease costs one more attempt, but causes no conflict', async () => {
    await run((tx) => tx.put('a', 1))
    const [mark] = (await sim.settle(client.kv.getAll('stm-marks/'))).kvs
    await sim.settle(client.lease.revoke(mark!.lease))
    const conflicts: number[] = []
    await run((tx) => tx.put('a', 2), { onConflict: (attempt) => conflicts.push(attempt) })
    expect([await value('a'), conflicts]).toEqual([2, []])
  })
})

describe('a commit whose response is lost', () => {
  const addOne = async (tx: Transaction) => {
    const a = (await tx.get<number>('a')) ?? 0
    tx.put('a', a + 1)
    return a + 1
  }
  beforeEach(async () => {
    await run(addOne)
  })
  /** Injects the fault into the next commit, not into the read before it. */
  const commitWithFault = (fault: 'answerLost' | 'arrivesLate' | 'held') => {
    let deliver: Promise<() => Promise<void>> | undefined
    const result = stm(client, async (tx) => {
      const next = await addOne(tx)
      deliver ??= worker.injectFault('Txn', fault)
      return next
    })
    return { result, sent: async () => (await deliver)!() }
  }

  test('is applied only once', async () => {
    expect(await sim.settle(commitWithFault('answerLost').result)).toBe(2)
    expect(await value('a')).toBe(2)
  })

  test('is applied only once if the first request arrives late and its conditions still hold', async () => {
    const { result, sent } = commitWithFault('arrivesLate')
    expect(await sim.settle(result)).toBe(2)
    // All conditions hold except the one on the marker.
    await sim.settle(sent())
    expect(await value('a')).toBe(2)
  })

  test('does not overwrite later values if the first request arrives late', async () => {
    const sent = worker.injectFault('Txn', 'arrivesLate')
    await run((tx) => tx.put('blind', 'mine'), { isolation: 'serializable' })
    await put('blind', 'theirs')
    await sim.settle((await sent)())
    expect(await value('blind')).toBe('theirs')
  })

  test('fails with outcome-unknown if there is no response before the timeout', async () => {
    const waiting = stm(
      client,
      async (tx) => {
        await addOne(tx)
        void worker.injectFault('Txn', 'held')
      },
      { timeoutMs: 2_000 },
    )
    const error = await sim.failure(waiting)
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
  })

  test('fails with outcome-unknown if the client is closed', async () => {
    const closing = stm(client, async (tx) => {
      await addOne(tx)
      void worker.injectFault('Txn', 'arrivesLate').then(() => client.close())
    })
    const error = await sim.failure(closing)
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
  })

  test('fails with outcome-unknown if markers are disabled', async () => {
    void worker.injectFault('Txn', 'answerLost')
    const error = await failure((tx) => tx.put('b', 1), { markPrefix: false })
    expect(error).toMatchObject({ code: 'outcome-unknown', outcomeUnknown: true })
    expect((await sim.keys()).filter((key) => key.startsWith('stm-marks/'))).toHaveLength(1)
  })

  test('is applied only once if two responses are lost', async () => {
    let hasFault = false
    const result = await run(async (tx) => {
      const next = await addOne(tx)
      if (!hasFault)
        for (const fault of ['arrivesLate', 'answerLost'] as const)
          void worker.injectFault('Txn', fault)
      hasFault = true
      return next
    })
    expect([result, await value('a')]).toEqual([2, 2])
  })
})
