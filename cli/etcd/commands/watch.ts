/**
 * `conclave watch`: prints the changes to a key or a range until it is interrupted.
 *
 * It resumes after connection failures. A command after `--` runs for each event. With `-i`,
 * standard input consists of `watch …` and `progress` lines.
 */

import { Command } from 'commander'
import { ConclaveError } from '../../../client/errors.js'
import type { Watcher } from '../../../client/index.js'
import { etcdErrors, findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { ResponseHeader } from '../../../client/wire/generated/rpc.js'
import { Cluster } from '../../../client/wire/methods.js'
import { parseCount, quote } from '../../../server/config/go-values.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import {
  badArguments,
  CliError,
  ExitCode,
  formatError,
  formatRpcError,
  isLoginFailure,
} from '../../core/cli-error.js'
import { readCommandLine } from '../../core/flags/command-line.js'
import { createFlagParser } from '../../core/flags/flag-values.js'
import { restoreArguments } from '../../core/flags/word-bytes.js'
import { LineReader } from '../../core/input/line-reader.js'
import { splitWords } from '../../core/input/split-words.js'
import type { WatchAnswer } from '../../core/output/output.js'
import {
  parseWatchArguments,
  toWatchRange,
  type WatchArguments,
  type WatchFlags,
} from './parse-watch-arguments.js'

/** Adds the flags of `watch` to a command. Interactive lines have the same flags. */
export function addWatchFlags(command: Command): Command {
  return command
    .option('-i, --interactive', 'Read watch commands from standard input')
    .option('--prefix', 'Watch all keys that start with <key>')
    .option('--prev-kv', 'Print the previous key and value')
    .option('--rev <n>', 'Start at this revision', createFlagParser('rev', parseCount))
    .option('--progress-notify', 'Print progress notifications')
}

/** Runs `watch`. */
export const watch: Action<WatchFlags> = async (context, args, flags) => {
  void context.printer
  if (flags.interactive) return runInteractively(context)
  const words = parseWatchArguments(
    restoreArguments(args),
    context.afterDashes,
    context.terminal.env,
  )
  return printEvents(context, words, flags, () => {})
}

/** Prints the events for one watch. Never resolves. */
async function printEvents(
  context: CliContext,
  words: WatchArguments,
  flags: WatchFlags,
  onOpen: (watcher: Watcher) => void,
): Promise<never> {
  const { printer } = context
  const range = toWatchRange(words, flags.prefix)
  if (range === undefined) throw reportCanceled(context, 'mvcc: watcher range is empty')
  const { rev = 0, prevKv = false, progressNotify = false } = flags
  const watcher = context.client.watch(range, {
    ...(rev > 0 && { startRevision: rev }),
    prevKv,
    progressNotify,
  })
  onOpen(watcher)
  try {
    for await (const { events, revision } of watcher.batches()) {
      const answer: WatchAnswer = {
        header: await headerAt(context, revision),
        events: events.map(({ type, kv, prev }) => ({ type, kv, prevKv: prev ?? undefined })),
      }
      if (events.length === 0 && context.options.writeOut !== 'protobuf')
        context.print([`progress notify: ${revision}`])
      context.print(printer.watch(answer))
      if (words.command.length > 0) await runForEach(words.command, answer, revision)
    }
  } catch (error) {
    // With `-i`, the command closes the client when its input ends. It then reports the end of the
    // input, not the errors that this causes.
    if (!(error instanceof ConclaveError) || context.isClosed || isLoginFailure(error)) throw error
    throw reportCanceled(context, formatWatchError(error))
  }
  throw new CliError(ExitCode.INTERRUPTED, 'watch is canceled by the server')
}

async function runForEach(command: readonly string[], { events }: WatchAnswer, revision: number) {
  // All commands load this file for its flags, and few run a program.
  const { runChild } = await import('./child.js')
  for (const { type, kv } of events) {
    const code = await runChild(command, {
      ETCD_WATCH_REVISION: `${revision}`,
      ETCD_WATCH_EVENT_TYPE: quote(type.toUpperCase()),
      ETCD_WATCH_KEY: quote(kv.key),
      ETCD_WATCH_VALUE: quote(kv.value),
    })
    if (code !== 0)
      throw new CliError(
        ExitCode.ERROR,
        `command "${command.join(' ')}" error (exit status ${code})`,
      )
  }
}

/** Executes the lines from standard input until it ends or a watch fails. */
async function runInteractively(context: CliContext): Promise<never> {
  const lines = new LineReader(context.terminal.stdin)
  const watchers: Watcher[] = []
  let fail: (error: unknown) => void = () => {}
  const failed = new Promise<never>((_resolve, reject) => {
    fail = reject
  })
  failed.catch(() => {})
  try {
    for (;;) {
      const line = await Promise.race([lines.next(), failed])
      if (line === undefined)
        throw new CliError(ExitCode.INVALID_INPUT, 'Error reading watch request line: EOF')
      const [name, ...words] = splitWords(line)
      if (name === 'progress') watchers[0]?.requestProgress()
      else if (name === undefined)
        context.printError([`Invalid command: ${line} (watch and progress supported)`])
      else if (name !== 'watch')
        context.printError([`Invalid command ${line} (only support watch)`])
      else if (words.length === 0 && (context.terminal.env['ETCDCTL_WATCH_KEY'] ?? '') === '')
        context.printError([`Invalid command ${line} (command type or key is not provided)`])
      else startWatch(context, words, (watcher) => watchers.push(watcher)).catch(fail)
    }
  } finally {
    lines.close()
  }
}

async function startWatch(
  context: CliContext,
  words: readonly string[],
  onOpen: (watcher: Watcher) => void,
): Promise<never> {
  const command = addWatchFlags(new Command('watch')).argument('[words...]').exitOverride()
  let line: ReturnType<typeof readCommandLine>
  try {
    line = readCommandLine(command, words)
    command.parse(line.args, { from: 'user' })
  } catch (error) {
    throw badArguments((error as Error).message)
  }
  const parsed = parseWatchArguments(command.args, line.afterDashes, context.terminal.env)
  return printEvents(context, parsed, command.opts(), onOpen)
}

/**
 * Requests a response header for formats that print one. The client's watches move between members
 * and report only the revision, so the other fields are from the member that responds.
 */
async function headerAt(
  context: CliContext,
  revision: number,
): Promise<ResponseHeader | undefined> {
  if (context.options.writeOut === 'simple') return undefined
  const request = { linearizable: false }
  const { header } = await context.client.rpc(Cluster.memberList, request, { intent: 'read' })
  return header && { ...header, revision }
}

function formatWatchError(error: ConclaveError): string {
  if (error.code === 'compacted') return 'etcdserver: mvcc: required revision has been compacted'
  const name = findEtcdErrorName(error.etcd?.text ?? '')
  const isRefused = error.code === 'permission-denied' || error.code === 'unauthenticated'
  if (!isRefused || name === undefined) return formatError(error)
  const { code, text } = etcdErrors[name]
  return formatRpcError({ status: code, text })
}

function reportCanceled(context: CliContext, reason: string): CliError {
  context.printError([`watch was canceled (${reason})`])
  return new CliError(ExitCode.INTERRUPTED, 'watch is canceled by the server')
}
