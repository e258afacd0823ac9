/** Tests injected queues and the decorators for consumers. */

import { expect, test } from '@jest/globals'
import { Test } from '@nestjs/testing'
import { NEVER, of } from 'rxjs'
import { json } from '../../../client/index.js'
import { waitFor } from '../../../test/support/processes/process-cluster.js'
import type { Queue, QueueItem } from '../../index.js'
import {
  createGate,
  createModule,
  decorate,
  startCluster,
  startNest,
  warnings,
} from './application.test.fixture.js'
import {
  ConclaveModule,
  Consume,
  ConsumerRegistry,
  Cron,
  currentLock,
  getQueueToken,
  InjectQueue,
  Lock,
  OnConsumerEvent,
  SchedulerRegistry,
} from './index.js'
import { runForResult } from './lazy-results.js'

/** Creates a provider that has the method as `run`. */
function createProvider(
  name: string,
  run: (first: never) => unknown,
  ...decorators: MethodDecorator[]
) {
  const type = Object.defineProperty(class {}, 'name', { value: name })
  Object.assign(type.prototype, { run })
  decorate(type, 'run', ...decorators)
  return type
}

test('an injected queue has its options in every module, and gets results and events', async () => {
  class Orders {
    declare readonly mails: Queue<string>
  }
  InjectQueue('mails')(Orders.prototype, 'mails')
  const send = async ({ value }: QueueItem<string>) => {
    if (value === 'bad') throw new Error('bounced')
    return value === 'lazy' ? of(1, 2) : `${value} ${currentLock() !== undefined}`
  }
  const died = createGate()
  const settings = createModule('Settings', {
    providers: [{ provide: 'attempts', useValue: 1 }],
    exports: ['attempts'],
  })
  const { app } = await startCluster()
  const nest = await startNest(app, {
    imports: [
      createModule('Shop', {
        imports: [ConclaveModule.registerQueue({ name: 'mails' })],
        providers: [Orders],
      }),
      ConclaveModule.registerQueueAsync({
        name: 'mails',
        imports: [settings],
        inject: ['attempts'],
        useFactory: (attemptsMax: number) =>
          app.ready().then(() => ({ attemptsMax, codec: json<string>() })),
      }),
    ],
    providers: [
      createProvider('Mailer', send, Consume('mails'), Lock('smtp')),
      createProvider('Alerts', died.open, OnConsumerEvent('mails', 'dead')),
      createProvider('Stray', () => {}, OnConsumerEvent('mail', 'dead')),
    ],
  })
  const { mails } = nest.get(Orders)
  expect(mails).toBe(app.queue('mails'))
  expect([await mails.run('locked'), await mails.run('lazy')]).toEqual(['locked true', 2])
  await expect(mails.run('bad')).rejects.toThrow('bounced')
  expect(await died.opened).toMatchObject({ value: 'bad', attempts: 1 })
  expect(warnings).toEqual([expect.stringContaining('Stray.run never runs')])
})

test('handlers run between the start and the end of their providers, at a concurrency that can change', async () => {
  const steps: string[] = []
  const [started, finish] = [[createGate(), createGate(), createGate()], createGate()]
  const { app } = await startCluster()
  const queue = app.queue<number>('mails')
  class Mailer {
    readonly settings = { concurrency: 2 }
    async onApplicationBootstrap() {
      await queue.enqueueMany([0, 1, 2, 3].map((value) => ({ value })))
      steps.push(`${(await queue.participants()).length} consumers`)
    }
    async send({ value }: QueueItem<number>) {
      started[value]!.open()
      await finish.opened
      steps.push('sent')
    }
    async onModuleDestroy() {
      steps.push(`${await queue.length()} left`)
    }
  }
  decorate(
    Mailer,
    'send',
    Consume('mails', (mailer: Mailer) => mailer.settings),
  )
  const nest = await startNest(app, { providers: [Mailer] })
  await started[1]!.opened
  const consumer = nest.get(ConsumerRegistry).get('mails')
  consumer.setConcurrency(3)
  await started[2]!.opened
  await Promise.all([nest.close(), consumer.ended.then(finish.open)])
  expect(steps).toEqual(['0 consumers', 'sent', 'sent', 'sent', '1 left'])
})

test('a replica with consumers: false only enqueues', async () => {
  const { app } = await startCluster()
  const imports = [ConclaveModule.registerQueue({ name: 'mails', lengthMax: 1 }, { name: 'sms' })]
  const providers = [createProvider('Mailer', () => {}, Consume('mails'))]
  const nest = await startNest(app, { imports, providers }, { consumers: false })
  const mails = nest.get<Queue<number>>(getQueueToken('mails'))
  await mails.enqueue(1)
  await expect(mails.enqueue(2)).rejects.toMatchObject({ code: 'queue-full' })
  expect(() => nest.get(ConsumerRegistry).get('mails')).toThrow('consumers: false')
})

test('the module takes a signal only for a method that wants it', async () => {
  const { app, addReplica } = await startCluster()
  const replica = addReplica({ closeTimeoutMs: 4_000 })
  const aborted = createGate()
  let runningCount = 0
  const work = (_?: unknown) => {
    runningCount++
    return aborted.opened
  }
  const providers = [
    createProvider('Plain', (_item) => work(), Consume('plain'), Lock('smtp')),
    createProvider('Job', work, Cron('@manually', { name: 'job' })),
    createProvider(
      'Careful',
      (_item, signal?: AbortSignal) => work(signal!.addEventListener('abort', aborted.open)),
      Consume('careful'),
    ),
  ]
  const nest = await startNest(replica, { providers })
  const queues = [app.queue('plain'), app.queue('careful')]
  const job = nest.get(SchedulerRegistry).getCronJob('job')
  await Promise.all([job.trigger(), ...queues.map((queue) => queue.enqueue(1))])
  await waitFor('the methods', async () => runningCount === 3)
  await nest.close()
  const cron = await app.schedule('reader', '@manually', () => {})
  expect(await cron.history('job')).toMatchObject([{ outcome: 'success' }])
  expect(await Promise.all(queues.map((queue) => queue.length()))).toEqual([0, 1])
})

test('an Observable that the signal cuts short does not count as done', async () => {
  await expect(runForResult(NEVER, { signal: AbortSignal.abort('lost') })).rejects.toBe('lost')
})

test('misuse fails the start, and the error says where', async () => {
  const { client } = (await startCluster()).app
  const start = (metadata: Parameters<typeof startNest>[1]) =>
    startNest(undefined, metadata, { client })
  const startWith = (...decorators: MethodDecorator[]) =>
    start({ providers: decorators.map((one, i) => createProvider(`P${i}`, () => {}, one)) })
  const register = (attemptsMax: number) => ConclaveModule.registerQueue({ name: 'a', attemptsMax })
  await expect(startWith(Consume('a'), Consume('a'))).rejects.toThrow('P0.run and P1.run both')
  await expect(startWith(Consume('a', { limiter: 1 } as never))).rejects.toThrow(/P0.run.*limiter/)
  await expect(startWith(Consume(() => undefined as never))).rejects.toThrow('not undefined')
  await expect(startWith(Consume('a'), OnConsumerEvent('a', 'completed' as never))).rejects.toThrow(
    /P1.run.*acked/,
  )
  await expect(start({ imports: [register(1), register(2)] })).rejects.toThrow(
    'another attemptsMax',
  )
  const user = { provide: 'user', inject: [getQueueToken('a')], useFactory: () => ({}) }
  await expect(start({ providers: [user] })).rejects.toThrow("registerQueue({ name: 'a' })")
  await expect(Test.createTestingModule({ imports: [register(1)] }).compile()).rejects.toThrow(
    'Import ConclaveModule.forRoot()',
  )
  expect(() => (Consume('a') as ClassDecorator)(class Mailer {})).toThrow(/Mailer.*a method/)
  expect(() => OnConsumerEvent('failed', undefined as never)).toThrow('(queue, event)')
  expect(() => ConclaveModule.registerQueue('a' as never)).toThrow("{ name: 'mails' }")
})
