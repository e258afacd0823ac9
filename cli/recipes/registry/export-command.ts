/** `conclave services export`: keeps the healthy instances in the formats of other programs. */

import type { Keyspace } from '../../../client/index.js'
import { createInstanceName, defaultToExit, SessionSource } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { createShutdownSignal } from '../../core/interruption.js'
import type { ExportFlags } from './commands.js'
import { createCoreDnsFormat, createTraefikFormat } from './formats.js'
import { PrometheusExport } from './prometheus-export.js'
import { createLoggingClient, toRegistryPrefix } from './registry-client.js'
import { RegistryView } from './registry-view.js'
import { StoreExport } from './store-export.js'

/** How long a frozen exporter keeps another from taking over, in seconds. */
const LOCK_TTL_SECONDS = 10

/** Runs the exporter until a signal arrives. @throws {CliError} as {@link exportServices} does. */
export async function exportCommand(context: CliContext, flags: ExportFlags): Promise<void> {
  await using client = createLoggingClient(context)
  await exportServices(client, flags, createShutdownSignal())
}

/**
 * Exports until the signal aborts, through all outages. The records stay.
 *
 * @throws {CliError} if a flag is invalid, or the cluster or the file system refuses the first attempt.
 */
export async function exportServices(
  client: Keyspace,
  flags: ExportFlags,
  signal: AbortSignal,
): Promise<void> {
  const { coredns, traefik, prometheus, prefix } = flags
  const view = new RegistryView(client, toRegistryPrefix(prefix), flags.protect)
  const session = { ttlSeconds: LOCK_TTL_SECONDS, owner: createInstanceName() }
  const sessions = new SessionSource(client, { ...session, ...defaultToExit({}), blockedMsMax: 0 })
  const formats = [
    ...(coredns === undefined
      ? []
      : [createCoreDnsFormat(coredns, flags.corednsPath, flags.corednsTtl)]),
    ...(traefik ? [createTraefikFormat(flags.traefikRootKey)] : []),
  ]
  const locks = `${prefix}/exports/`
  const parts = [
    view,
    ...formats.map((format) => new StoreExport(view, format, sessions, locks)),
    ...(prometheus === undefined ? [] : [new PrometheusExport(view, prometheus)]),
  ]
  const failed = new AbortController()
  const running = parts.map((part) => part.run(AbortSignal.any([signal, failed.signal])))
  try {
    await Promise.all(running)
  } finally {
    failed.abort()
    await Promise.allSettled(running)
    await sessions.close().catch(() => {})
  }
}
