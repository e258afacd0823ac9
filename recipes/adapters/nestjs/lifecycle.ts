/** Starts and stops the work of a coordinator with the hooks of a NestJS application. */

import type { Server } from 'node:http'
import * as nest from '@nestjs/common'
import type { HttpAdapterHost, ModulesContainer } from '@nestjs/core'
import { checkBoolean, checkObject } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { registerServer } from '../register-server.js'
import type { ConsumerRegistry } from './consumer-registry.js'
import { findMethods } from './find-methods.js'
import { runToEnd } from './lazy-results.js'
import type { ConclaveModuleOptions } from './module-options.js'
import { ProvidedObjects } from './providers.js'
import { addToScheduleModule, hasScheduleModuleWithoutJobs } from './schedule-module.js'
import { ScheduledJob } from './scheduled-job.js'
import type { SchedulerRegistry } from './scheduler-registry.js'

const logger = new nest.Logger('Conclave')

/** Coordinators in tests that name no cluster. Their retries would keep the test from exiting. */
const withoutCluster = new WeakSet<Coordinator>()

/** Creates a coordinator that logs through Nest. */
export function createCoordinator(given: ConclaveModuleOptions): Coordinator {
  checkObject(given, 'The options of ConclaveModule', "{ service: 'orders' }")
  const { register: _, cronJobs = true, consumers = true, ...options } = given
  checkBoolean(cronJobs, 'cronJobs')
  checkBoolean(consumers, 'consumers')
  if (options.client !== undefined) return new Coordinator(options)
  const log = {
    debug() {},
    info() {},
    warn: (message: string) => logger.warn(message),
    error: (message: string) => logger.error(message),
  }
  const { endpoints, clientOptions } = options
  const app = new Coordinator({
    ...options,
    clientOptions: { ...clientOptions, log: clientOptions?.log ?? log },
  })
  const { NODE_ENV, CONCLAVE_ENDPOINTS } = process.env
  if (NODE_ENV !== 'test') return app
  // Many tests never close their application.
  app.client.clock.release?.()
  if (!(endpoints ?? clientOptions?.endpoints ?? CONCLAVE_ENDPOINTS)) withoutCluster.add(app)
  return app
}

/** The hooks of `ConclaveModule`. In a microservice, NestJS 11 can call each of them twice. */
export class Lifecycle {
  readonly #app: Coordinator
  readonly #options: ConclaveModuleOptions
  readonly #modules: ModulesContainer
  readonly #http: HttpAdapterHost
  readonly #registry: SchedulerRegistry
  readonly #consumers: ConsumerRegistry
  readonly #objects: ProvidedObjects
  readonly #shutDownBy = new Set<unknown>()
  #jobs: ScheduledJob[] = []
  #initialized: Promise<void> | undefined
  #started: Promise<void> | undefined

  constructor(
    app: Coordinator,
    options: ConclaveModuleOptions,
    modules: ModulesContainer,
    http: HttpAdapterHost,
    registry: SchedulerRegistry,
    consumers: ConsumerRegistry,
  ) {
    this.#app = app
    this.#options = options
    this.#modules = modules
    this.#http = http
    this.#registry = registry
    this.#consumers = consumers
    this.#objects = new ProvidedObjects(app, modules)
  }

  onModuleInit(): Promise<void> {
    this.#initialized ??= this.#closeOnFailure(() => this.#findJobs())
    return this.#initialized
  }

  onApplicationBootstrap(): Promise<void> {
    this.#started ??= this.#closeOnFailure(() => this.#start())
    return this.#started
  }

  /** Runs before the hooks of other modules. They and requests can still take locks afterwards. */
  async onModuleDestroy(): Promise<void> {
    for (const job of this.#jobs) job.close()
    await this.#app.drain()
  }

  onApplicationShutdown(): Promise<void> {
    return this.shutDown(Lifecycle)
  }

  /**
   * Called by two modules when the HTTP server has closed: before the hooks of all others, which may
   * close what callbacks use, and after them. Which one is first depends on the version of NestJS.
   */
  async shutDown(caller: unknown): Promise<void> {
    this.#shutDownBy.add(caller)
    await (this.#shutDownBy.size === 1 ? this.#app.waitForCallbacks() : this.#close())
  }

  async #close(): Promise<void> {
    await this.#app.close()
    this.#objects.close()
  }

  /** No job must run in an application that has failed to start. */
  async #closeOnFailure(step: () => unknown): Promise<void> {
    try {
      await step()
    } catch (error) {
      await this.onModuleDestroy()
      await this.#close()
      throw error
    }
  }

  #findJobs(): void {
    const { cronJobs } = this.#options
    if (cronJobs === false) return
    const methods = findMethods(this.#modules, 'conclave:cron', logger)
    if (cronJobs === undefined && methods.length > 0 && hasScheduleModuleWithoutJobs(this.#modules))
      logger.warn(
        'ScheduleModule has cronJobs: false, which does not stop the jobs of conclave. Set cronJobs in the options of ConclaveModule too.',
      )
    this.#jobs = methods.map((method) => new ScheduledJob(this.#app, method, logger))
    for (const job of this.#jobs) this.#registry.add(job)
    addToScheduleModule(this.#modules, this.#registry.getCronJobs())
  }

  async #start(): Promise<void> {
    const leaders = findMethods(this.#modules, 'conclave:leader', logger)
    const sets = findMethods(this.#modules, 'conclave:shards', logger)
    this.#objects.observeScopedFactories()
    if (withoutCluster.has(this.#app))
      return logger.warn(
        'NODE_ENV is test and no cluster is named, so no job, leader, shard, consumer or registration starts. Provide a Coordinator from conclave/testing, or set CONCLAVE_ENDPOINTS.',
      )
    await Promise.all(this.#jobs.map((job) => job.open()))
    for (const { name, declaration, call } of leaders)
      this.#app.lead(name, (term) => runToEnd(call(term), term), declaration.options)
    for (const { name, call } of sets)
      this.#app.shards(name).run((term) => runToEnd(call(term), term))
    if (this.#options.consumers !== false) this.#consumers.start(this.#app, this.#modules, logger)
    await this.#register()
  }

  async #register(): Promise<void> {
    const server: Server | undefined = this.#http.httpAdapter?.getHttpServer()
    // Tests may provide a coordinator of their own.
    this.#app.trackServer(server)
    const { register } = this.#options
    if (!register) return
    const options = register === true ? {} : register
    if (server) server.once('listening', () => registerServer(this.#app, { ...options, server }))
    else if (options.port !== undefined) await this.#app.register(options)
    else
      logger.warn(
        `'${this.#app.service}' is not registered: the application has no HTTP server. Pass register: { port, protocol }, or leave the option out.`,
      )
  }
}
