/** `conclave put`: writes a key. The value comes from an argument or from standard input. */

import type { Command } from 'commander'
import type { Init } from '../../../client/wire/codec.js'
import type { PutRequest } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, type CliError, ExitCode } from '../../core/cli-error.js'
import { encodeWord, restoreArguments } from '../../core/flags/word-bytes.js'
import { parseLeaseId } from './lease.js'

/** The flags of `put`. */
export interface PutFlags {
  readonly lease?: string
  readonly prevKv?: boolean
  readonly ignoreValue?: boolean
  readonly ignoreLease?: boolean
}

/** Adds the flags of `put` to a command. Requests in `txn` have the same flags. */
export function addPutFlags(command: Command): Command {
  return command
    .option('--lease <id>', 'Lease to attach the key to (hexadecimal)', '0')
    .option('--prev-kv', 'Print the previous key and value')
    .option('--ignore-value', 'Keep the current value')
    .option('--ignore-lease', 'Keep the current lease')
}

/**
 * Creates a request from arguments and flags.
 *
 * @param readInput reads the value if it is not among the arguments.
 * @throws {CliError}
 */
export async function createPutRequest(
  args: readonly string[],
  flags: PutFlags,
  readInput: () => Promise<Uint8Array>,
): Promise<Init<PutRequest>> {
  const [key, value] = args
  if (key === undefined) throw createMissingArgumentError()
  if (flags.ignoreValue && value !== undefined)
    throw badArguments("put command needs only 1 argument when 'ignore-value' is set")
  return {
    key: encodeWord(key),
    value: flags.ignoreValue ? Buffer.alloc(0) : await readValue(value, readInput),
    lease: parseLeaseId(flags.lease ?? '0', 'lease ID'),
    prevKv: flags.prevKv ?? false,
    ignoreValue: flags.ignoreValue ?? false,
    ignoreLease: flags.ignoreLease ?? false,
  }
}

/** Runs `put`. */
export const put: Action<PutFlags> = async (context, args, flags) => {
  const { printer } = context
  const request = await createPutRequest(restoreArguments(args), flags, () => context.readInput())
  context.print(printer.put(await context.client.rpc(KV.put, request)))
  return ExitCode.SUCCESS
}

async function readValue(value: string | undefined, readInput: () => Promise<Uint8Array>) {
  if (value !== undefined) return encodeWord(value)
  const input = await readInput()
  if (input.length === 0) throw createMissingArgumentError()
  return input
}

function createMissingArgumentError(): CliError {
  return badArguments('put command needs 1 argument and input from stdin or 2 arguments')
}
