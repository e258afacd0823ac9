/** `conclave services`. */

import { ConclaveError } from '../../../client/index.js'
import {
  formatWhen,
  hasCode,
  hostPort,
  type InspectListOptions,
  type InstanceSummary,
  listWorkers,
  Reader,
  readKnownServices,
  type ServiceSummary,
  type Worker,
} from '../../../recipes/internal.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { type ExportFlags, hasExportTarget } from '../registry/commands.js'
import type { Columns, InspectFlags, Inspection, View } from './inspection.js'
import { shorten } from './text.js'

const TARGET_FLAGS = '--coredns, --traefik and --prometheus'
const FORGET_HINT =
  'To remove services without instances, run: conclave services forget <service>..., or --ended for all'

const SERVICES: Columns<ServiceSummary> = {
  SERVICE: ({ name }) => name,
  UP: ({ up, instances, workers, unserved }) =>
    `${up + workers}/${instances + workers}${workers && unserved.length ? ', not registered' : ''}`,
  VERSIONS: ({ versions }) =>
    versions.map(({ version, instances }) => `${version || 'none'} (${instances})`).join(', '),
  WORKERS: ({ workers }) => workers || undefined,
  'LAST INSTANCE': ({ ended }) => ended,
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

const UNREGISTERED: Columns<Worker> = {
  SERVICE: ({ service }) => service,
  UNREGISTERED: ({ id }) => id,
  VERSION: ({ version }) => version,
  RECIPES: ({ recipes }) => recipes.join(', '),
}

/** Default of the upper bound on the unregistered instances in a table. */
const UNREGISTERED_ROWS = 100

/**
 * Lists the services or the instances of one, or forgets services. With a flag that names a format,
 * `export` runs the exporter; without one, it is the name of a service like any other.
 */
export async function services(inspection: Inspection): Promise<void> {
  const { inspector, context } = inspection
  const flags = inspection.flags as InspectFlags & ExportFlags
  const [verb, ...names] = inspection.args
  if (verb === 'forget' && (names.length > 0 || flags.ended))
    return (await import('./forget-services.js')).forgetServices(inspection, names)
  if (flags.ended)
    throw badArguments('--ended needs the word forget: conclave services forget --ended')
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
  let notFound: ConclaveError | undefined
  await inspection.show(async (page) => {
    const addUnregistered = await readUnregistered(inspection, name, page)
    if (name === undefined) {
      const listed = await inspector.services(page)
      const table = inspection.toView(listed, 'services', SERVICES)
      const hints = listed.items.some(({ ended }) => ended) ? [FORGET_HINT] : []
      const view = { ...table, notes: [...(table.notes ?? []), ...hints] }
      return addUnregistered?.(listed.items.length > 0 ? view : { ...view, lines: [] }) ?? view
    }
    try {
      const view = inspection.toView(await listInstances(name, page), 'instances', INSTANCES)
      return addUnregistered?.(view) ?? view
    } catch (error) {
      if (!hasCode(error, 'not-found')) throw error
      if (addUnregistered === undefined) throw (await explainEnd(inspection, name, page)) ?? error
      const message = `No instance of '${name}' is registered, so discovery offers none`
      notFound = new ConclaveError('not-found', message)
      return addUnregistered({ data: { items: [] }, lines: [] })
    }
  })
  // A script may wait for a registration by the exit code.
  if (notFound !== undefined && !flags.watch) throw notFound
}

/** Returns the error for a known service without instances. */
async function explainEnd(inspection: Inspection, name: string, page: InspectListOptions) {
  const [known] = await readKnownServices(createReader(inspection, page.revision), [name])
  if (known?.ended === undefined) return undefined
  const message = `The service '${name}' has no instances: the last one ${known.ended}. ${FORGET_HINT}`
  return new ConclaveError('not-found', message)
}

function createReader({ inspector }: Inspection, revision: number | undefined): Reader {
  return new Reader(inspector.client, inspector.prefix, { revision })
}

/** Returns a function that adds the workers to the first page of a list. Undefined if there are none. */
async function readUnregistered(
  inspection: Inspection,
  service: string | undefined,
  { revision, after, filter, limit = UNREGISTERED_ROWS }: InspectListOptions,
): Promise<((view: View) => View) | undefined> {
  if (after !== undefined) return undefined
  const reader = createReader(inspection, revision)
  const unregistered = await listWorkers(reader, service, filter)
  if (unregistered.length === 0) return undefined
  const table = inspection.tabulate(unregistered.slice(0, limit), UNREGISTERED)
  const isCut = reader.isPartial || unregistered.length > limit
  const note = 'Further unregistered instances may exist. Use --filter, or raise --limit.'
  return ({ data, lines, notes = [] }) => ({
    data: { ...(data as object), unregistered },
    lines: lines.length > 0 ? [...lines, '', ...table] : table,
    notes: isCut ? [...notes, note] : notes,
  })
}
