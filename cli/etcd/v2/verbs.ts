/** Runs the v2 commands, with the errors and exit codes of `ETCDCTL_API=2 etcdctl`. */

import { ConclaveError } from '../../../client/errors.js'
import { Status } from '../../../client/wire/status.js'
import { cleanPath, type V2Event } from '../../../server/v2/layout.js'
import { readNode } from '../../../server/v2/read.js'
import { V2Error } from '../../../server/v2/v2-error.js'
import { findFailureName } from '../../../server/v2/v3-store.js'
import { writeNode } from '../../../server/v2/write.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode, toCliError } from '../../core/cli-error.js'
import { toClientStore } from './client-store.js'
import { clusterHealth } from './cluster-health.js'
import { execWatch } from './exec-watch.js'
import { createEventPrinter } from './print-event.js'

const SERVER_ERROR_EXIT_CODE = 4

const WRITES = {
  set: { method: 'PUT' },
  mk: { method: 'PUT', prevExist: false },
  update: { method: 'PUT', prevExist: true },
  setdir: { method: 'PUT', dir: true },
  mkdir: { method: 'PUT', dir: true, prevExist: false },
  updatedir: { method: 'PUT', dir: true, prevExist: true },
  rm: { method: 'DELETE' },
  rmdir: { method: 'DELETE', dir: true },
} as const

/** The name of a command. */
export type Verb = keyof typeof WRITES | 'ls' | 'exec-watch' | 'cluster-health'

/** The flags of all v2 commands. */
export type VerbFlags = Partial<
  Record<'output' | 'swapWithValue' | 'withValue', string> &
    Record<'ttl' | 'swapWithIndex' | 'withIndex' | 'afterIndex', number> &
    Record<'inOrder' | 'dir' | 'recursive' | 'sort' | 'slash' | 'quorum' | 'forever', boolean>
>

/** Runs a command, and returns its exit code. @throws {CliError} */
export async function runVerb(
  verb: Verb,
  context: CliContext,
  args: readonly string[],
  flags: VerbFlags,
): Promise<number> {
  const format = flags.output ?? context.options.writeOut
  const print = createEventPrinter(format, flags.slash ? '/' : '')
  try {
    if (verb === 'cluster-health') return await clusterHealth(context, flags.forever)
    if (verb === 'exec-watch') await execWatch(context, args, flags)
    else if (verb === 'ls') {
      const request = { ...flags, path: cleanPath(args[0] ?? '/'), sorted: flags.sort }
      context.print(print(await readNode(toClientStore(context.client), request)))
    } else context.print(print(await write(verb, context, args, flags)))
    return ExitCode.SUCCESS
  } catch (error) {
    const { exitCode, message } =
      error instanceof V2Error
        ? new CliError(
            SERVER_ERROR_EXIT_CODE,
            `${error.errorCode}: ${error.message} (${error.detail}) [${error.index}]`,
          )
        : toCliError(error, isUnreachable(error) ? ExitCode.BAD_CONNECTION : SERVER_ERROR_EXIT_CODE)
    // etcdctl prints two spaces after `Error:`.
    throw new CliError(exitCode, ` ${message}`)
  }
}

function isUnreachable(error: unknown): boolean {
  const isUnavailable = error instanceof ConclaveError && error.etcd?.status === Status.UNAVAILABLE
  return isUnavailable && findFailureName(error) === undefined
}

async function write(
  verb: keyof typeof WRITES,
  context: CliContext,
  [key, text]: readonly string[],
  flags: VerbFlags,
): Promise<V2Event> {
  if (key === undefined) throw new CliError(ExitCode.ERROR, 'key required')
  const request = { ...flags, ...WRITES[verb] }
  return writeNode(toClientStore(context.client), {
    ...request,
    method: flags.inOrder ? 'POST' : request.method,
    path: cleanPath(key),
    value: request.method === 'PUT' && !request.dir ? await readValue(context, text) : undefined,
    ttl: flags.ttl || undefined,
    prevValue: Buffer.from(flags.swapWithValue ?? flags.withValue ?? ''),
    prevIndex: flags.swapWithIndex ?? flags.withIndex,
  })
}

async function readValue(context: CliContext, text: string | undefined): Promise<Uint8Array> {
  if (text !== undefined) return Buffer.from(text)
  const input = await context.readInput()
  if (input.length === 0) throw new CliError(ExitCode.ERROR, 'value required')
  return input
}
