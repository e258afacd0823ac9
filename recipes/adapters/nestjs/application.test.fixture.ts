/** Starts NestJS applications on a test cluster. */

import { Module, type ModuleMetadata } from '@nestjs/common'
import { Test } from '@nestjs/testing'
import { silentLog } from '../../../client/host/log.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { startTestCoordinator } from '../../../testing/index.js'
import { ConclaveModule, type ConclaveModuleOptions, Coordinator } from './index.js'

/** The warnings since the last application was started. */
export const warnings: string[] = []

export function createModule(name: string, metadata: ModuleMetadata = {}) {
  const type = Object.defineProperty(class {}, 'name', { value: name })
  Module(metadata)(type)
  return type
}

/** Applies decorators as the compiler does: the last one first. */
export function decorate(
  type: { prototype: object },
  key: string,
  ...decorators: MethodDecorator[]
) {
  const descriptor = Object.getOwnPropertyDescriptor(type.prototype, key)
  Object.defineProperty(
    type.prototype,
    key,
    Reflect.decorate(decorators, type.prototype, key, descriptor),
  )
}

export async function startCluster() {
  const started = await startTestCoordinator({
    closeTimeoutMs: 20_000,
    clientOptions: { log: silentLog },
  })
  cleanups.push(started.stop)
  return started
}

export async function startNest(
  app: Coordinator | undefined,
  metadata: ModuleMetadata,
  options: Partial<ConclaveModuleOptions> = {},
) {
  const imports = [
    ConclaveModule.forRoot({ service: 'orders', ...options }),
    ...(metadata.imports ?? []),
  ]
  const builder = Test.createTestingModule({ ...metadata, imports })
  if (app !== undefined) builder.overrideProvider(Coordinator).useValue(app)
  const nest = await builder.compile()
  warnings.length = 0
  nest.useLogger({ log() {}, error() {}, warn: (line) => warnings.push(line) })
  await nest.init()
  cleanups.push(() => nest.get(Coordinator).closed || nest.close())
  return nest
}

export function createGate() {
  let open = () => {}
  return { opened: new Promise<void>((resolve) => (open = resolve)), open }
}
