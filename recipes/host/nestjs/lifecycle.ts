/** Starts and stops the work of a coordinator with the hooks of a NestJS application. */

import type { Server } from 'node:http'
import { Logger } from '@nestjs/common'
import type { HttpAdapterHost, ModulesContainer } from '@nestjs/core'
import { ConclaveError, type Timer } from '../../../client/index.js'
import { messageOf } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { hasCode } from '../../errors.js'
import { registerServer } from '../register-server.js'
import { toSchedule } from './cron-job.js'
import { callContext, type Declarations } from './decorators.js'
import { type FoundMethod, findMethods } from './find-methods.js'
import type { ConclaveModuleOptions } from './module-options.js'

const logger = new Logger('Conclave')

/** Coordinators in tests that name no cluster. Their retries would keep the test from exiting. */
const withoutCluster = new WeakSet<Coordinator>()

/** Creates a coordinator that logs through Nest. */
export function createCoordinator({ register: _, ...options }: ConclaveModuleOptions): Coordinator {
  if (options.client !== undefined) return new Coordinator(options)
  const log = {
    debug() {},
    info() {},
    warn: (message: string) => logger.warn(message),
    error: (message: string) => logger.error(message),
  }
  const { endpoints, clientOptions } = options
  const app = new Coordinator({ ...options, clientOptions: { log, ...clientOptions } })
  const { NODE_ENV, CONCLAVE_ENDPOINTS } = process.env
  if (NODE_ENV !== 'test') return app
  // Many tests never close their application.
  app.client.clock.release?.()
  if (!(endpoints ?? clientOptions?.endpoints ?? CONCLAVE_ENDPOINTS)) withoutCluster.add(app)
  return app
}

/** The hooks of `ConclaveModule`. */
export class Lifecycle {
  readonly #app: Coordinator
  readonly #options: ConclaveModuleOptions
  readonly #modules: ModulesContainer
  readonly #http: HttpAdapterHost
  readonly #delays: Timer[] = []

  constructor(
    app: Coordinator,
    options: ConclaveModuleOptions,
    modules: ModulesContainer,
    http: HttpAdapterHost,
  ) {
    this.#app = app
    this.#options = options
    this.#modules = modules
    this.#http = http
  }

  async onApplicationBootstrap(): Promise<void> {
    const app = this.#app
    if (withoutCluster.has(app))
      return logger.warn(
        'NODE_ENV is test and no cluster is named, so no job, leader or registration starts. Provide a Coordinator from conclave/testing, or set CONCLAVE_ENDPOINTS.',
      )
    try {
      const jobs = findMethods(this.#modules, 'conclave:cron', logger)
      await Promise.all(jobs.map((job) => this.#schedule(job)))
      const leaders = findMethods(this.#modules, 'conclave:leader', logger)
      for (const { label, declaration, call } of leaders)
        app.lead(
          declaration.name ?? label,
          async (term) => void (await call(term)),
          declaration.options,
        )
    } catch (error) {
      // The other jobs must not run in an application that has failed to start.
      await this.onModuleDestroy()
      await app.close()
      throw error
    }
    const { register } = this.#options
    const server: Server | undefined = this.#http.httpAdapter?.getHttpServer()
    if (register)
      server?.once('listening', () => registerServer(app, { ...Object(register), server }))
  }

  /** Runs before the hooks of other modules. Requests can still take locks afterwards. */
  async onModuleDestroy(): Promise<void> {
    for (const delay of this.#delays) delay.cancel()
    await this.#app.drain()
  }

  /** Runs when the HTTP server has closed. */
  onApplicationShutdown(): Promise<void> {
    return this.#app.close()
  }

  async #schedule(method: FoundMethod<Declarations['conclave:cron']>): Promise<void> {
    const { label, declaration, call } = method
    const { name, disabled, initialDelay = 0 } = declaration.options
    if (disabled) return
    const schedule = async () => {
      try {
        const [expression, options] = toSchedule(declaration.time, declaration.options)
        await this.#app.schedule(
          name || label,
          expression,
          async (run) => {
            try {
              await callContext.run({ run }, call)
            } catch (error) {
              logger.error(error)
              throw error
            }
          },
          options,
        )
      } catch (cause) {
        if (!(cause instanceof ConclaveError)) throw cause
        throw new ConclaveError(cause.code, `@Cron() of ${label}: ${cause.message}`, { cause })
      }
    }
    if (initialDelay <= 0) return schedule()
    this.#delays.push(this.#app.client.clock.after(initialDelay, () => schedule().catch(report)))
  }
}

function report(error: unknown): void {
  if (!hasCode(error, 'closed')) logger.error(messageOf(error))
}
