/** `conclave move-leader`: transfers leadership to another member. */

import { ConclaveError } from '../../../client/errors.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { parseHex64 } from '../../../server/config/go-values.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, ExitCode, toCliError } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'
import { parseOrThrow } from '../../core/flags/flag-values.js'

/** Runs `move-leader`. The leader must be one of the endpoints. */
export const moveLeader: Action<Readonly<Record<never, never>>> = async (context, args) => {
  if (args.length !== 1) throw badArguments('move-leader command needs 1 argument')
  const targetID = parseOrThrow(() => parseHex64(args[0]!), badArguments)
  const printer = context.membershipPrinter
  const from = await findLeaderEndpoint(context)
  await using client = createClient(context.options, [from.endpoint])
  await client.rpc(Maintenance.moveLeader, { targetID })
  context.print(printer.moveLeader(from.id, targetID))
  return ExitCode.SUCCESS
}

/** Finds the leader's endpoint. Ignores unreachable endpoints if another one is the leader. */
async function findLeaderEndpoint({
  options,
}: CliContext): Promise<{ endpoint: string; id: bigint }> {
  let failure: ConclaveError | undefined
  for (const endpoint of options.endpoints) {
    await using client = createClient(options, [endpoint])
    try {
      const { leader, header } = await client.maintenance.status()
      if (header.memberId === leader) return { endpoint, id: leader }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error
      failure ??= error
    }
  }
  if (failure !== undefined) throw toCliError(failure)
  throw badArguments(`no leader endpoint given at [${options.endpoints.join(' ')}]`)
}
