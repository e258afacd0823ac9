/** Leader selectors: running the callback, succession, lost sessions, failures, and closing. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import {
  RecipeSimulation,
  type Worker,
} from '../../test/support/simulated-cluster/recipe-simulation.js'
import { LeaderSelector, type LeaderSelectorOptions, type LeaderTerm, LostError } from '../index.js'

let sim: RecipeSimulation

beforeEach(async () => {
  sim = await RecipeSimulation.start()
})
afterEach(() => sim.stop())

/** Creates a process with a selector, and records its events. */
const createSelector = (owner: string, options: LeaderSelectorOptions = {}) => {
  const worker = sim.worker(owner)
  const selector = new LeaderSelector(worker.client, 's', { owner, ttlSeconds: 5, ...options })
  const events: string[] = []
  const terms: LeaderTerm[] = []
  selector.on('elected', (term) => {
    events.push('elected')
    terms.push(term)
  })
  selector.on('lost', ({ reason }) => events.push(`lost: ${reason}`))
  selector.on('error', (error) => events.push(`error: ${(error as Error).message}`))
  return { worker, selector, events, terms }
}
/** A callback that runs until its signal aborts. */
const runUntilAborted = (term: LeaderTerm) =>
  new Promise<void>((resolve) => {
    if (term.signal.aborted) resolve()
    else term.signal.addEventListener('abort', () => resolve(), { once: true })
  })
const runForever = () => new Promise<void>(() => {})
const until = (what: string, condition: () => boolean) => sim.until(what, condition)
const sleep = (worker: Worker, ms: number) =>
  new Promise<void>((resolve) => worker.clock.after(ms, resolve))

describe('a leader selector', () => {
  test('runs the callback in one process, and in the next one after close()', async () => {
    const [a, b] = [createSelector('a', { value: 'at a' }), createSelector('b')]
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    b.selector.start(runUntilAborted)
    await sim.run(500)
    expect(b.events).toEqual([])
    expect((await sim.settle(b.selector.leader()))!.text()).toBe('at a')
    const all = await sim.settle(b.selector.participants())
    expect(all.map((each) => each.text())).toEqual(['at a', 'b'])
    await sim.settle(a.selector.close())
    await until('b leads', () => b.selector.leads)
    expect(a.selector.leads).toBe(false)
    expect(a.events).toEqual(['elected'])
    expect(b.terms[0]!.fencingToken).toBeGreaterThan(a.terms[0]!.fencingToken)
    await sim.settle(b.selector.close())
    expect(await sim.keys()).toEqual([])
  })

  test('campaigns again after the callback has finished, behind the other candidates', async () => {
    const ran: string[] = []
    const [a, b] = [createSelector('a'), createSelector('b')]
    const turn = (name: string, worker: Worker) => async () => {
      ran.push(name)
      await sleep(worker, 200)
    }
    a.selector.start(turn('a', a.worker))
    b.selector.start(turn('b', b.worker))
    await until('several terms', () => ran.length >= 6)
    expect(new Set(ran.slice(0, 2))).toEqual(new Set(['a', 'b']))
    const tokens = [...a.terms, ...b.terms].map(({ fencingToken }) => fencingToken)
    expect(new Set(tokens).size).toBe(tokens.length)
    await sim.settle(Promise.all([a.selector.close(), b.selector.close()]))
  })

  test('aborts the callback of a disconnected leader before the next one starts, and campaigns again', async () => {
    const [a, b] = [createSelector('a'), createSelector('b')]
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    b.selector.start(runUntilAborted)
    await sim.run(500)
    let endedAtMs = 0
    a.terms[0]!.signal.addEventListener('abort', () => {
      endedAtMs = sim.now
    })
    let beganAtMs = 0
    b.selector.on('elected', () => {
      beganAtMs = sim.now
    })
    sim.cut(a.worker)
    await until('b leads', () => b.selector.leads)
    expect(endedAtMs).toBeGreaterThan(0)
    expect(endedAtMs).toBeLessThan(beganAtMs)
    expect(a.terms[0]!.signal.reason).toBeInstanceOf(LostError)
    expect(a.terms[0]!.leads).toBe(false)
    sim.heal()
    await sim.run(2_000)
    await sim.settle(b.selector.close())
    await until('a leads again', () => a.selector.leads)
    expect(a.events).toEqual(['elected', 'lost: expired', 'elected'])
    await sim.settle(a.selector.close())
  })

  test('stops being a candidate when its lease expires, and campaigns again once it is connected', async () => {
    const [a, b] = [createSelector('a'), createSelector('b')]
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    b.selector.start(runUntilAborted)
    await sim.run(500)
    sim.cut(b.worker)
    await sim.run(8_000)
    expect(await sim.settle(a.selector.participants())).toHaveLength(1)
    sim.heal()
    await sim.run(8_000)
    expect(await sim.settle(a.selector.participants())).toHaveLength(2)
    await sim.settle(a.selector.close())
    await until('b leads', () => b.selector.leads)
    await sim.settle(b.selector.close())
  })

  test('campaigns again after an operator has deleted its key', async () => {
    const a = createSelector('a')
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    await sim.run(1_500)
    await sim.settle(a.worker.client.kv.delete(a.terms[0]!.key))
    await until('a leads again', () => a.terms.length === 2)
    expect(a.events).toEqual(['elected', 'lost: deleted', 'elected'])
    await sim.settle(a.selector.close())
  })

  test('passes the callback a term that can proclaim values and guard transactions', async () => {
    const a = createSelector('a')
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    const [term] = a.terms
    await sim.settle(term!.proclaim('news'))
    expect((await sim.settle(a.selector.leader()))!.text()).toBe('news')
    const guarded = async () =>
      (
        await sim.settle(
          a.worker.client
            .txn()
            .if(...term!.guard())
            .commit(),
        )
      ).succeeded
    expect(await guarded()).toBe(true)
    await sim.settle(a.selector.close())
    expect(await guarded()).toBe(false)
    expect(await sim.failure(term!.proclaim('late'))).toBeInstanceOf(LostError)
  })
})

describe('a callback that fails', () => {
  test('is called again after increasing delays, and other processes can lead in between', async () => {
    const [a, b] = [createSelector('a'), createSelector('b')]
    const atMs: number[] = []
    a.selector.start(() => {
      atMs.push(sim.now)
      throw new Error('no')
    })
    await sim.run(30_000)
    // The delays are 100, 200, 400, … 10,000 ms. Jitter shortens each by up to a half.
    expect(atMs.length).toBeGreaterThan(4)
    expect(atMs.length).toBeLessThan(12)
    expect(a.events.slice(0, 2)).toEqual(['elected', 'error: no'])
    b.selector.start(runUntilAborted)
    await until('b leads', () => b.selector.leads)
    await sim.settle(Promise.all([a.selector.close(), b.selector.close()]))
  })

  test('does not stop the selector, even if no listener handles the error', async () => {
    const worker = sim.worker('a')
    const selector = new LeaderSelector(worker.client, 's')
    let terms = 0
    selector.start(() => {
      terms++
      throw new Error('no')
    })
    await until('three terms', () => terms === 3)
    await sim.settle(selector.close())
  })

  test('because its signal aborted is not an error', async () => {
    const a = createSelector('a')
    a.selector.start(async (term) => {
      await runUntilAborted(term)
      throw term.signal.reason
    })
    await until('a leads', () => a.selector.leads)
    await sim.settle(a.selector.close())
    expect(a.events).toEqual(['elected'])
  })

  test('for another reason while the selector is closing is reported', async () => {
    const a = createSelector('a')
    a.selector.start(async (term) => {
      await runUntilAborted(term)
      throw new Error('cannot clean up')
    })
    await until('a leads', () => a.selector.leads)
    await sim.settle(a.selector.close())
    expect(a.events).toEqual(['elected', 'error: cannot clean up'])
  })
})

describe('a callback that ignores its signal', () => {
  test('makes close() fail after the timeout, and the leadership is released', async () => {
    const [a, b] = [createSelector('a', { stopTimeoutMs: 300 }), createSelector('b')]
    a.selector.start(runForever)
    await until('a leads', () => a.selector.leads)
    b.selector.start(runUntilAborted)
    const beganAtMs = sim.now
    const error = await sim.failure(a.selector.close())
    expect(error).toMatchObject({ code: 'deadline-exceeded' })
    expect(sim.now - beganAtMs).toBeLessThan(1_000)
    expect(a.terms[0]!.leads).toBe(false)
    await until('b leads', () => b.selector.leads)
    expect(a.events.at(-1)).toMatch(/^error: The leader callback is still running 300 ms/)
    await sim.settle(b.selector.close())
  })

  test('after the loss of leadership causes an error event, and is not called again while it is running', async () => {
    const a = createSelector('a', { stopTimeoutMs: 300 })
    let inside = 0
    let end = () => {}
    a.selector.start(async () => {
      expect(++inside).toBe(1)
      await new Promise<void>((resolve) => {
        end = resolve
      })
      inside--
    })
    await until('a leads', () => a.selector.leads)
    sim.cut(a.worker)
    await sim.run(10_000)
    sim.heal()
    await sim.run(10_000)
    expect(a.events.slice(0, 2)).toEqual(['elected', 'lost: expired'])
    expect(a.events[2]).toMatch(/^error: The leader callback is still running/)
    expect(a.events).toHaveLength(3)
    expect(await sim.keys()).toEqual([])
    end()
    await until('a leads again', () => a.selector.leads)
    end()
    const closing = a.selector.close()
    await sim.settle(closing)
  })
})

describe('run', () => {
  test('resolves when its signal aborts, and can be called again', async () => {
    const a = createSelector('a')
    for (let i = 0; i < 2; i++) {
      const controller = new AbortController()
      const running = a.selector.run(runUntilAborted, { signal: controller.signal })
      await until('a leads', () => a.selector.leads)
      controller.abort()
      await sim.settle(running)
      expect(await sim.keys()).toEqual([])
    }
  })

  test('also resolves while it waits to lead, and leaves no key behind', async () => {
    const [a, b] = [createSelector('a'), createSelector('b')]
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    const controller = new AbortController()
    const running = b.selector.run(runUntilAborted, { signal: controller.signal })
    await sim.run(500)
    controller.abort()
    await sim.settle(running)
    expect(b.events).toEqual([])
    expect(await sim.keys()).toHaveLength(1)
    await sim.settle(a.selector.close())
  })

  test('does not call the callback after close(), even if the election is won at the same time', async () => {
    const [a, b] = [createSelector('a'), createSelector('b')]
    a.selector.start(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    const joined = b.worker.injectFault('Txn', 'held')
    b.selector.start(runUntilAborted)
    await sim.run(500)
    await sim.settle(a.selector.close())
    const closed = b.selector.close()
    void (await joined)()
    await sim.settle(closed)
    expect(b.events).toEqual([])
    expect(await sim.keys()).toEqual([])
  })

  test('with autoRequeue: false settles like the callback', async () => {
    const a = createSelector('a', { autoRequeue: false })
    await sim.settle(a.selector.run(() => 'done'))
    const failing = a.selector.run(() => {
      throw new Error('no')
    })
    expect((await sim.failure(failing)).message).toBe('no')
    const losing = a.selector.run(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    await sim.run(1_500)
    await sim.settle(a.worker.client.kv.delete(a.terms.at(-1)!.key))
    expect(await sim.failure(losing)).toMatchObject({ code: 'lost', reason: 'deleted' })
    expect(a.events.at(-1)).toBe('lost: deleted')
    const stopping = a.selector.run(runUntilAborted)
    await sim.settle(a.selector.close())
    await sim.settle(stopping)
  })

  test('fails when the client is closed first', async () => {
    const a = createSelector('a')
    const running = a.selector.run(runUntilAborted)
    await until('a leads', () => a.selector.leads)
    a.worker.client.close()
    expect(await sim.failure(running)).toMatchObject({ code: 'closed' })
    expect(a.events).toEqual(['elected', 'lost: client-closed'])
  })

  test('is rejected while the selector is running, and after close()', async () => {
    const a = createSelector('a')
    a.selector.start(runUntilAborted)
    expect(() => a.selector.start(runUntilAborted)).toThrow(
      expect.objectContaining({ code: 'failed-precondition' }),
    )
    expect(await sim.failure(a.selector.run(runUntilAborted))).toMatchObject({
      code: 'failed-precondition',
    })
    await sim.settle(a.selector.close())
    await sim.settle(a.selector.close())
    expect(() => a.selector.start(runUntilAborted)).toThrow(
      expect.objectContaining({ code: 'closed' }),
    )
  })
})

describe('the constructor', () => {
  test.each([
    ['', {}],
    ['a/', {}],
    ['a', { ttlSeconds: 5, marginMs: 4_000 }],
    ['a', { owner: '' }],
    ['a', { stopTimeoutMs: 0 }],
    ['a', { stopTimeoutMs: Number.POSITIVE_INFINITY }],
    ['a', { backoffMinMs: -1 }],
    ['a', { backoffMinMs: 100, backoffMaxMs: 50 }],
  ])('rejects the name %j with %j', (name, options) => {
    const { client } = sim.worker('a')
    expect(() => new LeaderSelector(client, name, options)).toThrow(
      expect.objectContaining({ code: 'invalid-argument' }),
    )
  })
})
