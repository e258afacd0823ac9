/** Work that never failed spends no attempt, and an item that crashes its workers still dies. */

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { json } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import {
  QueueSimulation,
  type QueueUser,
} from '../../../test/support/simulated-cluster/queue-simulation.js'
import { type ConsumeOptions, type ItemHandler, Queue } from '../../index.js'

let sim: QueueSimulation
let observer: QueueUser

beforeEach(async () => {
  sim = await QueueSimulation.start()
  observer = sim.createUser('observer')
})
afterEach(() => sim.stop())

const hang = () => new Promise<never>(() => {})
const listDead = async () =>
  (await sim.settle(observer.queue.dead.list())).map(({ value }) => value)
const listAttempts = async () => {
  const { ready, delayed } = await sim.settle(observer.queue.inspect())
  return [...ready, ...delayed].map(({ attempts }) => attempts)
}

/** Restarts a worker that items named `bomb…` kill, until the queues are empty. */
async function runUntilEmpty(attemptsMax: number, options: ConsumeOptions, names = ['q']) {
  const starts: string[] = []
  const countItems = async () =>
    (await sim.keys()).filter((key) => /\/(v2|live\/item)\//.test(key)).length
  for (let crashes = 0; (await countItems()) > 0; crashes++) {
    expect(crashes).toBeLessThan(30)
    const worker = sim.worker(`w${crashes}`)
    let isKilled = false
    const handler: ItemHandler<string> = async ({ value, attempt }) => {
      if (isKilled) return hang()
      starts.push(`${value} ${attempt}`)
      if (!value.startsWith('bomb')) return sleep(worker.client.clock, 300)
      await sleep(worker.client.clock, 100)
      isKilled = true
      sim.kill(worker)
      return hang()
    }
    const queueOptions = { attemptsMax, ttlSeconds: 2, backoffMs: () => 0 }
    for (const name of names)
      new Queue<string>(worker.client, name, queueOptions).consume(handler, options)
    while (!isKilled && (await countItems()) > 0) await sim.run(500)
    await sim.run(3_000)
  }
  return starts
}

describe('an item that crashes its workers', () => {
  test.each<[number, ConsumeOptions, number]>([
    [1, {}, 1],
    [2, { prefetch: 9 }, 3],
    [3, { prefetch: 2 }, 4],
    [1, { concurrency: 10 }, 2],
    [3, { concurrency: 10 }, 4],
    [2, { concurrency: 3, prefetch: 5 }, 4],
  ])('is the only one to die (attemptsMax %i, %j)', async (attemptsMax, options, runsMax) => {
    const values = Array.from({ length: 14 }, (_, i) => (i % 7 === 2 ? `bomb${i}` : `fine${i}`))
    await sim.enqueue(observer, ...values)
    const starts = await runUntilEmpty(attemptsMax, options)
    expect((await listDead()).sort()).toEqual(['bomb2', 'bomb9'])
    expect(starts.filter((one) => one.startsWith('bomb2 ')).length).toBeLessThanOrEqual(runsMax)
    for (const { attempts } of await sim.settle(observer.queue.dead.list()))
      expect(attempts).toBe(attemptsMax)
  })

  test('costs prefetched items no attempt', async () => {
    await sim.enqueue(observer, 'bomb', 'a', 'b')
    expect(await runUntilEmpty(2, { prefetch: 2 })).toEqual(['bomb 1', 'bomb 2', 'a 1', 'b 1'])
  })

  test('does not kill the items of another queue in the same process', async () => {
    const other = new Queue<string>(observer.worker.client, 'other')
    await sim.enqueue(observer, 'bomb')
    await sim.settle(other.enqueue('fine'))
    await runUntilEmpty(2, {}, ['q', 'other'])
    expect([await listDead(), await sim.settle(other.dead.count())]).toEqual([['bomb'], 0])
  })

  test('does not stall a consumer if handlers hang while it is being isolated', async () => {
    const options = { attemptsMax: 1, ttlSeconds: 2 }
    const [a, b] = [sim.createUser('a', options), sim.createUser('b', options)]
    await sim.enqueue(a, 'suspect1', 'suspect2')
    a.queue.consume(hang, { concurrency: 2 })
    await sim.run(500)
    const started: string[] = []
    const handler: ItemHandler<string> = ({ value }) =>
      started.push(value) && value !== 'ok' && hang()
    b.queue.consume(handler, { concurrency: 3 })
    await sim.enqueue(b, 'hangs')
    sim.kill(a.worker)
    await sim.run(5_000)
    await sim.enqueue(b, 'ok')
    await sim.run(60_000)
    expect(started).toEqual(['hangs', expect.stringMatching(/suspect/), 'ok'])
    await sim.settle(b.queue.close({ drainMs: 0 }))
    expect(await listDead()).toEqual([])
  })
})

describe('an orderly close spends no attempt', () => {
  test.each<[string, ItemHandler<string>]>([
    ['ignores its signal', hang],
    ['rejects', (_, signal) => new Promise((_, fail) => signal.addEventListener('abort', fail))],
    ['returns', (_, signal) => new Promise((done) => signal.addEventListener('abort', done))],
    [
      'calls nack()',
      (item, signal) => new Promise(() => signal.addEventListener('abort', () => item.nack())),
    ],
  ])('of a handler that %s, or of prefetched items', async (_name, handler) => {
    await sim.enqueue(observer, 'x', 'y', 'z')
    for (let deploy = 0; deploy < 3; deploy++) {
      const { queue, worker } = sim.createUser(`v${deploy}`, { attemptsMax: 1 })
      const consumer = queue.consume(handler, { concurrency: 2, prefetch: 1 })
      await sim.run(500)
      expect(consumer.running).toBe(2)
      await sim.settle((deploy === 0 ? consumer : queue).close({ drainMs: 100 }))
      sim.kill(worker)
      expect(await listAttempts()).toEqual([0, 0, 0])
    }
  })

  test('but is logged if it interrupts a handler, and names an item that it keeps interrupting', async () => {
    await sim.settle(observer.queue.enqueue('x', { id: 'x' }))
    for (let deploy = 0; deploy < 3; deploy++) {
      const { queue } = sim.createUser(`v${deploy}`)
      await sim.settle(new Promise((started) => queue.consume(() => new Promise(started))))
      void queue.close({ drainMs: 100 })
      await sim.run(6_000)
    }
    const cause = expect.stringMatching(/within 100 ms.*Raise drainMs/)
    const repeated = expect.stringMatching(/^The item x .* 3 times/)
    const loss = expect.stringMatching(/lost an item.*'x'.*drainMs/)
    expect(sim.warnings).toEqual([cause, loss, cause, loss, cause, repeated, loss])
  })

  test('of an item whose claim is in flight', async () => {
    const { queue, worker } = sim.createUser('a')
    queue.consume(hang)
    await sim.run(500)
    const sent = worker.injectFault('Txn', 'held')
    await sim.enqueue(observer, 'x')
    const deliver = await sim.settle(sent)
    const closing = queue.close()
    await sim.run(100)
    await deliver()
    await sim.settle(closing)
    expect(await listAttempts()).toEqual([0])
  })

  test('and a draining handler can use the queue until it has ended', async () => {
    const { queue, worker } = sim.createUser('a')
    await sim.enqueue(observer, 'page 1', 'other')
    queue.consume(async () => {
      await sleep(worker.client.clock, 1_000)
      await queue.enqueue('page 2')
      await (await queue.receive()).ack()
    })
    await sim.run(500)
    const closing = queue.close()
    expect(() => queue.consume(hang)).toThrow(/closed/)
    await sim.settle(closing)
    expect((await sim.failure(queue.enqueue('late'))).code).toBe('closed')
    const items = await sim.settle(observer.queue.claim({ max: 5 }))
    expect(items.map(({ value }) => value)).toEqual(['page 2'])
  })
})

describe('a worker that survives the loss of its session spends no attempt', () => {
  async function stopCluster(): Promise<void> {
    const [machine] = sim.members.machines
    await sim.members.kill(machine!)
    await sim.run(15_000)
    await sim.members.boot(machine!)
  }

  test.each<[string, (user: QueueUser) => Promise<unknown>]>([
    ['in an outage', stopCluster],
    [
      'while it is cut off',
      async ({ worker }) => {
        sim.cut(worker)
        await sim.run(15_000)
        sim.heal()
      },
    ],
    [
      'when its lease is revoked',
      async () => {
        const [participant] = await sim.settle(observer.queue.participants())
        await sim.settle(observer.worker.client.lease.revoke(participant!.leaseId))
      },
    ],
  ])('%s', async (_name, interrupt) => {
    const user = sim.createUser('a', { attemptsMax: 1 })
    const attempts: number[] = []
    user.queue.consume((item, signal) => {
      attempts.push(item.attempt)
      return new Promise((_, fail) => signal.addEventListener('abort', fail))
    })
    await sim.enqueue(observer, 'x')
    for (let round = 1; round <= 3; round++) {
      await sim.until('the handler has started', () => attempts.length === round)
      await sim.run(2_000)
      await interrupt(user)
    }
    await sim.until('the handler has started', () => attempts.length === 4)
    expect(attempts).toEqual([1, 1, 1, 1])
  })

  test.each(['claim', 'ack'])('if the outage begins with its %s', async (request) => {
    const { queue, worker } = sim.createUser('a', { attemptsMax: 1 })
    let isAcked = false
    let runs = 0
    const consumer = queue.consume(() => request === 'ack' && ++runs === 1 && sim.cut(worker))
    consumer.on('acked', () => (isAcked = true))
    await sim.run(500)
    if (request === 'claim')
      void worker.injectFault('Txn', 'answerLost').then(() => sim.cut(worker))
    await sim.enqueue(observer, 'x')
    await sim.run(20_000)
    sim.heal()
    await sim.until('the item is done', () => isAcked)
  })

  test('but only once if its process was not running, as the handler may have blocked it', async () => {
    const { queue, worker } = sim.createUser('a', { attemptsMax: 1 })
    let runs = 0
    queue.consume(() => {
      runs++
      worker.clock.pause()
      sim.members.clock.after(15_000, () => worker.clock.resume())
      return sleep(worker.client.clock, 1)
    })
    await sim.enqueue(observer, 'x')
    await sim.run(90_000)
    expect([runs, await listDead()]).toEqual([2, ['x']])
  })
})

test.each([1, 2])(
  'of %i attempts, one that throws in an outage beside a running handler counts',
  async (attemptsMax) => {
    const failures: (() => void)[] = []
    const attempts: number[] = []
    const handle: ItemHandler<string> = async ({ value, attempt }) => {
      if (value === 'long') return hang()
      if (attempts.push(attempt) === attemptsMax) await new Promise<void>((go) => failures.push(go))
      throw new Error(`attempt ${attempt} failed`)
    }
    sim.createUser('a', { attemptsMax }).queue.consume(handle, { concurrency: 2, prefetch: 0 })
    for (const value of ['long', 'x']) await sim.enqueue(observer, value)
    await sim.until('the last attempt has started', () => failures.length > 0)
    sim.createUser('b', { attemptsMax }).queue.consume(handle)
    await sim.run(1_000)
    await sim.members.kill(sim.members.machines[0]!)
    failures[0]!()
    await sim.run(15_000)
    await sim.members.boot(sim.members.machines[0]!)
    await sim.run(30_000)
    expect(attempts).toHaveLength(attemptsMax)
    expect(await sim.settle(observer.queue.dead.list())).toMatchObject([
      { value: 'x', error: expect.stringContaining(`attempt ${attemptsMax} failed`) },
    ])
  },
)

describe('a value that a consumer cannot decode', () => {
  const decode = (): string => {
    throw new Error('unknown version')
  }
  const createOld = (owner: string) =>
    sim.createUser(owner, { attemptsMax: 1, codec: { ...json<string>(), decode } })

  test('waits for a consumer that can, however busy that is', async () => {
    const olds = [createOld('old1'), createOld('old2')]
    const { queue, worker } = sim.createUser('new', { attemptsMax: 1 })
    const attempts: number[] = []
    for (const old of olds) old.queue.consume(hang, { concurrency: 4 })
    queue.consume(({ attempt }) => attempts.push(attempt) && sleep(worker.client.clock, 3_000))
    await sim.run(500)
    await sim.enqueue(observer, ...'abcdefghij')
    await sim.until('all items have started', () => attempts.length === 10)
    expect([new Set(attempts), await listDead()]).toEqual([new Set([1]), []])
    for (const old of olds) expect(old.worker.calls.get('Txn')).toBeLessThan(80)
  })

  test('fails once no such consumer is left', async () => {
    const busy = sim.createUser('new')
    busy.queue.consume(hang)
    await sim.enqueue(observer, 'long')
    for (const owner of ['old1', 'old2']) createOld(owner).queue.consume(hang)
    await sim.enqueue(observer, 'x')
    await sim.run(20_000)
    expect(await listDead()).toEqual([])
    await sim.settle(busy.queue.close({ drainMs: 0 }))
    await sim.run(6_000)
    expect((await listDead()).sort()).toEqual(['long', 'x'])
  })
})
