/** The backend's reads and commits, compared with a plain Map. */

import { describe, expect, test } from '@jest/globals'
import type { Clock, Timer } from '../../client/host/clock.js'
import fc from '../../test/support/fast-check.js'
import type {
  Database,
  DatabaseReader,
  DatabaseWrite,
  KeyRange,
} from '../host/database/database.js'
import { MemoryDatabases } from '../host/database/memory.js'
import { Backend } from './backend.js'

/** A clock that the test advances. */
class ManualClock implements Clock {
  #now = 0
  #timers: { at: number; run: () => void }[] = []
  #soon: (() => void)[] = []
  now = () => this.#now
  wall = () => this.#now
  after(ms: number, run: () => void): Timer {
    const timer = { at: this.#now + ms, run }
    this.#timers.push(timer)
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer)
      },
    }
  }
  soon(run: () => void): void {
    this.#soon.push(run)
  }
  /** Ends this turn of the event loop: runs the callbacks passed to `soon`, then microtasks. */
  async turn(): Promise<void> {
    for (const run of this.#soon.splice(0)) run()
    for (let i = 0; i < 10; i++) await undefined
  }
  async advance(ms: number): Promise<void> {
    this.#now += ms
    const due = this.#timers.filter((timer) => timer.at <= this.#now)
    this.#timers = this.#timers.filter((timer) => timer.at > this.#now)
    for (const timer of due) timer.run()
    await this.turn()
  }
}

/** A database whose commits wait until the test completes them. */
class SlowDatabase implements Database {
  readonly held: { batch: readonly DatabaseWrite[]; pass: () => void; fail: (e: Error) => void }[] =
    []
  constructor(readonly inner: Database) {}
  get = (table: string, key: string) => this.inner.get(table, key)
  entries = (table: string, range?: KeyRange) => this.inner.entries(table, range)
  write(batch: readonly DatabaseWrite[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const pass = () => this.inner.write(batch).then(resolve, reject)
      this.held.push({ batch, pass, fail: reject })
    })
  }
  snapshot = () => this.inner.snapshot()
  sizes = () => this.inner.sizes()
  close = () => this.inner.close()
}

const bytes = (text: string) => Buffer.from(text)
const read = (reader: DatabaseReader, table: string, range?: KeyRange) =>
  [...reader.entries(table, range)].map(([key, value]) => `${key}=${Buffer.from(value)}`)

async function setup(limits: { commitWritesMax?: number } = {}) {
  const clock = new ManualClock()
  const databases = new MemoryDatabases()
  const database = new SlowDatabase(await databases.open('db', ['a', 'b', 'kv', 'meta']))
  const fatal: Error[] = []
  const backend = new Backend({ database, clock, ...limits, onFatal: (e) => fatal.push(e) })
  return { clock, databases, database, backend, fatal }
}

describe('commits in parts', () => {
  /** Completes commits until there are no more. */
  async function passAll(clock: ManualClock, database: SlowDatabase): Promise<void> {
    let passed = 0
    for (let turn = 0; turn < 20; turn++) {
      await clock.turn()
      for (; passed < database.held.length; passed++) database.held[passed]!.pass()
    }
  }
  const versions = (batch: readonly DatabaseWrite[]) => batch.map(({ table, key }) => table + key)

  test('writes between hold and release are committed together, except that writes to table kv may be committed earlier', async () => {
    const { clock, database, backend } = await setup({ commitWritesMax: 2 })
    backend.hold()
    for (let i = 0; i < 5; i++) backend.put('kv', `${i}`, bytes('x'))
    backend.put('meta', 'revision', bytes('1'))
    backend.delete('kv', 'old')
    const durable = backend.commit()
    await passAll(clock, database)
    expect(database.held.map(({ batch }) => versions(batch))).toEqual([
      ['kv0', 'kv1'],
      ['kv2', 'kv3'],
      ['kv4'],
    ])
    expect(read(backend, 'kv')).toEqual(['0=x', '1=x', '2=x', '3=x', '4=x'])
    backend.put('kv', '5', bytes('x'))
    backend.release()
    await clock.turn()
    database.held[3]!.pass()
    await durable
    expect(versions(database.held[3]!.batch)).toEqual(['kv5', 'kvold', 'metarevision'])
  })

  test('a very large batch is written in parts', async () => {
    const { clock, database, backend } = await setup({ commitWritesMax: 2 })
    for (let i = 0; i < 11; i++) backend.put('kv', `${String.fromCharCode(97 + i)}`, bytes('x'))
    backend.put('meta', 'revision', bytes('1'))
    const durable = backend.commit()
    await passAll(clock, database)
    await durable
    const sizes = database.held.map(({ batch }) => batch.length)
    expect(sizes).toEqual([2, 2, 8])
    expect(versions(database.held[2]!.batch)).toContain('metarevision')
  })

  /** Commits 200 writes. During each part, more follow unless the backend is behind. */
  async function commitUnderLoad(writesPerPart: number) {
    const { clock, database, backend } = await setup({ commitWritesMax: 10 })
    let count = 0
    const write = (writes: number) => {
      for (let i = 0; i < writes; i++) backend.put('kv', `${1e6 + count++}`, bytes('x'))
    }
    write(200)
    const outcome = { isDurable: false, waits: 0 }
    void backend.commit().then(() => {
      outcome.isDurable = true
    })
    for (let part = 0; part < 100 && !outcome.isDurable; part++) {
      await clock.turn()
      if (backend.isBehind) outcome.waits++
      else write(writesPerPart)
      database.held[part]!.pass()
      await clock.turn()
    }
    expect(backend.isBehind).toBe(false)
    return outcome
  }

  test.each([10, 11, 35, 100])('end although %i writes arrive during each part', async (writes) => {
    expect((await commitUnderLoad(writes)).isDurable).toBe(true)
  })

  test('do not delay a few writes', async () => {
    expect(await commitUnderLoad(4)).toEqual({ isDurable: true, waits: 0 })
  })
})

describe('backend', () => {
  test('reads return the same as a plain Map in every phase of a commit', async () => {
    const key = fc.integer({ min: 0, max: 30 }).map((n) => n.toString(32))
    const table = fc.constantFrom('a', 'b')
    const range = fc.record({ from: key, to: key, limit: fc.nat(12) }, { requiredKeys: [] })
    const step = fc.oneof(
      { weight: 6, arbitrary: fc.tuple(fc.constant('put' as const), table, key) },
      { weight: 3, arbitrary: fc.tuple(fc.constant('delete' as const), table, key) },
      { weight: 2, arbitrary: fc.tuple(fc.constant('read' as const), table, range) },
      { weight: 2, arbitrary: fc.tuple(fc.constant('commit' as const)) },
      { weight: 2, arbitrary: fc.tuple(fc.constant('complete' as const)) },
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: 'max' }), async (steps) => {
        const { clock, database, backend } = await setup()
        const model = { a: new Map<string, string>(), b: new Map<string, string>() }
        for (const [at, step] of steps.entries()) {
          if (step[0] === 'put') {
            backend.put(step[1], step[2], bytes(String(at)))
            model[step[1] as 'a'].set(step[2], String(at))
          } else if (step[0] === 'delete') {
            backend.delete(step[1], step[2])
            model[step[1] as 'a'].delete(step[2])
          } else if (step[0] === 'read') {
            const { from = '', to, limit } = step[2]
            const all = [...model[step[1] as 'a']]
              .filter(([key]) => key >= from && (to === undefined || key < to))
              .sort(([a], [b]) => (a < b ? -1 : 1))
            for (const reverse of [false, true]) {
              const ordered = reverse ? all.toReversed() : all
              const expected = ordered.slice(0, limit).map(([k, v]) => `${k}=${v}`)
              expect(read(backend, step[1], { ...step[2], reverse })).toEqual(expected)
            }
          } else if (step[0] === 'commit') {
            void backend.commit()
            await clock.turn()
          } else {
            database.held.shift()?.pass()
            await clock.turn()
          }
        }
        for (const [table, map] of Object.entries(model)) {
          for (let n = 0; n <= 30; n++) {
            const value = backend.get(table, n.toString(32))
            expect(value && String(Buffer.from(value))).toBe(map.get(n.toString(32)))
          }
        }
      }),
      { numRuns: 100 },
    )
  })

  test('a range does not change while it is read', async () => {
    const { backend } = await setup()
    backend.put('a', '1', bytes('one'))
    backend.put('a', '3', bytes('three'))
    const seen: string[] = []
    for (const [key] of backend.entries('a')) {
      seen.push(key)
      backend.put('a', '2', bytes('two'))
      backend.delete('a', '3')
    }
    expect(seen).toEqual(['1', '3'])
    expect(read(backend, 'a')).toEqual(['1=one', '2=two'])
  })

  test('all writes in a turn of the event loop share one commit, even if they exceed the limit', async () => {
    const { clock, database, backend } = await setup({ commitWritesMax: 3 })
    for (let i = 0; i < 8; i++) backend.put('a', String(i), bytes('x'))
    backend.put('b', 'index', bytes('8'))
    await clock.turn()
    expect(database.held.map(({ batch }) => batch.length)).toEqual([9])
  })

  test('a write is committed after the commit interval', async () => {
    const { clock, database, backend } = await setup()
    backend.put('a', '1', bytes('one'))
    await clock.advance(99)
    expect(database.held).toHaveLength(0)
    await clock.advance(1)
    expect(database.held).toHaveLength(1)
  })

  test('writes that arrive during a commit go into the next one', async () => {
    const { clock, database, backend } = await setup()
    const order: string[] = []
    backend.onCommit = () => order.push('onCommit')
    backend.put('a', '1', bytes('one'))
    void backend.commit().then(() => order.push('first'))
    await clock.turn()
    backend.put('a', '2', bytes('two'))
    void backend.commit().then(() => order.push('second'))
    backend.put('a', '3', bytes('three'))
    await clock.turn()
    expect(database.held).toHaveLength(1)
    database.held.shift()?.pass()
    await clock.turn()
    await clock.turn()
    expect(order).toEqual(['onCommit', 'first'])
    expect(read(backend.durable, 'a')).toEqual(['1=one'])
    expect(database.held.map(({ batch }) => batch.map(({ key }) => key))).toEqual([['2', '3']])
    database.held.shift()?.pass()
    await clock.turn()
    expect(order).toEqual(['onCommit', 'first', 'onCommit', 'second'])
    expect(read(backend.durable, 'a')).toEqual(['1=one', '2=two', '3=three'])
  })

  test('commit() without new writes waits for the current commit', async () => {
    const { clock, database, backend } = await setup()
    await backend.commit()
    backend.put('a', '1', bytes('one'))
    let isDone = false
    void backend.commit()
    await clock.turn()
    void backend.commit().then(() => {
      isDone = true
    })
    await clock.turn()
    expect(isDone).toBe(false)
    database.held.shift()?.pass()
    await clock.turn()
    expect(isDone).toBe(true)
    expect(backend.uncommittedBytes).toBe(0)
  })

  test('a failed commit is reported once, and nothing is written after it', async () => {
    const { clock, database, backend, fatal } = await setup()
    backend.put('a', '1', bytes('one'))
    const first = backend.commit()
    await clock.turn()
    backend.put('a', '2', bytes('two'))
    const second = backend.commit()
    database.held.shift()?.fail(new Error('EIO'))
    await expect(first).rejects.toThrow('could not commit')
    await expect(second).rejects.toThrow('could not commit')
    backend.put('a', '3', bytes('three'))
    await expect(backend.commit()).rejects.toThrow('could not commit')
    await clock.advance(1000)
    expect(database.held).toHaveLength(0)
    expect(fatal).toHaveLength(1)
    expect(fatal[0]?.cause).toEqual(new Error('EIO'))
  })

  test('the error for a full disk names the path and the remedy', async () => {
    const { clock, database, backend, fatal } = await setup()
    backend.put('a', '1', bytes('one'))
    const commit = backend.commit()
    await clock.turn()
    const full = { code: 'ENOSPC', path: '/data/member.db' }
    database.held.shift()?.fail(Object.assign(new Error('ENOSPC: no space left on device'), full))
    await expect(commit).rejects.toThrow('The disk is full')
    expect(fatal[0]?.message).toBe(
      'The backend database /data/member.db could not commit: ENOSPC: no space left on device. The disk is full: free space on it, then restart this member. All writes acknowledged before this error are safe.',
    )
  })

  test('a snapshot contains all earlier writes and no later ones', async () => {
    const { clock, database, backend } = await setup()
    backend.put('a', '1', bytes('one'))
    const snapshotting = backend.snapshot()
    await clock.turn()
    database.held.shift()?.pass()
    const snapshot = await snapshotting
    backend.put('a', '2', bytes('two'))
    void backend.commit()
    await clock.turn()
    database.held.shift()?.pass()
    await clock.turn()
    expect(read(backend.durable, 'a')).toEqual(['1=one', '2=two'])
    expect(read(snapshot, 'a')).toEqual(['1=one'])
    snapshot.close()
  })

  test('the sizes include uncommitted writes, and count an overwritten key only once', async () => {
    const { backend } = await setup()
    for (let i = 0; i < 1000; i++) backend.put('a', 'index', bytes('12345678'))
    expect(backend.sizes().usedBytes).toBeLessThan(100)
    backend.put('a', 'large', new Uint8Array(5000))
    expect(backend.sizes().usedBytes).toBeGreaterThan(5000)
  })

  test('abandon drops uncommitted writes and closes the database', async () => {
    const { clock, databases, database, backend, fatal } = await setup()
    backend.put('a', 'k', bytes('uncommitted'))
    const waiting = backend.commit()
    const abandoned = backend.abandon()
    await clock.advance(1000)
    for (const { pass } of database.held) pass()
    await expect(waiting).rejects.toThrow(/abandoned/)
    await abandoned
    await backend.close()
    const again = await databases.open('db', ['a', 'b'])
    expect([read(again, 'a'), fatal]).toEqual([[], []])
  })

  test('close commits all writes', async () => {
    const { clock, databases, database, backend } = await setup()
    backend.put('a', '1', bytes('one'))
    const closing = backend.close()
    await clock.turn()
    database.held.shift()?.pass()
    await closing
    expect(() => backend.put('a', '2', bytes('two'))).toThrow('closed')
    const again = await databases.open('db', ['a', 'b'])
    expect(read(again, 'a')).toEqual(['1=one'])
  })
})
