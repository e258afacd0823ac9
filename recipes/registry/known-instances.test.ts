/** The instances that a client sees, including those that have left the store. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../test/support/fast-check.js'
import { createInstance } from './instance.js'
import { KnownInstances } from './known-instances.js'
import { resolveProtection } from './protection.js'

const PRESENCES = ['unknown', 'listening', 'foreign', 'failed', 'taken'] as const

const instance = (id: string, status: 'up' | 'draining' | 'down' = 'up', port = 1) =>
  createInstance({ name: 's', id, address: 'a', port, status }, () => 'x')

const protect = (protectThreshold: number | false) =>
  resolveProtection({ protectThreshold, protectMs: 1_000 })

function known(threshold: number | false) {
  const events: string[] = []
  const all = new KnownInstances(protect(threshold), (event, { id }) =>
    events.push(`${event} ${id}`),
  )
  return { all, events, ids: () => [...all.shown.keys()].sort().join('') }
}

describe('instances', () => {
  test('are reported once when they appear, change and disappear', () => {
    const { all, events } = known(0)
    for (const id of ['a', 'b', 'c']) all.put(instance(id))
    all.put(instance('a'))
    all.put(instance('a', 'up', 2))
    all.remove('a', 0)
    all.remove('a', 0)
    expect(events).toEqual(['up a', 'up b', 'up c', 'change a', 'down a'])
  })

  test('are kept for a while if all of them vanish', () => {
    const { all, events, ids } = known(0)
    all.put(instance('a'))
    all.put(instance('b'))
    all.remove('a', 0)
    expect(ids()).toBe('b')
    all.remove('b', 10)
    expect([all.isProtecting, ids()]).toEqual([true, 'ab'])
    expect(all.nextExpiryMs).toBe(1_000)
    all.expire(1_000)
    expect(ids()).toBe('b')
    all.expire(1_010)
    expect([all.isProtecting, ids()]).toEqual([false, ''])
    expect(events).toEqual(['up a', 'up b', 'down a', 'up a', 'down a', 'down b'])
  })

  test('are no longer kept once another one appears', () => {
    const { all, ids } = known(0)
    all.put(instance('a'))
    all.put(instance('b'))
    all.remove('a', 0)
    all.remove('b', 0)
    all.put(instance('b'))
    expect([all.isProtecting, ids()]).toEqual([false, 'b'])
  })

  test('are not kept if they leave properly', () => {
    const { all, ids } = known(0)
    all.put(instance('a'))
    all.put(instance('a', 'down'))
    all.remove('a', 0)
    all.put(instance('b', 'draining'))
    all.remove('b', 0)
    expect([all.isProtecting, ids()]).toEqual([false, ''])
  })

  test('are kept once the remaining share is at or below the threshold', () => {
    const { all, ids } = known(0.5)
    for (const id of ['a', 'b', 'c', 'd']) all.put(instance(id))
    all.remove('a', 0)
    all.observe('a', { listing: 'vanished' })
    expect(ids()).toBe('bcd')
    all.remove('b', 0)
    expect(ids()).toBe('cd')
    all.observe('b', { listing: 'vanished' })
    expect(ids()).toBe('abcd')
  })

  test('that have vanished are a last resort also after the others have left properly', () => {
    const { all, ids } = known(0)
    for (const id of ['a', 'b']) all.put(instance(id))
    all.remove('a', 0)
    all.put(instance('b', 'down'))
    all.remove('b', 0)
    expect(ids()).toBe('a')
  })

  test('that were deleted bridge only the time until another one is registered', () => {
    const { all, ids } = known(1)
    all.put(instance('a'))
    all.remove('a', 0)
    all.observe('a', { listing: 'deleted' })
    expect(ids()).toBe('a')
    all.put(instance('b'))
    expect(ids()).toBe('b')
    all.remove('b', 0)
    expect(ids()).toBe('b')
  })

  test('that are registered but have ended count as down while others are left', () => {
    const { all } = known(0.5)
    const statuses = () => [...all.shown.values()].map(({ status }) => status).join()
    for (const id of ['a', 'b']) all.put(instance(id))
    all.observe('a', { presence: 'failed' })
    expect(statuses()).toBe('down,up')
    all.observe('b', { presence: 'failed' })
    expect(statuses()).toBe('up,up')
    all.observe('b', { presence: 'taken' })
    all.put(instance('b'))
    expect(statuses()).toBe('up,down')
    all.put(instance('b'), 7n)
    expect(statuses()).toBe('down,up')
  })

  test('are not kept without a threshold', () => {
    const { all, ids } = known(false)
    all.put(instance('a'))
    all.remove('a', 0)
    expect(ids()).toBe('')
  })
})

test('events match the instances that are shown, which include all stored ones', async () => {
  const step = fc.oneof(
    fc.record({ put: fc.nat(5), status: fc.constantFrom('up', 'draining', 'down') }),
    fc.record({ remove: fc.nat(5) }),
    fc.record({ observe: fc.nat(5), presence: fc.constantFrom(...PRESENCES) }),
    fc.record({ explain: fc.nat(5), listing: fc.constantFrom('vanished', 'deleted') }),
    fc.record({ wait: fc.nat(800) }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), fc.constantFrom(0, 0.3, 1), (steps, share) => {
      const view = new Set<string>()
      const all = new KnownInstances(protect(share), (event, { id }) => {
        expect(view.has(id)).toBe(event !== 'up')
        if (event === 'down') view.delete(id)
        else view.add(id)
      })
      const stored = new Set<string>()
      let nowMs = 0
      for (const one of steps) {
        if ('put' in one) {
          stored.add(String(one.put))
          all.put(instance(String(one.put), one.status as 'up'))
        } else if ('remove' in one) {
          stored.delete(String(one.remove))
          all.remove(String(one.remove), nowMs)
        } else if ('observe' in one) all.observe(String(one.observe), { presence: one.presence })
        else if ('explain' in one) {
          if (all.find(String(one.explain))?.listing === 'missing')
            all.observe(String(one.explain), { listing: one.listing })
        } else {
          nowMs += one.wait
          all.expire(nowMs)
        }
        expect([...view].sort()).toEqual([...all.shown.keys()].sort())
        for (const id of stored) expect(view.has(id)).toBe(true)
        if (!all.isProtecting) expect(view.size).toBe(stored.size)
      }
      all.expire(nowMs + 1_001)
      expect(view.size).toBe(stored.size)
    }),
  )
})
