/** `conclave services`. */

import type { InstanceSummary, ServiceSummary } from '../../../recipes/inspect/summaries.js'
import { formatWhen } from '../../../recipes/inspect/wording.js'
import { hostPort } from '../../../recipes/registry/instance.js'
import type { Columns, Inspection } from './inspection.js'
import { shorten } from './text.js'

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

/** Lists the services, or the instances of one. */
export async function services(inspection: Inspection): Promise<void> {
  const { inspector } = inspection
  const name = inspection.findName()
  return inspection.show(async (page) =>
    name === undefined
      ? inspection.toView(await inspector.services(page), 'services', SERVICES)
      : inspection.toView(await inspector.instances(name, page), 'instances', INSTANCES),
  )
}
