/**
 * Starts and closes a NestJS application of each kind on the installed version of NestJS. Prints
 * the registered ports, the warnings, the order of events and the number of hooks that could use the
 * coordinator for each, as JSON.
 */

import { setTimeout } from 'node:timers/promises'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ConclaveModule, Cron, Leader } from 'conclave/nestjs'
import { Coordinator, Queue, Registry } from 'conclave/recipes'
import { startTestCoordinator } from 'conclave/testing'

const TCP = { options: { host: '127.0.0.1', port: 0 } }

const KINDS = {
  standalone: (module, options) => NestFactory.createApplicationContext(module, options),
  async microservice(module, options) {
    const nest = await NestFactory.createMicroservice(module, { ...TCP, ...options })
    await nest.init()
    await nest.listen()
    return nest
  },
  async hybrid(module, options) {
    const nest = await NestFactory.create(module, options)
    nest.connectMicroservice(TCP, { deferInitialization: true })
    await nest.startAllMicroservices()
    await nest.listen(0, '127.0.0.1')
    return nest
  },
}

const HOOKS = [
  'onModuleInit',
  'onApplicationBootstrap',
  'onModuleDestroy',
  'beforeApplicationShutdown',
  'onApplicationShutdown',
]

/** Returns a provider that holds a lock from its first hook to its last, and enqueues in each. */
function useInHooks(place) {
  const useFactory = (app) => {
    let held
    const use = async (hook) => {
      held ??= app.lock(place)
      const lock = await held
      const id = `${place}-${hook}`
      await app.lock(id, () => app.queue(app.service).enqueue(1, { id }))
      if (hook === HOOKS.at(-1)) await lock.release()
    }
    return Object.fromEntries(HOOKS.map((hook) => [hook, () => use(hook)]))
  }
  return { provide: place, inject: [Coordinator], useFactory }
}

async function run(client, service, start) {
  const [events, warnings] = [new Set(), []]
  let markLeading
  const leading = new Promise((resolve) => (markLeading = resolve))
  class Worker {
    job() {}
    lead({ signal }) {
      signal.addEventListener('abort', () => events.add('resigned'))
      markLeading()
    }
    onModuleDestroy() {
      events.add('destroyed')
    }
    async beforeApplicationShutdown() {
      const { promise, resolve } = Promise.withResolvers()
      const work = () => setTimeout(100, resolve()).then(() => events.add('finished'))
      nest.get(Coordinator).lock('unawaited', work)
      await promise
    }
    onApplicationShutdown() {
      events.add('disconnected')
    }
  }
  for (const [key, decorator] of Object.entries({ job: Cron('@daily'), lead: Leader() }))
    decorator(Worker.prototype, key, Object.getOwnPropertyDescriptor(Worker.prototype, key))
  class AppModule {}
  const register = { address: '127.0.0.1', port: 7000 }
  // Nest orders the hooks of a global module, and of those from which it injects, by other rules.
  class SharedModule {}
  const useFactory = () => ({ onModuleDestroy: () => events.add('destroyed') })
  const providers = [{ provide: 'shared', inject: [Coordinator], useFactory }]
  class EarlyModule {}
  class DeepModule {}
  class FeatureModule {}
  const deep = { module: DeepModule, providers: [useInHooks('deep')] }
  const imports = [
    { module: EarlyModule, global: true, providers: [useInHooks('early')] },
    ConclaveModule.forRoot({ service, client, register }),
    { module: SharedModule, global: true, providers: [...providers, useInHooks('global')] },
    { module: FeatureModule, imports: [deep] },
  ]
  Module({ imports, providers: [Worker, useInHooks('root')] })(AppModule)

  const warn = (line) => warnings.push(String(line))
  const nest = await start(AppModule, { logger: { log() {}, warn, error: warn } })
  await leading
  const registry = new Registry(client, 'conclave/services')
  const view = registry.service(service)
  await view.ready()
  while (view.instances().length === 0) await setTimeout(10)
  const [{ port }] = view.instances()
  await registry.close()
  await nest.close()
  const hooks = await new Queue(client, `conclave/queues/${service}`).length()
  return { port, events: [...events], hooks, warnings }
}

const { app, stop } = await startTestCoordinator()
const results = {}
for (const kind of process.argv.slice(2)) results[kind] = await run(app.client, kind, KINDS[kind])
await stop()
console.log(JSON.stringify(results))
