/** `conclave downgrade`: validates, enables and cancels a downgrade of the cluster version. */

import { DowngradeAction } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import type { Action } from '../cli-context.js'
import { badArguments, ExitCode } from '../cli-error.js'

/** Creates the action for one subcommand of `downgrade`. */
export function createDowngradeAction(name: keyof typeof DowngradeAction): Action<unknown> {
  return async (context, args) => {
    const version = name === 'CANCEL' ? '' : readTargetVersion(args)
    const printer = context.membershipPrinter
    const response = await context.client.rpc(
      Maintenance.downgrade,
      { action: DowngradeAction[name], version },
      { intent: name === 'VALIDATE' ? 'read' : 'write' },
    )
    context.print(printer.downgrade(response, name.toLowerCase()))
    return ExitCode.SUCCESS
  }
}

function readTargetVersion([version, ...rest]: readonly string[]): string {
  if (version === undefined) throw badArguments('TARGET_VERSION not provided')
  if (rest.length > 0) throw badArguments('too many arguments')
  if (version === '') throw badArguments('target version not provided')
  return version
}
