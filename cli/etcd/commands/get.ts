/** `conclave get`: reads a key or a range. */

import type { Command } from 'commander'
import type { Init } from '../../../client/wire/codec.js'
import { type RangeRequest, SortOrder, SortTarget } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import { parseCount } from '../../../server/config/go-values.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { resolveAtFlag } from '../../core/flags/at-flag.js'
import { createFlagParser } from '../../core/flags/flag-values.js'
import { restoreArguments } from '../../core/flags/word-bytes.js'
import { parseKeyRange, type RangeFlags } from './key-range.js'

/** The flags of `get`. */
export interface GetFlags extends RangeFlags {
  readonly consistency?: string
  readonly order?: string
  readonly sortBy?: string
  readonly limit?: number
  readonly rev?: number
  /** Only the command has it, not a request in `txn`. */
  readonly at?: string
  readonly stream?: boolean
  readonly keysOnly?: boolean
  readonly countOnly?: boolean
  readonly printValueOnly?: boolean
  readonly minModRev?: number
  readonly maxModRev?: number
  readonly minCreateRev?: number
  readonly maxCreateRev?: number
}

/** Adds the flags of `get` to a command. Requests in `txn` have the same flags. */
export function addGetFlags(command: Command): Command {
  const number = (name: string, text: string) =>
    command.option(`--${name} <n>`, text, createFlagParser(name, parseCount))
  command
    .option('--prefix', 'Read all keys that start with <key>')
    .option('--from-key', 'Read all keys greater than or equal to <key>')
  number('limit', 'Maximum number of keys')
  number('rev', 'Read at this revision')
  command
    .option('--order <order>', 'Sort order: ASCEND or DESCEND')
    .option('--sort-by <target>', 'Sort target: CREATE, KEY, MODIFY, VALUE or VERSION')
    .option('--consistency <l|s>', 'l: linearizable; s: serializable', 'l')
    .option('--keys-only', 'Print keys without their values')
    .option('--count-only', 'Print only the count (with -w fields or -w json)')
    .option('--print-value-only', 'Print values without their keys')
    .option('--stream', 'Receive the range in pieces, with the method RangeStream')
  number('min-mod-rev', 'Minimum modification revision')
  number('max-mod-rev', 'Maximum modification revision')
  number('min-create-rev', 'Minimum creation revision')
  number('max-create-rev', 'Maximum creation revision')
  return command
}

const ORDERS: Readonly<Record<string, SortOrder>> = {
  '': SortOrder.NONE,
  ASCEND: SortOrder.ASCEND,
  DESCEND: SortOrder.DESCEND,
}
const TARGETS: Readonly<Record<string, SortTarget>> = {
  '': SortTarget.KEY,
  CREATE: SortTarget.CREATE,
  KEY: SortTarget.KEY,
  MODIFY: SortTarget.MOD,
  VALUE: SortTarget.VALUE,
  VERSION: SortTarget.VERSION,
}

/** Creates a request from arguments and flags. @throws {CliError} */
export function createGetRequest(args: readonly string[], flags: GetFlags): Init<RangeRequest> {
  if (args.length === 0)
    throw badArguments(
      'get command needs one argument as key and an optional argument as range_end',
    )
  const { keysOnly = false, countOnly = false } = flags
  if (keysOnly && countOnly)
    throw badArguments(
      '`--keys-only` and `--count-only` cannot be set at the same time, choose one',
    )
  const { consistency = 'l', order = '', sortBy = '' } = flags
  if (consistency !== 'l' && consistency !== 's')
    throw badFeature(`unknown consistency flag "${consistency}"`)
  const sortOrder = ORDERS[order.toUpperCase()]
  if (sortOrder === undefined) throw badFeature(`bad sort order ${order}`)
  const sortTarget = TARGETS[sortBy.toUpperCase()]
  if (sortTarget === undefined) throw badFeature(`bad sort target ${sortBy}`)
  return {
    ...parseKeyRange(args, flags),
    limit: flags.limit ?? 0,
    revision: flags.rev ?? 0,
    sortOrder,
    sortTarget,
    serializable: consistency === 's',
    keysOnly,
    countOnly,
    minModRevision: flags.minModRev ?? 0,
    maxModRevision: flags.maxModRev ?? 0,
    minCreateRevision: flags.minCreateRev ?? 0,
    maxCreateRevision: flags.maxCreateRev ?? 0,
  }
}

/** Runs `get`. */
export const get: Action<GetFlags> = async (context, args, flags) => {
  const { printer } = context
  let request = createGetRequest(restoreArguments(args), flags)
  if (flags.printValueOnly && context.options.writeOut !== 'simple')
    throw badArguments('print-value-only is only for `--write-out=simple`')
  if (flags.at !== undefined) {
    if (flags.rev !== undefined)
      throw badArguments('`--at` and `--rev` cannot be set at the same time, choose one')
    request = { ...request, revision: await resolveAtFlag(context.client, flags.at) }
  }
  const response = flags.stream
    ? await (await import('./get-stream.js')).readRangeStream(context, request)
    : await context.client.rpc(KV.range, request, { intent: 'read' })
  context.print(printer.get(response, flags.printValueOnly))
  return ExitCode.SUCCESS
}

function badFeature(message: string): CliError {
  return new CliError(ExitCode.BAD_FEATURE, message)
}
