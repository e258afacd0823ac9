/**
 * `conclave endpoint`: prints the health and status of endpoints.
 *
 * All endpoints are queried at the same time. Failures go to stderr and set exit code 1.
 */

import { ConclaveError } from '../../../client/errors.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Client } from '../../../client/index.js'
import type { Init } from '../../../client/wire/codec.js'
import type { Method } from '../../../client/wire/method.js'
import { Cluster, KV, Maintenance } from '../../../client/wire/methods.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode, formatError, isLoginFailure } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'
import type { EndpointAnswer, EndpointHealth } from '../../core/output/output.js'
import { formatHealth } from '../../core/output/simple.js'

/** The flag that all endpoint commands accept. */
export interface EndpointFlags {
  /** Query all members of the cluster instead of `--endpoints`. */
  readonly cluster?: boolean
}

/** Runs `endpoint status`. */
export const endpointStatus: Action<EndpointFlags> = async (context, _args, flags) => {
  const printer = context.clusterPrinter
  const { answers, errors } = await queryEndpoints(context, flags, Maintenance.status, {})
  for (const [endpoint, text] of errors)
    context.printError([`Failed to get the status of endpoint ${endpoint} (${text})`])
  context.print(printer.endpointStatus(answers))
  return errors.length === 0 ? ExitCode.SUCCESS : ExitCode.ERROR
}

/** Runs `endpoint hashkv`. */
export const endpointHashKv: Action<EndpointFlags & { readonly rev?: number }> = async (
  context,
  _args,
  flags,
) => {
  const printer = context.clusterPrinter
  const request = { revision: flags.rev ?? 0 }
  const { answers, errors } = await queryEndpoints(context, flags, Maintenance.hashKV, request)
  for (const [endpoint, text] of errors)
    context.printError([`Failed to get the hash of endpoint ${endpoint} (${text})`])
  context.print(printer.endpointHashKv(answers))
  if (errors[0] !== undefined) throw new CliError(ExitCode.ERROR, errors[0][1])
  return ExitCode.SUCCESS
}

/** Runs `endpoint health`: a linearizable read, a write and a check for alarms. */
export const endpointHealth: Action<EndpointFlags> = async (context, _args, flags) => {
  const printer = context.clusterPrinter
  const endpoints = await resolveEndpoints(context, flags)
  const answers = await Promise.all(
    endpoints.map((endpoint) =>
      withClient(context, endpoint, (client) => checkHealth(endpoint, client)),
    ),
  )
  if (context.options.writeOut === 'simple') {
    for (const answer of answers) {
      if (answer.isHealthy) context.print([formatHealth(answer)])
      else context.printError([formatHealth(answer)])
    }
  } else context.print(printer.endpointHealth(answers))
  if (answers.some(({ isHealthy }) => !isHealthy))
    throw new CliError(ExitCode.ERROR, 'unhealthy cluster')
  return ExitCode.SUCCESS
}

async function checkHealth(endpoint: string, client: Client): Promise<EndpointHealth> {
  const startedAtMs = nodeClock.now()
  const error = await findHealthProblem(client)
  const tookMs = nodeClock.now() - startedAtMs
  return { endpoint, isHealthy: error === '', tookMs, error }
}

/** Describes why the client's only endpoint is unhealthy. Returns an empty string if it is healthy. */
export async function findHealthProblem(client: Client): Promise<string> {
  try {
    const options = { intent: 'read' } as const
    // A denied read also shows that a quorum has responded.
    await client.rpc(KV.range, { key: Buffer.from('health') }, options).catch((error) => {
      if (!(error instanceof ConclaveError && error.code === 'permission-denied')) throw error
    })
    const alarms = await client.maintenance.probe(client.endpoints[0]!, {}).commitWrite()
    const names = new Set(alarms.map(([, name]) => name))
    return names.size === 0 ? '' : `Active Alarm(s): ${[...names].join(', ')}`
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    return formatError(error)
  }
}

/** Sends the same request to each endpoint. */
async function queryEndpoints<Request, Response>(
  context: CliContext,
  flags: EndpointFlags,
  method: Method<Request, Response, 'unary'>,
  request: Init<Request>,
) {
  const answers: EndpointAnswer<Response>[] = []
  const errors: [endpoint: string, text: string][] = []
  const endpoints = await resolveEndpoints(context, flags)
  const results = await Promise.all(
    endpoints.map((endpoint) =>
      withClient(context, endpoint, (client) =>
        client.rpc(method, request, { intent: 'read' }).catch((error: ConclaveError) => error),
      ),
    ),
  )
  for (const [i, endpoint] of endpoints.entries()) {
    const result = results[i]!
    if (result instanceof ConclaveError && isLoginFailure(result)) throw result
    if (result instanceof ConclaveError) errors.push([endpoint, formatError(result)])
    else answers.push({ endpoint, response: result as Response })
  }
  return { answers, errors }
}

/** Calls `use` with a client for one endpoint, and closes the client afterwards. */
export async function withClient<T>(
  context: CliContext,
  endpoint: string,
  use: (client: Client) => Promise<T>,
): Promise<T> {
  await using client = createClient(context.options, [endpoint])
  return await use(client)
}

/** Returns `--endpoints`, or with `--cluster` the client URLs of all members. */
export async function resolveEndpoints(
  context: CliContext,
  { cluster = false }: EndpointFlags,
): Promise<readonly string[]> {
  if (!cluster) return context.options.endpoints
  const request = { linearizable: true }
  const response = await context.client.rpc(Cluster.memberList, request, { intent: 'read' })
  return response.members.flatMap(({ clientURLs }) => clientURLs)
}
