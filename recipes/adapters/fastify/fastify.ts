/** Public API of `conclave/fastify`: a plugin that ties a coordinator to the life of a server. */

import type { FastifyInstance } from 'fastify'
import { checkObject, invalidArgument, messageOf } from '../../../client/internal.js'
import { Coordinator } from '../../coordinator/coordinator.js'
import { closeOnSignals } from '../../coordinator/host/process-node.js'
import type { CoordinatorOptions } from '../../coordinator/options.js'
import { checkRegisterOptions, type RegisterOptions } from '../../coordinator/own-registration.js'
import { registerServer } from '../register-server.js'

declare module 'fastify' {
  interface FastifyInstance {
    /** The coordinator of this server. */
    readonly conclave: Coordinator
  }
}

/**
 * Options for {@link fastifyConclave}: those of a `Coordinator`, or an existing `coordinator`. It
 * closes with the server in both cases.
 */
export type FastifyConclaveOptions = (
  | CoordinatorOptions
  | { readonly coordinator: Coordinator }
) & {
  /**
   * Whether to add the server to the service registry when it listens. It can also be the options
   * of `app.register`. Default: true.
   */
  readonly register?: boolean | Omit<RegisterOptions, 'server'> | undefined
  /** Whether SIGTERM and SIGINT close the server and end the process. Default: false. */
  readonly closeOnSignals?: boolean | undefined
}

/**
 * Adds `fastify.conclave`, and registers the server when it listens. `fastify.close()` leaves the
 * registry and drains jobs first, then closes the server and runs its hooks, and then closes the
 * coordinator.
 *
 * @throws {ConclaveError} `invalid-argument`.
 */
export async function fastifyConclave(
  fastify: FastifyInstance,
  options: FastifyConclaveOptions,
): Promise<void> {
  const { register = true, closeOnSignals: handlesSignals, ...others } = options
  if (typeof register !== 'boolean') checkObject(register, 'register', '{ weight: 2 }')
  const registration = { ...(typeof register === 'object' && register), server: fastify.server }
  checkRegisterOptions(registration)
  const app = getCoordinator(fastify, others)
  fastify.decorate('conclave', app)
  const closeServer = () => fastify.close().catch((error) => app.client.log.error(messageOf(error)))
  const stopListening = handlesSignals ? closeOnSignals(closeServer) : undefined
  closeAround(fastify, app, stopListening)
  app.trackServer(fastify.server)

  fastify.addHook('onListen', async () => {
    if (register !== false) void registerServer(app, registration)
  })
  // The hooks of earlier plugins run later. They may close what callbacks use, or use the coordinator.
  fastify.addHook('onClose', () => (app.closed ? app.waitForCallbacks() : app.close()))
}
Object.assign(fastifyConclave, {
  // The decoration is for the caller's context, not for a new one.
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'conclave' },
})

function getCoordinator(
  { log }: FastifyInstance,
  options: CoordinatorOptions | { readonly coordinator: Coordinator },
): Coordinator {
  if (!('coordinator' in options)) {
    // A server without a logger has one that discards everything.
    if (options.client !== undefined || !('bindings' in log)) return new Coordinator(options)
    const clientOptions = { ...options.clientOptions, log: options.clientOptions?.log ?? log }
    return new Coordinator({ ...options, clientOptions })
  }
  if (options.coordinator instanceof Coordinator && Object.keys(options).length === 1)
    return options.coordinator
  throw invalidArgument('Pass either a Coordinator as coordinator, or the options for a new one.')
}

/** No hook is early enough: Fastify already answers 503 when it calls `preClose`. */
function closeAround(fastify: FastifyInstance, app: Coordinator, onClosed?: () => void): void {
  let root = fastify
  while (Object.getPrototypeOf(root)?.close !== undefined) root = Object.getPrototypeOf(root)
  const close = root.close.bind(root)
  root.close = ((callback?: (error?: unknown) => void) => {
    const closed = app
      .drain()
      .then(() => close())
      .finally(() => app.close())
      .finally(onClosed)
    if (callback === undefined) return closed
    closed.then(() => callback(), callback)
    return undefined
  }) as FastifyInstance['close']
}
