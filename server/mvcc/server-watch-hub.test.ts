/** Tests watch streams from a client's point of view. Numbers in the titles are etcd issues. */

import { afterEach, describe, expect, test } from '@jest/globals'
import { WatchCreateRequest } from '../../client/wire/generated/rpc.js'
import { between, text } from '../../test/support/mvcc/store-simulation.js'
import { WatchSimulation } from '../../test/support/mvcc/watch-simulation.js'
import { ServerWatchHub } from './server-watch-hub.js'

let opened: WatchSimulation | undefined

async function open(limits: Parameters<typeof WatchSimulation.open>[0] = {}) {
  opened = await WatchSimulation.open(limits)
  const client = opened.client()
  return { sim: opened.sim, hub: opened.hub, client, settle: () => opened!.settle() }
}

afterEach(() => {
  opened?.hub.close()
  expect(opened?.sim.fatal ?? []).toEqual([])
  opened?.sim.store.close()
})

describe('create', () => {
  test('ids start at 0 and skip ids that the client has chosen', async () => {
    const { client } = await open()
    client.watch('a', '', { watchId: 1 })
    for (let i = 0; i < 3; i++) client.watch('a')
    client.watch('a', '', { watchId: 2 })
    expect(client.lines()).toEqual([
      '#1 r1: created',
      '#0 r1: created',
      '#2 r1: created',
      '#3 r1: created',
      "#-1 r1: created canceled 'mvcc: duplicate watch ID provided on the WatchStream'",
    ])
  })

  test('the id of a cancelled watcher can be chosen again, but is not generated again', async () => {
    const { client } = await open()
    client.watch('a')
    client.stream.cancel(0)
    client.watch('a')
    client.watch('a', '', { watchId: 0 })
    client.stream.cancel(1)
    client.watch('a', '', { watchId: 1 })
    expect(client.lines().map((line) => line.split(' ')[0])).toEqual('#0 #0 #1 #2 #1 #1'.split(' '))
  })

  test('an empty range and a negative revision are rejected, but the stream stays open', async () => {
    const { client } = await open()
    client.watch('b', 'a')
    client.watch('a', 'a')
    client.watch('a', '', { startRevision: -1 })
    client.watch('a')
    expect(client.lines()).toEqual([
      "#-1 r1: created canceled 'mvcc: watcher range is empty'",
      "#-1 r1: created canceled 'mvcc: watcher range is empty'",
      "#-1 r1: created canceled 'etcdserver: mvcc: required revision has been compacted'",
      '#0 r1: created',
    ])
  })

  test('an empty key means the first possible key, and an end of \\0 means no end', async () => {
    const { sim, client } = await open()
    client.watch('', '\0')
    client.watch('')
    client.watch('b', '\0')
    client.lines()
    sim.put('\0', '0')
    sim.put('a', '1')
    sim.put('c', '2')
    expect(client.lines()).toEqual([
      '#1 r2: put \0=0@2',
      '#0 r2: put \0=0@2',
      '#0 r3: put a=1@3',
      '#0 r4: put c=2@4',
      '#2 r4: put c=2@4',
    ])
  })

  test('requests have no effect once the stream is closed', async () => {
    const { sim, client, hub } = await open()
    client.watch('a')
    client.stream.close()
    client.stream.close()
    sim.put('a', '1')
    expect(client.lines()).toEqual(['#0 r1: created'])
    expect(hub.stats).toMatchObject({ streams: 0, watchers: 0 })
  })
})

describe('events', () => {
  test('are delivered in the same turn as the write, with its revision', async () => {
    const { sim, client } = await open()
    client.watch('a')
    sim.put('a', '1')
    sim.put('b', '1')
    sim.delete('a')
    expect(client.lines()).toEqual(['#0 r1: created', '#0 r2: put a=1@2', '#0 r4: delete a@4'])
  })

  test('from one revision are sent in a single response, in the order of the changes', async () => {
    const { sim, client } = await open()
    client.watch('a', 'z', { prevKv: true })
    client.watch('b')
    sim.put('c', '0')
    client.lines()
    const transaction = sim.store.begin()
    transaction.put('b', text('1'), 0n)
    transaction.put('a', text('2'), 0n)
    transaction.deleteRange(between('c', 'd'))
    transaction.end()
    expect(client.lines()).toEqual([
      '#1 r3: put b=1@3',
      '#0 r3: put b=1@3, put a=2@3, delete c@3 (0@2)',
    ])
  })

  test('are filtered, and no response is sent if none are left', async () => {
    const { sim, client } = await open()
    client.watch('a', 'z', { filters: [0] })
    client.watch('a', 'z', { filters: [1] })
    client.watch('a', 'z', { filters: [0, 1] })
    client.lines()
    sim.put('a', '1')
    sim.delete('a')
    expect(client.lines()).toEqual(['#1 r2: put a=1@2', '#0 r3: delete a@3'])
  })

  test('contain the previous value, except for newly created keys', async () => {
    const { sim, client } = await open()
    client.watch('a', '', { prevKv: true })
    client.lines()
    sim.put('a', '1')
    sim.put('a', '2')
    sim.delete('a')
    sim.put('a', '3')
    expect(client.lines()).toEqual([
      '#0 r2: put a=1@2',
      '#0 r3: put a=2@3 (1@2)',
      '#0 r4: delete a@4 (2@3)',
      '#0 r5: put a=3@5',
    ])
  })

  test('are the same for a sink that does not implement sendBytes', async () => {
    const { sim, hub } = await open()
    const plain = opened!.client(false)
    plain.watch('a', '', { prevKv: true })
    sim.put('a', '1')
    sim.put('a', '2')
    expect(plain.lines()).toEqual(['#0 r1: created', '#0 r2: put a=1@2', '#0 r3: put a=2@3 (1@2)'])
    expect(hub.stats.events).toBe(2)
  })

  test('are fragmented only if requested', async () => {
    const { sim, client } = await open({ fragmentBytes: 1000 })
    client.watch('a', 'z', { fragment: true })
    client.watch('a', 'z')
    client.lines()
    const transaction = sim.store.begin()
    for (const key of ['a', 'b', 'c']) transaction.put(key, new Uint8Array(600), 0n)
    transaction.end()
    expect(client.lines()).toEqual([
      '#0 r2: fragment put a=<600>@2',
      '#0 r2: fragment put b=<600>@2',
      '#0 r2: put c=<600>@2',
      '#1 r2: put a=<600>@2, put b=<600>@2, put c=<600>@2',
    ])
  })
})

describe('start revision', () => {
  test('in the past: events are read from history, then delivered live', async () => {
    const { sim, client, settle } = await open()
    sim.put('a', '1')
    sim.put('b', '2')
    sim.put('a', '3')
    client.watch('a', '', { startRevision: 2, prevKv: true })
    expect(client.lines()).toEqual(['#0 r4: created'])
    settle()
    sim.put('a', '4')
    expect(client.lines()).toEqual(['#0 r4: put a=1@2, put a=3@4 (1@2)', '#0 r5: put a=4@5 (3@4)'])
  })

  test('a write during catch-up is delivered only once', async () => {
    const { sim, client, settle } = await open()
    sim.put('a', '1')
    client.watch('a', '', { startRevision: 2 })
    sim.put('a', '2')
    settle()
    sim.put('a', '3')
    expect(client.lines().slice(1)).toEqual(['#0 r3: put a=1@2, put a=2@3', '#0 r4: put a=3@4'])
  })

  test('in the future: earlier events are not delivered (etcd 20221)', async () => {
    const { sim, client, settle } = await open()
    client.watch('a', '', { startRevision: 4 })
    for (const value of ['2', '3', '4', '5']) sim.put('a', value)
    settle()
    expect(client.lines().slice(1)).toEqual(['#0 r4: put a=4@4', '#0 r5: put a=5@5'])
  })

  test('at the compact revision: a deletion at that revision is delivered (etcd 18089)', async () => {
    const { sim, client, settle } = await open()
    sim.put('a', '1')
    sim.put('b', '1')
    sim.delete('a')
    sim.put('b', '2')
    sim.store.compact(4)
    await sim.clock.run(100)
    client.watch('a', 'z', { startRevision: 4, prevKv: true })
    settle()
    expect(client.lines()).toEqual(['#0 r5: created', '#0 r5: delete a@4, put b=2@5 (1@3)'])
  })

  test('below the compact revision: the watcher is created, then cancelled', async () => {
    const { sim, client, settle } = await open()
    for (let i = 0; i < 3; i++) sim.put('a', 'x')
    sim.store.compact(3)
    client.watch('a', '', { startRevision: 2 })
    settle()
    expect(client.lines()).toEqual(['#0 r4: created', '#0 r0: canceled compacted 3'])
    client.watch('a', '', { startRevision: 3 })
    settle()
    expect(client.lines()).toEqual(['#1 r4: created', '#1 r4: put a=x@3, put a=x@4'])
  })

  test('a long history is read in slices, and writes are possible in between', async () => {
    const { sim, client } = await open({ sliceEventsMax: 2 })
    for (let i = 2; i <= 7; i++) sim.put('a', `${i}`)
    client.watch('a', '', { startRevision: 2 })
    client.lines()
    sim.clock.turn()
    expect(client.lines()).toEqual(['#0 r7: put a=2@2, put a=3@3'])
    sim.put('a', '8')
    sim.clock.turn()
    expect(client.lines()).toEqual(['#0 r8: put a=4@4, put a=5@5'])
    opened!.settle()
    expect(client.lines()).toEqual(['#0 r8: put a=6@6, put a=7@7', '#0 r8: put a=8@8'])
  })

  test('revisions that changed only other keys take no turn', async () => {
    const { sim, client } = await open({ sliceEventsMax: 1 })
    for (const write of [() => sim.put('a', '1'), () => sim.delete('a'), () => {}]) {
      for (let i = 0; i < 9; i++) sim.put('other', 'x')
      write()
    }
    client.watch('a', 'b', { startRevision: 2 })
    client.lines()
    for (let turn = 0; turn < 3; turn++) sim.clock.turn()
    expect(client.lines()).toEqual(['#0 r30: put a=1@11', '#0 r30: delete a@21'])
    expect(opened!.hub.stats.slowWatchers).toBe(0)
  })

  test('a lone deletion at the compact revision is not skipped', async () => {
    const { sim, client, settle } = await open()
    sim.put('a', '1')
    sim.delete('a')
    for (let i = 0; i < 3; i++) sim.put('other', 'x')
    sim.store.compact(3)
    await sim.clock.run(100)
    client.watch('a', '', { startRevision: 3 })
    settle()
    expect(client.lines()).toEqual(['#0 r6: created', '#0 r6: delete a@3'])
  })

  test('a watcher that is slightly behind does not wait for one that is far behind', async () => {
    const { sim, client } = await open({ sliceEventsMax: 2 })
    for (let i = 2; i <= 21; i++) sim.put('a', `${i}`)
    client.watch('a', '', { startRevision: 2 })
    client.watch('a', '', { startRevision: 21 })
    client.lines()
    sim.clock.turn()
    sim.clock.turn()
    expect(client.lines()).toEqual(['#0 r21: put a=2@2, put a=3@3', '#1 r21: put a=21@21'])
  })
})

describe('cancel', () => {
  test('gets a response without a reason; an unknown id gets no response', async () => {
    const { sim, client } = await open()
    client.watch('a')
    client.stream.cancel(7)
    client.stream.cancel(0)
    client.stream.cancel(0)
    sim.put('a', '1')
    expect(client.lines()).toEqual(['#0 r1: created', '#0 r1: canceled'])
  })

  test('the id of a compacted watcher is reserved until the client cancels it', async () => {
    const { sim, client, settle } = await open()
    for (let i = 0; i < 3; i++) sim.put('a', 'x')
    sim.store.compact(4)
    client.watch('a', '', { startRevision: 2, watchId: 1 })
    settle()
    client.watch('b', '', { watchId: 1 })
    client.watch('b')
    client.watch('b')
    client.stream.cancel(1)
    client.stream.cancel(1)
    client.watch('b', '', { watchId: 1 })
    expect(client.lines()).toEqual([
      '#1 r4: created',
      '#1 r0: canceled compacted 4',
      "#-1 r4: created canceled 'mvcc: duplicate watch ID provided on the WatchStream'",
      '#0 r4: created',
      '#2 r4: created',
      '#1 r4: canceled',
      '#1 r4: created',
    ])
  })
})

describe('client that reacts synchronously', () => {
  test('a watcher cancelled during a live event gets no further events', async () => {
    const { sim, client } = await open()
    client.watch('a')
    client.watch('a')
    client.reaction = ({ events }) => {
      if (events.length > 0) client.stream.cancel(1)
    }
    sim.put('a', '1')
    expect(client.lines().slice(2)).toEqual(['#0 r2: put a=1@2', '#1 r2: canceled'])
  })

  test('a watcher cancelled during catch-up gets no further events', async () => {
    const { sim, client, settle } = await open()
    sim.put('a', '1')
    client.watch('a', '', { startRevision: 2 })
    client.watch('a', '', { startRevision: 2 })
    client.reaction = ({ events }) => {
      if (events.length > 0) client.stream.cancel(1)
    }
    settle()
    sim.put('a', '2')
    expect(client.lines().slice(2)).toEqual([
      '#0 r2: put a=1@2',
      '#1 r2: canceled',
      '#0 r3: put a=2@3',
    ])
  })

  test('if a client closes the stream on an event, no watcher gets further events', async () => {
    const { sim, hub, client, settle } = await open()
    sim.put('a', '1')
    for (const startRevision of [2, 2, 0]) client.watch('a', '', { startRevision })
    client.reaction = ({ events }) => {
      if (events.length > 0) client.stream.close()
    }
    settle()
    sim.put('a', '2')
    expect(client.lines().slice(3)).toEqual(['#0 r2: put a=1@2'])
    expect(hub.stats).toMatchObject({ streams: 0, watchers: 0, slowWatchers: 0 })
  })
})

describe('progress request', () => {
  test('gets a response only if all watchers are synced', async () => {
    const { sim, client, settle } = await open()
    client.stream.sendProgress()
    sim.put('a', '1')
    client.watch('a', '', { startRevision: 2 })
    client.watch('b')
    client.stream.sendProgress()
    expect(client.lines()).toEqual(['#0 r2: created', '#1 r2: created'])
    settle()
    client.stream.sendProgress()
    expect(client.lines()).toEqual(['#0 r2: put a=1@2', '#-1 r2: '])
  })

  test('gets no response while a watcher has not reached its start revision', async () => {
    const { sim, client } = await open()
    client.watch('a', '', { startRevision: 3 })
    client.lines()
    sim.put('b', '2')
    client.stream.sendProgress()
    expect(client.lines()).toEqual([])
    sim.put('b', '3')
    client.stream.sendProgress()
    expect(client.lines()).toEqual(['#-1 r3: '])
  })

  test('does not overtake queued events (etcd 15220)', async () => {
    const { sim, client } = await open()
    client.watch('a')
    client.room = 1
    for (let i = 2; i <= 4; i++) sim.put('a', `${i}`)
    client.stream.sendProgress()
    expect(client.lines()).toEqual(['#0 r1: created', '#0 r2: put a=2@2'])
    client.drain()
    expect(client.lines()).toEqual(['#0 r3: put a=3@3', '#0 r4: put a=4@4', '#-1 r4: '])
  })
})

describe('periodic progress notifications', () => {
  test('are sent to idle, synced watchers that requested them, about every ten minutes', async () => {
    const { sim, client } = await open()
    client.watch('a', '', { progressNotify: true })
    client.watch('b', '', { progressNotify: true })
    client.watch('c')
    client.watch('d', '', { progressNotify: true, startRevision: 99 })
    sim.put('a', '1')
    client.lines()
    sim.clock.advance(599_999)
    expect(client.lines()).toEqual([])
    sim.clock.advance(60_001)
    expect(client.lines()).toEqual(['#1 r2: '])
    sim.clock.advance(660_000)
    expect(client.lines()).toEqual(['#0 r2: ', '#1 r2: '])
  })

  test('stop once the last watcher that requested them has been cancelled', async () => {
    const { sim, client } = await open()
    client.watch('a', '', { progressNotify: true })
    client.stream.cancel(0)
    sim.clock.advance(3_600_000)
    expect(sim.clock.timerCount).toBe(0)
    expect(client.lines()).toEqual(['#0 r1: created', '#0 r1: canceled'])
  })
})

describe('slow client', () => {
  test('falls behind when the queue is full, then catches up without missing events', async () => {
    const { sim, hub, client, settle } = await open({ queueResponsesMax: 2 })
    client.watch('a')
    client.lines()
    client.room = 1
    for (let i = 2; i <= 9; i++) sim.put('a', `${i}`)
    expect(client.lines()).toEqual(['#0 r2: put a=2@2'])
    expect(hub.stats.slowWatchers).toBe(1)
    client.drain()
    settle()
    expect(client.lines()).toEqual([
      '#0 r3: put a=3@3',
      '#0 r4: put a=4@4',
      '#0 r9: put a=5@5, put a=6@6, put a=7@7, put a=8@8, put a=9@9',
    ])
    expect(hub.stats.slowWatchers).toBe(0)
  })

  test('uses a limited amount of memory', async () => {
    const { sim, hub, client } = await open({ queueBytesMax: 10_000 })
    client.watch('a')
    client.room = 1
    for (let i = 0; i < 100; i++) sim.put('a', 'x'.repeat(1000))
    expect(hub.stats.queueBytes).toBeLessThan(12_000)
  })

  test('does not delay other streams', async () => {
    const { sim, client } = await open({ queueResponsesMax: 2 })
    const quick = opened!.client()
    client.watch('a')
    quick.watch('a')
    client.room = 1
    for (let i = 2; i <= 9; i++) sim.put('a', `${i}`)
    expect(quick.lines().length).toBe(9)
  })

  test('gets no events for other watchers while one is waiting for room in the queue', async () => {
    const { sim, hub, client, settle } = await open({ queueResponsesMax: 4 })
    client.watch('a')
    client.watch('b')
    client.lines()
    client.room = 1
    for (let i = 2; i <= 7; i++) sim.put('a', `${i}`)
    client.drain(1)
    expect(hub.stats.slowWatchers).toBe(1)
    sim.put('b', '8')
    expect(hub.stats.slowWatchers).toBe(2)
    client.drain()
    settle()
    expect(client.lines().slice(-2)).toEqual(['#0 r8: put a=7@7', '#1 r8: put b=8@8'])
  })

  test('loses a watcher whose next revision has been compacted, even if the queue is full (etcd 17529)', async () => {
    const { sim, client, settle } = await open({ queueResponsesMax: 2 })
    client.watch('a')
    client.lines()
    client.room = 1
    for (let i = 2; i <= 9; i++) sim.put('a', `${i}`)
    sim.store.compact(8)
    client.drain(1)
    client.drain(1)
    settle()
    client.drain()
    settle()
    expect(client.lines()).toEqual([
      '#0 r2: put a=2@2',
      '#0 r3: put a=3@3',
      '#0 r4: put a=4@4',
      '#0 r0: canceled compacted 8',
    ])
  })

  test('is paused when too many responses are queued', async () => {
    const { client } = await open({ queueResponsesMax: 4 })
    client.room = 1
    for (let i = 0; i < 5; i++) client.watch('a')
    expect(client.paused).toBe(true)
    client.drain()
    expect(client.paused).toBe(false)
    expect(client.lines().length).toBe(5)
  })
})

describe('replaced store', () => {
  test('watchers continue from their own positions (etcd 15271)', async () => {
    const { sim, hub, client, settle } = await open()
    client.watch('a', '', { prevKv: true })
    client.watch('a', '', { startRevision: 4 })
    sim.put('a', '2')
    hub.detach()
    sim.put('a', '3')
    client.watch('a', '', { startRevision: 2 })
    sim.put('a', '4')
    settle()
    expect(client.lines().slice(2)).toEqual(['#0 r2: put a=2@2', '#2 r2: created'])
    hub.attach(sim.store)
    settle()
    sim.put('a', '5')
    expect(client.lines().sort()).toEqual([
      '#0 r4: put a=3@3 (2@2), put a=4@4 (3@3)',
      '#0 r5: put a=5@5 (4@4)',
      '#1 r4: put a=4@4',
      '#1 r5: put a=5@5',
      '#2 r4: put a=2@2, put a=3@3, put a=4@4',
      '#2 r5: put a=5@5',
    ])
  })

  test('must not have a lower revision', async () => {
    const { sim, hub } = await open()
    sim.put('a', '2')
    const other = { ...sim.store, revision: 1, compactRevision: -1 } as never
    expect(() => hub.attach(other)).toThrow('below')
  })
})

test('closing the hub closes each stream once', async () => {
  const { hub, client, sim } = await open()
  client.watch('a')
  hub.close()
  expect(client.closed).toBe(true)
  sim.put('a', '1')
  expect(client.lines()).toEqual(['#0 r1: created'])
  expect(hub).toBeInstanceOf(ServerWatchHub)
})

describe('after a loss of permission, no event is delivered', () => {
  test.each([
    ['if another change of permissions came just before', { watchers: 1, startRevision: 0 }],
    ['to watchers that have not been checked yet', { watchers: 1_200, startRevision: 0 }],
    ['to watchers that read history', { watchers: 1_200, startRevision: 2 }],
  ])('%s', async (_, { watchers, startRevision }) => {
    const { sim, hub, settle } = await open()
    sim.put('a', 'old')
    const received = { events: 0, cancellations: 0 }
    let rejection: string | undefined
    const stream = hub.open({
      send({ events = [], canceled }) {
        received.events += events.length
        if (canceled) received.cancellations++
        return true
      },
      header: (revision) => ({ revision }),
      findRejection: () => rejection,
    })
    for (let i = 0; i < watchers; i++)
      stream.create(WatchCreateRequest.create({ key: text('a'), startRevision }))
    void hub.checkPermissions()
    rejection = 'denied'
    void hub.checkPermissions()
    sim.put('a', 'secret')
    await settle()
    expect(received).toEqual({ events: 0, cancellations: watchers })
  })
})
