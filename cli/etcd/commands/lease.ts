/** `conclave lease`: grants, renews, lists and revokes leases. */

import { ConclaveError } from '../../../client/errors.js'
import type { ResponseHeader } from '../../../client/wire/generated/rpc.js'
import { Lease } from '../../../client/wire/methods.js'
import { parseCount, parseInt64 } from '../../../server/config/go-values.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode, formatError } from '../../core/cli-error.js'
import { parseOrThrow } from '../../core/flags/flag-values.js'

type NoFlags = Readonly<Record<never, never>>

/** Runs `lease grant`. */
export const leaseGrant: Action<NoFlags> = async (context, args) => {
  if (args.length !== 1) throw badArguments('lease grant command needs TTL argument')
  const TTL = parseOrThrow(
    () => parseCount(args[0]!),
    (problem) => badArguments(`bad TTL (${problem})`),
  )
  const { printer } = context
  const request = context.client.rpc(Lease.leaseGrant, { TTL })
  context.print(printer.grant(await withErrorPrefix('failed to grant lease', request)))
  return ExitCode.SUCCESS
}

/** Runs `lease revoke`. */
export const leaseRevoke: Action<NoFlags> = async (context, args) => {
  if (args.length !== 1) throw badArguments('lease revoke command needs 1 argument')
  const id = parseLeaseId(args[0]!)
  const { printer } = context
  const request = context.client.rpc(Lease.leaseRevoke, { ID: id })
  context.print(printer.revoke(await withErrorPrefix('failed to revoke lease', request), id))
  return ExitCode.SUCCESS
}

/** Runs `lease timetolive`. */
export const leaseTimeToLive: Action<{ readonly keys?: boolean }> = async (
  context,
  args,
  { keys = false },
) => {
  if (args.length !== 1) throw badArguments('lease timetolive command needs lease ID as argument')
  const request = { ID: parseLeaseId(args[0]!), keys }
  const { printer } = context
  const { leaseTimeToLive: method } = Lease
  const response = await context.client.rpc(method, request, { intent: 'read' })
  context.print(printer.timeToLive(response, keys))
  return ExitCode.SUCCESS
}

/** Runs `lease list`. */
export const leaseList: Action<NoFlags> = async (context) => {
  const { printer } = context
  const response = await context.client.rpc(Lease.leaseLeases, {}, { intent: 'read' })
  context.print(printer.leases(response))
  return ExitCode.SUCCESS
}

/** Runs `lease keep-alive`: renews a lease until it is lost, or only once with `--once`. */
export const leaseKeepAlive: Action<{ readonly once?: boolean }> = async (context, args, flags) => {
  if (args.length !== 1) throw badArguments('lease keep-alive command needs lease ID as argument')
  const id = parseLeaseId(args[0]!)
  const { printer } = context
  const print = async (ttlSeconds: number) => {
    const header = await headerFor(context, id)
    context.print(printer.keepAlive({ header, ID: id, TTL: ttlSeconds }))
  }
  if (flags.once) {
    try {
      await print(await context.client.lease.keepAliveOnce(id))
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      const isGone = error.code === 'lease-not-found'
      const text = isGone ? 'etcdserver: requested lease not found' : formatError(error)
      throw new CliError(ExitCode.BAD_CONNECTION, text)
    }
    return ExitCode.SUCCESS
  }
  await keepAliveUntilLost(context, id, print)
  await print(0)
  return ExitCode.SUCCESS
}

/** Renews the lease until it is lost. Prints the renewals in order. */
function keepAliveUntilLost(
  context: CliContext,
  id: bigint,
  print: (ttlSeconds: number) => Promise<void>,
) {
  let printed = Promise.resolve()
  return new Promise<void>((resolve, reject) => {
    context.client.lease.keepAlive(id, {
      onRenewed: (_sentAtMs, ttlSeconds) => {
        printed = printed.then(() => print(ttlSeconds)).catch(reject)
      },
      onLost: (error) => {
        const isGone = error.code === 'lease-not-found' || error.code === 'lease-expired'
        printed.then(() => (isGone ? resolve() : reject(error)))
      },
    })
  })
}

/**
 * Requests a response header for formats that print one, because the client's keep-alive reports
 * only the TTL.
 */
async function headerFor(context: CliContext, id: bigint): Promise<ResponseHeader | undefined> {
  if (context.options.writeOut === 'simple') return undefined
  const { leaseTimeToLive: method } = Lease
  const response = await context.client.rpc(method, { ID: id }, { intent: 'read' })
  return response.header
}

/** Parses a lease id. @param label what etcdctl's message calls it. @throws {CliError} */
export function parseLeaseId(text: string, label = 'lease ID arg'): bigint {
  return parseOrThrow(
    () => parseInt64(text, 16),
    (problem) => badArguments(`bad ${label} (${problem}), expecting ID in Hex`),
  )
}

async function withErrorPrefix<T>(prefix: string, request: Promise<T>): Promise<T> {
  try {
    return await request
  } catch (error) {
    if (!(error instanceof ConclaveError)) throw error
    throw new CliError(ExitCode.ERROR, `${prefix} (${formatError(error)})`)
  }
}
