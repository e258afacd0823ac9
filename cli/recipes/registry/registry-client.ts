/** What `register` and the exporter share: a client that logs, and the registry's keys. */

import { escapeText } from '../../../client/host/text/escape-text.js'
import type { Client, Log } from '../../../client/index.js'
import { CoordinatorKeys } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, toCliError } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'

/** Creates a client that logs to standard error. The caller closes it. @throws {CliError} */
export function createLoggingClient(context: CliContext): Client {
  const write = (message: string) => context.printError([`conclave: ${escapeText(message)}`])
  const log: Log = { debug() {}, info: write, warn: write, error: write, child: () => log }
  return createClient(context.options, context.options.endpoints, { log })
}

/** Returns the prefix of the Coordinators' registry, without a final slash. */
export function toRegistryPrefix(prefix: string): string {
  return new CoordinatorKeys(prefix).services
}

/**
 * Converts a refusal to an error that says what to do.
 *
 * @param action completes "could not".
 * @param permission what the user needs, such as "read on the prefix 'a/'".
 */
export function explainRefusal(error: unknown, action: string, permission: string): CliError {
  const { exitCode, message } = toCliError(error)
  const remedy = `Set CONCLAVE_USER and CONCLAVE_PASSWORD for a user with ${permission}`
  return new CliError(exitCode, escapeText(`could not ${action}: ${message}. ${remedy}`))
}
