/** `conclave exec-watch`: runs a command for each change to a file, one after the other. */

import { cleanPath } from '../../../server/v2/layout.js'
import { watchNode } from '../../../server/v2/watch.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { runChild } from '../commands/child.js'
import { toClientStore } from './client-store.js'

/** Linux allows 128 KiB for one environment variable, including its name. */
const VARIABLE_BYTES_MAX = 127 * 1024

/**
 * Runs until it is interrupted, whatever the command's exit codes are.
 *
 * @param args `KEY -- COMMAND...` or, as in etcdctl, `COMMAND... KEY`.
 * @throws {CliError} if the command cannot be started; the errors of the watch
 */
export async function execWatch(
  context: CliContext,
  args: readonly string[],
  flags: { readonly recursive?: boolean; readonly afterIndex?: number },
): Promise<void> {
  if (args.length < 2) throw new CliError(ExitCode.ERROR, 'key and command to exec required')
  const command = [...args]
  const isKeyFirst = context.afterDashes?.length === args.length - 1
  const path = cleanPath(isKeyFirst ? command.shift()! : command.pop()!)
  const request = { ...flags, path, waitIndex: flags.afterIndex && flags.afterIndex + 1 }
  const { events } = await watchNode(toClientStore(context.client), request)
  for await (const { action, node } of events) {
    const env = {
      ETCD_WATCH_ACTION: action,
      ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
      ETCD_WATCH_KEY: node.path,
      ETCD_WATCH_VALUE: Buffer.from(node.value ?? []).toString(),
    }
    if (node.isDirectory) context.printError([`Ignored dir ${node.path} change`])
    else if (Object.values(env).every(fitsVariable)) await runChild(command, env)
    else
      context.printError([
        `Ignored ${JSON.stringify(node.path)} change: an environment variable cannot hold a NUL byte or more than ${VARIABLE_BYTES_MAX} bytes`,
      ])
  }
}

function fitsVariable(text: string): boolean {
  return !text.includes('\0') && Buffer.byteLength(text) <= VARIABLE_BYTES_MAX
}
