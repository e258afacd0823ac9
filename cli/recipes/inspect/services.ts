/** `conclave services`. */

import {
  formatWhen,
  hasCode,
  hostPort,
  type InspectListOptions,
  type InstanceSummary,
  type ServiceSummary,
} from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { type ExportFlags, hasExportTarget } from '../registry/commands.js'
import type { Columns, InspectFlags, Inspection } from './inspection.js'
import { shorten } from './text.js'

const TARGET_FLAGS = '--coredns, --traefik and --prometheus'

const SERVICES: Columns<ServiceSummary> = {
  SERVICE: ({ name }) => name,
  UP: ({ up, instances }) => `${up}/${instances}`,
  VERSIONS: ({ versions }) =>
    versions.map(({ version, instances }) => `${version || 'none'} (${instances})`).join(', '),
}

const INSTANCES: Columns<InstanceSummary> = {
  INSTANCE: ({ id }) => id,
  STATUS: ({ status }) => status,
  VERSION: ({ version }) => version,
  ADDRESS: (instance) => `${instance.protocol && `${instance.protocol}://`}${hostPort(instance)}`,
  WEIGHT: ({ weight }) => weight,
  SINCE: ({ sinceMs }, nowMs) => formatWhen(sinceMs, nowMs),
  METADATA: ({ metadata }) =>
    shorten(
      Object.entries(metadata)
        .map((entry) => entry.join('='))
        .join(' '),
    ),
}

/**
 * Lists the services, or the instances of one. With a flag that names a format, `export` runs the
 * exporter; without one, it is the name of a service like any other.
 */
export async function services(inspection: Inspection): Promise<void> {
  const { inspector, context } = inspection
  const flags = inspection.flags as InspectFlags & ExportFlags
  const name = inspection.findName()
  if (hasExportTarget(flags)) {
    const { at, rev, watch, filter, after } = flags
    if (name !== 'export')
      throw badArguments(`${TARGET_FLAGS} need the word export: conclave services export --traefik`)
    if (at || rev || watch || filter || after)
      throw badArguments('services export takes none of --at, --rev, --watch, --filter and --after')
    return (await import('../registry/export-command.js')).exportCommand(context, flags)
  }
  const listInstances = (service: string, page: InspectListOptions) =>
    inspector.instances(service, page).catch((error) => {
      if (service !== 'export' || flags.watch || !hasCode(error, 'not-found')) throw error
      throw new CliError(
        ExitCode.ERROR,
        `no service is named 'export'. To export services, pass at least one of ${TARGET_FLAGS}`,
      )
    })
  return inspection.show(async (page) =>
    name === undefined
      ? inspection.toView(await inspector.services(page), 'services', SERVICES)
      : inspection.toView(await listInstances(name, page), 'instances', INSTANCES),
  )
}
