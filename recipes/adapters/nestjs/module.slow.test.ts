/** Tests `ConclaveModule` and its decorators in NestJS applications on a test cluster. */

import { expect, test } from '@jest/globals'
import { Injectable, Module, Scope } from '@nestjs/common'
import { HealthCheckService, TerminusModule } from '@nestjs/terminus'
import { Test } from '@nestjs/testing'
import { cleanups } from '../../../test/support/cleanups.js'
import {
  createGate,
  createModule,
  decorate,
  startCluster,
  startNest,
} from './application.test.fixture.js'
import {
  ConclaveHealthIndicator,
  ConclaveModule,
  Coordinator,
  Cron,
  currentLock,
  currentRun,
  Leader,
  Lock,
} from './index.js'

test('@Cron() runs a tick on one replica, without arguments, and records a failure', async () => {
  const calls: unknown[] = []
  class Reports {
    send(...args: unknown[]) {
      calls.push([args, currentRun()?.scheduledMs, currentLock() !== undefined])
    }
    fail() {
      throw new Error('no ink')
    }
    never() {}
  }
  decorate(Reports, 'send', Lock(), Cron('0 3 * * *'))
  decorate(Reports, 'fail', Cron('0 4 * * *', { name: 'print' }), Lock())
  decorate(Reports, 'never', Cron('* * * * * *', { disabled: true }))
  const { app, clock, addReplica } = await startCluster()
  const providers = [Reports, { provide: 'alias', useExisting: Reports }]
  for (const replica of [app, addReplica()]) await startNest(replica, { providers })
  const { scheduledMs } = await clock.runNext('Reports.send')
  expect(calls).toEqual([[[], scheduledMs, true]])
  expect((await clock.runNext('print')).error).toContain('no ink')
  await expect(clock.runNext('Reports.never')).rejects.toThrow("Jobs: 'Reports.send', 'print'.")
})

test('classes with one name in two modules have a job each', async () => {
  const imports = [class Mail {}, class Sms {}].map((type) => {
    class Tasks {
      run() {}
    }
    decorate(Tasks, 'run', Cron('@daily'))
    Module({ providers: [Tasks] })(type)
    return type
  })
  const { app, clock } = await startCluster()
  await startNest(app, { imports })
  await expect(clock.runNext('?')).rejects.toThrow("'Mail.Tasks.run', 'Sms.Tasks.run'")
})

test('an invalid schedule fails the start, names the method, and stops the other jobs', async () => {
  class Reports {
    good() {}
    bad() {}
  }
  decorate(Reports, 'good', Cron('@daily'))
  decorate(Reports, 'bad', Cron('61 * * * *'))
  const { app } = await startCluster()
  await expect(startNest(app, { providers: [Reports] })).rejects.toThrow(/Reports\.bad.*61/)
  expect(app.closed).toBe(true)
})

test('@Lock() excludes calls with the same name, also in a request-scoped provider', async () => {
  class Orders {
    async charge(id: number, inner?: () => Promise<unknown>) {
      return [id, await inner?.()]
    }
  }
  Injectable({ scope: Scope.REQUEST })(Orders)
  decorate(
    Orders,
    'charge',
    Lock((id: number) => ['order', id], { waitMs: 0 }),
  )
  const nest = await startNest((await startCluster()).app, { providers: [Orders] })
  const orders = await nest.resolve(Orders)
  expect(await orders.charge(1, () => orders.charge(2))).toEqual([1, [2, undefined]])
  await expect(orders.charge(1, () => orders.charge(1))).rejects.toMatchObject({ code: 'busy' })
  await expect(new Orders().charge(1)).rejects.toThrow('import ConclaveModule.forRoot()')
})

test('work starts after all providers, and ends before any is destroyed', async () => {
  const events: string[] = []
  const [leading, running, finished] = [createGate(), createGate(), createGate()]
  const { app, clock } = await startCluster()
  class Worker {
    async onApplicationBootstrap() {
      await app.ready()
      events.push('bootstrap')
    }
    lead({ signal }: { signal: AbortSignal }) {
      events.push('leading')
      signal.addEventListener('abort', () => events.push('resigned'))
      leading.open()
    }
    async job() {
      running.open()
      await finished.opened
      events.push('job done')
    }
    async onModuleDestroy() {
      await app.lock('last', () => events.push('destroyed'))
    }
  }
  decorate(Worker, 'lead', Leader())
  decorate(Worker, 'job', Cron('@daily'))
  const nest = await startNest(app, { providers: [Worker] })
  await leading.opened
  const run = clock.runNext('Worker.job')
  await running.opened
  const closed = nest.close()
  await app.client.kv.get('a round trip')
  finished.open()
  await closed
  expect(events).toEqual(['bootstrap', 'leading', 'job done', 'resigned', 'destroyed'])
  expect([(await run).outcome, app.client.closed]).toEqual(['success', true])
})

test('Terminus reports a cluster that is down', async () => {
  const { app, cluster } = await startCluster()
  const nest = await startNest(app, { imports: [TerminusModule] })
  const check = () =>
    nest.get(HealthCheckService).check([() => nest.get(ConclaveHealthIndicator).isHealthy()])
  expect((await check()).info).toEqual({ conclave: { status: 'up' } })
  await cluster.members[0]!.kill()
  await expect(check()).rejects.toMatchObject({
    response: { error: { conclave: { status: 'down' } } },
  })
})

test('forRootAsync takes its options from another module', async () => {
  class Settings {}
  Module({ providers: [{ provide: 'name', useValue: 'mail' }], exports: ['name'] })(Settings)
  const useFactory = async (service: string) => ({ service })
  const imports = [
    ConclaveModule.forRootAsync({ imports: [Settings], inject: ['name'], useFactory }),
  ]
  const nest = await Test.createTestingModule({ imports }).compile()
  cleanups.push(() => nest.close())
  expect(nest.get(Coordinator).service).toBe('mail')
})

test('forRootAsync takes its options from a new or an existing provider', async () => {
  class Settings {
    createConclaveOptions = async () => ({ service: 'mail' })
  }
  const imports = [createModule('Config', { providers: [Settings], exports: [Settings] })]
  for (const options of [{ useClass: Settings }, { imports, useExisting: Settings }]) {
    const nest = await Test.createTestingModule({
      imports: [ConclaveModule.forRootAsync(options)],
    }).compile()
    cleanups.push(() => nest.close())
    expect(nest.get(Coordinator).service).toBe('mail')
  }
  expect(() => ConclaveModule.forRootAsync({} as never)).toThrow('one of useFactory, useClass')
})

test('a test that names no cluster starts no job', async () => {
  class Reports {
    send() {}
  }
  decorate(Reports, 'send', Cron('@daily'))
  const nest = await startNest(undefined, { providers: [Reports] })
  expect(nest.get(Coordinator).client.connectionError).toBeUndefined()
})
