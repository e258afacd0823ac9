/**
 * `conclave txn`: runs a transaction from standard input.
 *
 * The input has three blocks, each followed by an empty line: comparisons, requests to run if all
 * comparisons succeed, and requests to run otherwise. Requests are written like the commands `get`,
 * `put` and `del`.
 */

import { Command } from 'commander'
import type { Init } from '../../../client/wire/codec.js'
import type { RequestOp } from '../../../client/wire/generated/rpc.js'
import { KV } from '../../../client/wire/methods.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { readCommandLine } from '../../core/flags/command-line.js'
import { LineReader } from '../../core/input/line-reader.js'
import { splitWords } from '../../core/input/split-words.js'
import { addDelFlags, createDelRequest } from './del.js'
import { addGetFlags, createGetRequest } from './get.js'
import { addPutFlags, createPutRequest } from './put.js'
import { parseCompare } from './txn-compare.js'

/** Runs `txn`. */
export const txn: Action<{ readonly interactive?: boolean }> = async (context, args, flags) => {
  if (args.length > 0) throw badArguments('txn command does not accept argument')
  const { printer } = context
  const lines = new LineReader(context.terminal.stdin)
  const block = async (title: string) => {
    if (flags.interactive) context.print([title])
    return readBlock(lines)
  }
  try {
    const compare = (await block('compares:')).map(parseCompare)
    const success = await parseRequests(await block('success requests (get, put, del):'))
    const failure = await parseRequests(await block('failure requests (get, put, del):'))
    context.print(printer.txn(await context.client.rpc(KV.txn, { compare, success, failure })))
    return ExitCode.SUCCESS
  } finally {
    lines.close()
  }
}

async function readBlock(lines: LineReader): Promise<string[]> {
  const block: string[] = []
  for (;;) {
    const line = await lines.next()
    if (line === undefined) throw new CliError(ExitCode.INVALID_INPUT, 'EOF')
    if (line.trim() === '') return block
    block.push(line.trim())
  }
}

async function parseRequests(lines: readonly string[]): Promise<Init<RequestOp>[]> {
  const requests = []
  for (const line of lines) requests.push(await parseRequest(line))
  return requests
}

/** Parses a request. @throws {CliError} */
export async function parseRequest(line: string): Promise<Init<RequestOp>> {
  const words = splitWords(line)
  const invalid = new CliError(ExitCode.INVALID_INPUT, `invalid txn request: ${line}`)
  const [name, ...rest] = words
  const commands: Readonly<Record<string, (command: Command) => Command>> = {
    ...{ get: addGetFlags, put: addPutFlags, del: addDelFlags },
  }
  const addFlags = commands[name ?? '']
  if (addFlags === undefined) throw invalid
  const command = addFlags(new Command(name)).argument('[words...]').exitOverride()
  try {
    command.parse(readCommandLine(command, rest).args, { from: 'user' })
  } catch {
    throw invalid
  }
  const { args } = command
  if (name === 'get') return { requestRange: createGetRequest(args, command.opts()) }
  if (name === 'del') return { requestDeleteRange: createDelRequest(args, command.opts()) }
  return { requestPut: await createPutRequest(args, command.opts(), async () => Buffer.alloc(0)) }
}
