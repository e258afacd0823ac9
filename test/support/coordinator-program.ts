/** One program with two coordinators, for every kind of server and for the simulation. */

import { expect } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { Coordinator } from '../../recipes/index.js'

/** What the program needs from its environment. */
export interface ProgramContext {
  createClient(): Client
  readonly prefix: string
  /** Called while both instances run. */
  disturb?(): Promise<void>
}

/** Uses every call except `fetch`, replaces the leading instance, and checks that no held key stays. */
export async function runCoordinatorProgram(context: ProgramContext): Promise<void> {
  const { prefix } = context
  const seen = { terms: [] as string[], ticks: [] as number[], items: [] as number[] }
  let onChange = () => {}
  const note = <T>(list: T[], value: T) => {
    list.push(value)
    onChange()
  }
  const until = (condition: () => boolean) =>
    new Promise<void>((resolve) => {
      onChange = () => condition() && resolve()
      onChange()
    })
  const start = async (instance: string) => {
    const app = new Coordinator({
      service: 'orders',
      instance,
      prefix,
      client: context.createClient(),
    })
    await app.register({ address: '10.0.0.7', port: 80 })
    app.lead('reconciler', () => note(seen.terms, instance))
    await app.schedule('tick', '* * * * * *', ({ scheduledMs }) => note(seen.ticks, scheduledMs), {
      overlap: 'buffer-all',
    })
    app.queue<number>('mails').consume(({ value }) => note(seen.items, value))
    await app.ready()
    await until(() => seen.terms.length > 0)
    return app
  }
  const [a, b] = [await start('a'), await start('b')]
  await context.disturb?.()

  const busy = await a.lock(['order', 7], () => b.lock(['order', 7], { waitMs: 0 }).catch((e) => e))
  expect(busy).toMatchObject({ code: 'busy', heldBy: { owner: 'a' } })
  for (const value of [1, 2, 3]) await a.queue<number>('mails').enqueue(value)
  await until(() => seen.items.length === 3 && seen.ticks.length > 0)
  const runners = await Promise.all(
    [a, b].map((app) => app.once('migrate', () => app.instance, { keepMs: 600_000 })),
  )
  expect(new Set(runners).size).toBe(1)
  const permit = await a.semaphore('uploads', { limit: 1 }).acquire()
  expect(await b.semaphore('uploads').participants()).toMatchObject([{ owner: 'a' }])
  await permit.release()
  for (const app of [a, b])
    expect(await app.limiter('api', { limit: 1, intervalMs: 600_000 }).tryAcquire()).toBe(app === a)
  await a.config('color', { default: 'blue' }).ready()
  await a.config('color').set('red')
  await b.config('color').ready()
  const from = await a.topic('colors').publish(b.config('color').get())
  expect((await b.topic('colors').subscribe({ from }).next()).value?.value).toBe('red')
  await a.close()
  const ticksBefore = seen.ticks.length
  await until(() => seen.terms.length === 2 && seen.ticks.length > ticksBefore)
  expect(await b.health()).toEqual({ ok: true, status: 'up', problems: [] })
  await b.close()

  expect([seen.terms, seen.items.sort()]).toEqual([
    ['a', 'b'],
    [1, 2, 3],
  ])
  expect(seen.ticks).toEqual(seen.ticks.map((_, i) => seen.ticks[0]! + 1_000 * i))
  const { kvs } = await b.client.kv.getAll(`${prefix}/`)
  const left = kvs.map(({ keyString }) => keyString)
  expect(
    left.filter(
      (key) => !/\/(jobs|states|history|seen|once|limiters|config|topics)\/|\/limit$/.test(key),
    ),
  ).toEqual([])
}
