/** Reports the work that coordinators have lost in the last hour. */

import {
  type LossRecord,
  parseLossRecord,
  RECORDS_MAX,
  toLossFolder,
} from '../recipes/coordinator/loss-record.js'
import { explainLoss, LOSS_NOUNS } from '../recipes/core/losses/loss.js'
import { spellPath, take, toListed } from '../recipes/inspect/catalog.js'
import type { InspectListOptions, Inspector } from '../recipes/inspect/inspector.js'
import { Reader } from '../recipes/inspect/reader.js'
import { searchServices } from '../recipes/inspect/service-search.js'
import { formatWhen } from '../recipes/inspect/wording.js'
import type { Finding } from './report.js'

/** Upper bound on the services of one page, and on the samples for each. */
const SERVICES_MAX = 100
const FINDINGS_MAX = 20

/** Checks one page of services. The newest loss comes first. @throws {ConclaveError} */
export async function checkLosses(
  { client, prefix }: Inspector,
  page: InspectListOptions,
  nowMs: number,
) {
  const reader = new Reader(client, prefix, page)
  const root = `${reader.coordinatorKeys.once}/`
  const services = await take(searchServices(reader, toLossFolder, page.after), SERVICES_MAX + 1)
  const { items, next } = toListed(services, SERVICES_MAX, String)
  const found = await reader.readMany(
    items.map((service) => [{ prefix: toLossFolder(root + service) }, { limit: RECORDS_MAX }]),
  )
  const findings = items
    .flatMap((service, i) =>
      found[i]!.kvs.flatMap((kv) => parseLossRecord(kv.text()) ?? [])
        .sort(byAge)
        .slice(0, FINDINGS_MAX)
        .map((record) => ({ ...record, service })),
    )
    .sort(byAge)
    .map((record) => toFinding(record.service, record, nowMs))
  return { findings, checked: items.length, next, isPartial: reader.isPartial }
}

function byAge(a: LossRecord, b: LossRecord): number {
  return b.atMs - a.atMs
}

function toFinding(subject: string, record: LossRecord, nowMs: number): Finding {
  const { kind, name, id, owner, count, atMs } = record
  const { reason, remedy } = explainLoss(record)
  const work = `${LOSS_NOUNS[kind]} '${spellPath(name)}'${id === undefined ? '' : ` ('${id}')`}`
  const when = formatWhen(Math.min(atMs, nowMs), nowMs)
  const detail = `${reason} ${owner} lost ${work} ${when}${count > 1 ? `, ${count} in all` : ''}.`
  return { check: 'losses', severity: 'warning', subject, problem: 'lost work', detail, remedy }
}
