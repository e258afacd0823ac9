/** Registries, registrations, views of services and health checks. */

import { checkAll, checkOwn, httpCheck, Registry, tcpCheck } from '../../../recipes/index.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

/** No connection goes there: a client with a simulated clock does not probe instances. */
export const ADDRESS = { address: 'orders.invalid', port: 8080 }

const registry = (s: Side) => new Registry(s.keyspace, s.name)

function register(s: Side) {
  const instance = { name: s.name, ...ADDRESS }
  return s.isStandalone ? registry(s).register(instance) : s.app.register(instance)
}

const view = (s: Side) => (s.isStandalone ? registry(s).service(s.name) : s.app.instances(s.name))
const registerServices = (s: Scene) => s.each((name) => register({ ...s.other, name }))

async function loadView(s: Scene) {
  const { instance } = await register(s.other)
  const service = view(s)
  await service.ready()
  return { service, instance }
}

async function useRegistry(s: Scene) {
  const one = registry(s)
  await one.register({ name: s.name, ...ADDRESS })
  return one
}

const pauseAll = (s: Scene) =>
  s.each(async (name) => {
    const registration = await register({ ...s, name })
    await registration.pause()
    return registration
  })

export const REGISTRY_ROWS = [
  ...rows('Registry', 'writes timeoutMsIfSet', registry, {
    register: (one, c) => one.register({ name: c.id, ...ADDRESS }, c.options),
  }),
  ...rows('Registry', 'reads', registry, { service: (one, c) => one.service(c.id) }),
  ...rows('Registry', 'writes signal work', useRegistry, {
    drain: (one, c) => one.drain({ waitMs: 100, idle: c.callback, ...c.options }),
  }),
  ...rows('Registry', 'writes 6s', useRegistry, { close: (one) => one.close() }),

  ...rows('Registration', 'writes timeoutMs', register, {
    update: (one, c) => one.update({ weight: 2 + c.i }, c.options),
  }),
  ...rows('Registration', 'writes timeoutMsIfSet', register, {
    // It has something to wait for only after a change.
    ready: (one, c) => {
      one.update({ weight: 2 + c.i }).catch(nothing)
      return one.ready(c.options)
    },
  }),
  ...rows('Registration', 'writes', register, { pause: (one) => one.pause() }),
  ...rows('Registration', 'writes timeoutMsIfSet', pauseAll, {
    resume: (paused, c) => paused[c.i]!.resume(c.options),
  }),
  ...rows('Registration', 'writes 10s signal work', register, {
    drain: (one, c) => one.drain({ waitMs: 100, idle: c.callback, ...c.options }),
  }),
  ...rows('Registration', 'writes 4s', register, { close: (one) => one.close() }),

  ...rows('Service', 'reads timeoutMsIfSet', nothing, {
    ready: (_, c) => view({ ...c, name: c.id }).ready(c.options),
  }),
  ...rows('Service', 'reads timeoutMs work', registerServices, {
    using: (_, c) => view({ ...c, name: c.id }).using(c.callback, c.options),
  }),
  ...rows('Service', 'local', loadView, {
    instances: ({ service }) => service.instances(),
    pickable: ({ service }) => service.pickable(),
    pick: ({ service }) => service.pick(),
    report: ({ service, instance }) => service.report(instance.id, true),
    close: ({ service }) => service.close(),
  }),
  ...rows('PickedInstance', 'local', loadView, { done: ({ service }) => service.pick().done() }),

  ...rows('', 'local handler', loadView, {
    checkAll: ({ service }, c) => checkAll(service, c.callback, { everyMs: 1_000 }),
  }),
  ...rows('', 'writes', register, { checkOwn: (one) => checkOwn(one, () => false) }),
  ...rows('RunningHealthChecks', 'local', loadView, {
    close: ({ service }) => checkAll(service, () => true).close(),
  }),
  ...rows('', 'local', nothing, { httpCheck: () => httpCheck(), tcpCheck: () => tcpCheck() }),
]
