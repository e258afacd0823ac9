/** Reports the known services that lack instances. */

import { take, toListed } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import {
  type KnownService,
  readKnownServices,
  searchKnownNames,
} from '../recipes/inspect/known-services.js'
import { Reader } from '../recipes/inspect/reader.js'
import type { Finding } from './report.js'

/** Default of the upper bound on the services of one page. */
const SERVICES_MAX = 100

/** Checks one page of services. @throws {ConclaveError} */
export async function checkServices({ client, prefix }: Inspector, page: InspectListOptions) {
  const reader = new Reader(client, prefix, page)
  const { after, limit = SERVICES_MAX } = page
  const names = await take(searchKnownNames(reader, after), limit + 1)
  const { items, next } = toListed(names, limit, String)
  const findings = (await readKnownServices(reader, items)).flatMap(findProblem)
  return { findings, checked: items.length, next, isPartial: reader.isPartial }
}

function findProblem({ name, unserved, ended }: KnownService): Finding[] {
  if (unserved.length === 0 && ended !== 'died') return []
  const names = unserved.map((one) => `'${one}'`).join(', ')
  const details = [
    names && `Calls to ${names} fail, because no instance is registered.`,
    ended === 'died' && 'Its last instance ended without closing, or lost its lease.',
  ]
  return [
    {
      check: 'services',
      severity: 'error',
      subject: name,
      problem: ended ? 'no instances' : 'not registered',
      detail: details.filter(Boolean).join(' '),
      remedy: "Start the service. If it is obsolete, run 'conclave services forget <service>'.",
    },
  ]
}
