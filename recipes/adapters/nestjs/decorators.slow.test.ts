/** Tests the decorators with lazy results, and in each kind of provider. */

import { describe, expect, test } from '@jest/globals'
import { Inject, mixin, Scope } from '@nestjs/common'
import {
  concat,
  defer,
  finalize,
  firstValueFrom,
  forkJoin,
  lastValueFrom,
  NEVER,
  of,
  retry,
  tap,
  throwError,
  toArray,
} from 'rxjs'
import {
  createGate,
  createModule,
  decorate,
  startCluster,
  startNest,
  warnings,
} from './application.test.fixture.js'
import { Coordinator, Cron, currentLock, currentRun, Leader, Lock, Shards } from './index.js'

const isBusy = (app: Coordinator, name = 'a') =>
  app.lock(name, () => false, { waitMs: 0 }).catch((error) => error.code === 'busy')

/** Starts an application whose provider has the method as `Service.run`. */
async function startWith<T>(method: () => T, ...decorators: MethodDecorator[]) {
  class Service {
    declare run: () => T
  }
  Service.prototype.run = method
  decorate(Service, 'run', ...decorators)
  const started = await startCluster()
  const nest = await startNest(started.app, { providers: [Service] })
  return { ...started, nest, service: nest.get(Service) }
}

async function revokeLeases({ client }: Coordinator) {
  for (const id of await client.lease.list()) await client.lease.revoke(id)
}

describe('@Lock() with an Observable', () => {
  test('holds one lock from the call to the end, however the result is consumed', async () => {
    const run = () => {
      const lock = currentLock()
      return defer(async (): Promise<boolean> => (await isBusy(app)) && currentLock() === lock)
    }
    const { app, service } = await startWith(run, Lock('a'))
    expect(await lastValueFrom(await service.run())).toBe(true)
    expect(await lastValueFrom(service.run().pipe(toArray()))).toEqual([true])
    expect(await lastValueFrom(forkJoin([service.run(), service.run()]))).toEqual([true, true])
    expect(await isBusy(app)).toBe(false)
  })

  test('frees the lock without a subscriber, and acquires it for each later one', async () => {
    const tokens = new Set<unknown>()
    const fail = () => throwError(() => tokens.add(currentLock()?.fencingToken) && 'declined')
    const { app, service } = await startWith(async () => fail(), Lock('a'))
    const result = await service.run()
    await app.lock('a', () => {})
    await expect(lastValueFrom(result.pipe(retry(1)))).rejects.toBe('declined')
    expect([...tokens]).toEqual([expect.any(Number), expect.any(Number)])
  })

  test('ends the work when the subscriber leaves, and when the lock is lost', async () => {
    let ends = 0
    const run = () => concat(of(1), NEVER).pipe(finalize(() => ends++))
    const { app, service } = await startWith(run, Lock('a'))
    await firstValueFrom(service.run())
    expect(await app.lock('a', () => ends)).toBe(1)
    const lost = lastValueFrom(service.run().pipe(tap(() => revokeLeases(app))))
    await expect(lost).rejects.toMatchObject({ name: 'LostError' })
    expect(ends).toBe(2)
  })
})

describe('@Lock() with a generator', () => {
  async function* yieldLocks() {
    for (;;) yield currentLock()!
  }

  test.each([yieldLocks, () => yieldLocks()])(
    'holds all locks of %p until the loop ends',
    async (method) => {
      const { app, service } = await startWith(method, Lock('a'), Lock('b'))
      const readBusy = async () => [await isBusy(app), await isBusy(app, 'b')]
      const seen = []
      for await (const lock of service.run())
        if (seen.push([lock.held, ...(await readBusy())]) === 2) break
      expect(seen.flat()).toEqual(Array(6).fill(true))
      expect(await readBusy()).toEqual([false, false])
    },
  )

  test('takes no step after the lock is lost', async () => {
    const { app, service } = await startWith(() => yieldLocks(), Lock('a'))
    const steps = await service.run()
    const lost = createGate()
    const { value: lock } = await steps.next()
    lock!.signal.addEventListener('abort', lost.open)
    await Promise.all([lost.opened, revokeLeases(app)])
    await expect(steps.next()).rejects.toMatchObject({ name: 'LostError' })
  })

  test('refuses a synchronous one', async () => {
    const { service } = await startWith(function* () {
      yield 1
    }, Lock())
    await expect(service.run()).rejects.toThrow(/Service.run .* async generator/)
  })
})

test('@Lock() works in objects of factories and values, each with its own application', async () => {
  class Orders {
    inHook: unknown
    async onModuleInit() {
      this.inHook = await this.readOwner()
    }
    async readOwner() {
      return currentLock()?.owner
    }
  }
  decorate(Orders, 'readOwner', Lock())
  const { app, addReplica } = await startCluster()
  const useFactory = () => new Orders()
  const start = (replica: Coordinator) =>
    startNest(replica, {
      providers: [
        { provide: 'value', useValue: new Orders() },
        { provide: 'factory', useFactory },
        { provide: 'request', useFactory, scope: Scope.REQUEST },
        { provide: 'transient', useFactory, scope: Scope.TRANSIENT },
      ],
    })
  for (const [i, nest] of [await start(app), await start(addReplica())].entries()) {
    const owners = [nest.get('factory').inHook]
    for (const token of ['value', 'factory', 'request', 'transient'])
      owners.push(await (await nest.resolve(token)).readOwner())
    expect(owners).toEqual(Array(5).fill(`replica-${i + 1}`))
  }
})

test.each<[string, () => unknown]>([
  ['an Observable', () => throwError(() => new Error(currentRun()?.job))],
  [
    'a generator',
    async function* () {
      yield
      throw new Error(currentRun()?.job)
    },
  ],
])('@Cron() runs %s to its end', async (_, method) => {
  const { clock } = await startWith(method, Cron('@daily'), Lock())
  expect((await clock.runNext('Service.run')).error).toBe('Error: Service.run')
})

test('@Leader() subscribes to an Observable until the term ends', async () => {
  const [started, ended] = [createGate(), createGate()]
  const lead = () => NEVER.pipe(tap({ subscribe: started.open, unsubscribe: ended.open }))
  const { nest } = await startWith(lead, Leader())
  await started.opened
  await Promise.all([nest.close(), ended.opened])
})

test('@Shards() runs the method for each shard, and stops it before onModuleDestroy', async () => {
  const [events, started] = [[] as string[], createGate()]
  class Outbox {
    declare app: Coordinator
    poll(term: { shard: string }) {
      events.push(`${term.shard} ${this.app.shards('tenants').owned(term.shard) === term}`)
      if (events.length === 2) started.open()
      return NEVER.pipe(tap({ unsubscribe: () => events.push('stopped') }))
    }
    onModuleDestroy() {
      events.push('destroyed')
    }
  }
  Inject(Coordinator)(Outbox.prototype, 'app')
  decorate(Outbox, 'poll', Shards('tenants'))
  const { app } = await startCluster()
  const nest = await startNest(app, { providers: [Outbox] })
  await app.shards('tenants').add(['acme', 'globex'])
  await started.opened
  expect(events.sort()).toEqual(['acme true', 'globex true'])
  await nest.close()
  expect(events.slice(2)).toEqual(['stopped', 'stopped', 'destroyed'])
})

test('each @Cron() of a method runs, also below a decorator that replaces the function', async () => {
  const wrap: MethodDecorator = (_, __, { value }: PropertyDescriptor) => ({
    value: (() => value()) as never,
  })
  const at = (hour: number) => Cron(`0 ${hour} * * *`, { timeZone: 'UTC' })
  const { clock } = await startWith(() => {}, wrap, at(3), at(4))
  const runs = [await clock.runNext('Service.run'), await clock.runNext('Service.run#2')]
  expect(runs.map(({ scheduledMs }) => new Date(scheduledMs).getUTCHours())).toEqual([3, 4])
})

describe('a class with several objects', () => {
  function defineSync(name?: (sync: { options: { region: string } }) => string) {
    const runs: string[] = []
    class Sync {
      declare options: { region: string }
      run() {
        runs.push(`${currentRun()?.job} ${this.options.region}`)
      }
      lead() {}
    }
    Inject('options')(Sync.prototype, 'options')
    decorate(Sync, 'run', Cron('@yearly', name && { name }))
    decorate(Sync, 'lead', Leader(name))
    const provide = (region: string) => ({
      providers: [Sync, { provide: 'options', useValue: { region } }],
    })
    return { Sync, runs, provide }
  }

  async function listJobs(app: Coordinator) {
    const cron = await app.schedule('~', '@never', () => {})
    return (await cron.jobs()).map(({ job }) => job.name).filter((name) => name !== '~')
  }

  const connect = () => ({ query() {} })

  test.each([
    ['equal values', () => ({ useValue: { region: 'eu' } })],
    ['the same factory', () => ({ useFactory: connect })],
  ])('has one job and one leader if two modules list it with %s', async (_, source) => {
    const { Sync } = defineSync()
    const provide = () => ({ providers: [Sync, { provide: 'options', ...source() }] })
    const { app } = await startCluster()
    await startNest(app, {
      imports: ['Billing', 'Admin'].map((name) => createModule(name, provide())),
    })
    expect(await listJobs(app)).toEqual(['Sync.run'])
    expect(() => app.lead('Sync.lead', () => {})).toThrow('already campaigns')
    expect(warnings.join()).toMatch(/Sync.run runs only in Billing.*Sync.lead runs only in Billing/)
  })

  test('has a job for each module that configures it differently', async () => {
    const { provide } = defineSync()
    const { app } = await startCluster()
    await startNest(app, { imports: ['Eu', 'Us'].map((name) => createModule(name, provide(name))) })
    expect(await listJobs(app)).toEqual(['Eu.Sync.run', 'Us.Sync.run'])
    expect(warnings[0]).toContain('Sync.run runs in 2 providers')
  })

  test('has the same job for a region, in whichever order its module is imported', async () => {
    const runWith = async (...regions: string[]) => {
      const { provide, runs } = defineSync()
      const { app, clock } = await startCluster()
      const module = createModule('Regions')
      await startNest(app, { imports: regions.map((region) => ({ module, ...provide(region) })) })
      for (const name of await listJobs(app)) await clock.runNext(name)
      return new Set(runs)
    }
    const runs = await runWith('eu', 'us')
    expect(runs.size).toBe(2)
    expect(await runWith('us', 'eu')).toEqual(runs)
  })

  test('can take its names from the object', async () => {
    const { provide } = defineSync(({ options }) => `sync-${options.region}`)
    const { app } = await startCluster()
    const module = createModule('Regions')
    await startNest(app, {
      imports: ['eu', 'us'].map((region) => ({ module, ...provide(region) })),
    })
    expect([await listJobs(app), warnings]).toEqual([['sync-eu', 'sync-us'], []])
  })

  test('has no random name if it comes from a class factory', async () => {
    const { app } = await startCluster()
    const classes = [mixin(defineSync().Sync), mixin(defineSync().Sync)]
    const providers = [...classes, { provide: 'options', useValue: {} }]
    await startNest(app, { imports: [createModule('Feeds', { providers })] })
    expect(await listJobs(app)).toEqual(['Feeds.Sync.run.1', 'Feeds.Sync.run.2'])
  })
})
