/** A callback that returns an Observable or a generator fails, and is not retried. */

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { lastValueFrom, of } from 'rxjs'
import { startTestCoordinator } from '../../testing/index.js'
import { Mutex } from '../index.js'

let setup: Awaited<ReturnType<typeof startTestCoordinator>>

beforeEach(async () => {
  setup = await startTestCoordinator()
})
afterEach(async () => setup[Symbol.asyncDispose]())

function subscribeAndReturn() {
  const values = of(1)
  values.subscribe()
  return values
}

describe.each<[string, () => unknown]>([
  ['an Observable', () => of(1)],
  ['an Observable to which it has subscribed', subscribeAndReturn],
  ['a generator', () => (function* () {})()],
  ['a promise of an async generator', async () => (async function* () {})()],
])('a callback that returns %s', (_what, lazy) => {
  test('fails its lock, permit or once, and frees them', async () => {
    const { app } = setup
    const calls = [
      (work: () => unknown) => app.lock('a', work),
      (work: () => unknown) => app.lockAll(['a', 'b'], work),
      (work: () => unknown) => new Mutex(app.client, 'm').using(work),
      (work: () => unknown) => app.semaphore('s', { limit: 1 }).using(work),
      (work: () => unknown) => app.once('o', work),
    ]
    for (const call of calls) {
      await expect(call(lazy)).rejects.toMatchObject({ code: 'unrecoverable' })
      expect(await call(() => lastValueFrom(of(7)))).toBe(7)
    }
  })

  test('fails its item and its tick after one attempt', async () => {
    const { app, clock } = setup
    const handler = jest.fn(lazy)
    const queue = app.queue('hooks')
    queue.consume(handler)
    await expect(queue.run(1)).rejects.toThrow('returned an Observable or a generator')
    await app.schedule('hook', '@daily', handler, { attemptsMax: 3 })
    expect(await clock.runNext('hook')).toMatchObject({ outcome: 'failure', attempt: 1 })
    expect(handler).toHaveBeenCalledTimes(2)
  })
})
