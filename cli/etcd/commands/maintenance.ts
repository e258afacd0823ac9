/** `conclave alarm`, `compaction` and `downgrade`. */

import {
  AlarmAction,
  type AlarmResponse,
  AlarmType,
  DowngradeAction,
} from '../../../client/wire/generated/rpc.js'
import { KV, Maintenance } from '../../../client/wire/methods.js'
import { parseCount } from '../../../server/config/go-values.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { parseOrThrow } from '../../core/flags/flag-values.js'

type NoFlags = Readonly<Record<never, never>>

/** Runs `alarm list`. */
export const alarmList: Action<NoFlags> = async (context, args) => {
  if (args.length > 0) throw badArguments('alarm list command accepts no arguments')
  const { printer } = context
  context.print(printer.alarms(await listAlarms(context)))
  return ExitCode.SUCCESS
}

/** Runs `alarm disarm`: disarms and prints all alarms. */
export const alarmDisarm: Action<NoFlags> = async (context, args) => {
  if (args.length > 0) throw badArguments('alarm disarm command accepts no arguments')
  const { printer } = context
  const { header, alarms } = await listAlarms(context)
  const disarmed: AlarmResponse = { header, alarms: [] }
  for (const { memberID, alarm } of alarms) {
    const request = { action: AlarmAction.DEACTIVATE, memberID, alarm }
    const response = await context.client.rpc(Maintenance.alarm, request)
    disarmed.alarms.push(...response.alarms)
  }
  context.print(printer.alarms(disarmed))
  return ExitCode.SUCCESS
}

function listAlarms(context: CliContext): Promise<AlarmResponse> {
  const request = { action: AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE }
  return context.client.rpc(Maintenance.alarm, request, { intent: 'read' })
}

/** Runs `compaction`: removes the history before a revision. */
export const compaction: Action<{ readonly physical?: boolean }> = async (context, args, flags) => {
  if (args.length !== 1) throw badArguments('compaction command needs 1 argument')
  const revision = parseOrThrow(
    () => parseCount(args[0]!),
    (problem) => new CliError(ExitCode.ERROR, problem),
  )
  await context.client.rpc(KV.compact, { revision, physical: flags.physical ?? false })
  context.print([`compacted revision ${revision}`])
  return ExitCode.SUCCESS
}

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
