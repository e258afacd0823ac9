/** `conclave del`: deletes a key or a range. */

import type { Command } from 'commander'
import type { Init } from '../../../client/wire/codec.js'
import type { DeleteRangeRequest } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, ExitCode } from '../../core/cli-error.js'
import { restoreArguments } from '../../core/flags/word-bytes.js'
import { parseKeyRange, type RangeFlags } from './key-range.js'

/** The flags of `del`. */
export interface DelFlags extends RangeFlags {
  readonly prevKv?: boolean
  readonly range?: boolean
}

/** Adds the flags of `del` to a command. Requests in `txn` have the same flags. */
export function addDelFlags(command: Command): Command {
  return command
    .option('--prefix', 'Delete all keys that start with <key>')
    .option('--from-key', 'Delete all keys greater than or equal to <key>')
    .option('--range', 'Require a range_end')
    .option('--prev-kv', 'Print the deleted keys and values')
}

/** Creates a request from arguments and flags. @throws {CliError} */
export function createDelRequest(
  args: readonly string[],
  flags: DelFlags,
): Init<DeleteRangeRequest> {
  if (args.length === 0 || args.length > 2)
    throw badArguments(
      'del command needs one argument as key and an optional argument as range_end',
    )
  if (flags.range && args.length < 2)
    throw badArguments('del command with `--range` needs a key and a range_end')
  return { ...parseKeyRange(args, flags), prevKv: flags.prevKv ?? false }
}

/** Runs `del`. */
export const del: Action<DelFlags> = async (context, args, flags) => {
  const { printer } = context
  const request = createDelRequest(restoreArguments(args), flags)
  context.print(printer.del(await context.client.rpc(KV.deleteRange, request)))
  return ExitCode.SUCCESS
}
