/**
 * Keeps the findings about a cluster for all pages that use one client. Each call asks only for the
 * status of the endpoints; the checks run again when that changes, or when their report is old.
 */

import type { Client } from '../../client/index.js'
import { sleep } from '../../client/internal.js'
import { checkCluster } from '../../doctor/cluster-checks.js'
import { CLUSTER_CHECKS, createReport, type Report } from '../../doctor/report.js'
import { getSurveyor } from './cluster-survey.js'

/** How long a report is used. Members come back without a change of any status, so those are shorter. */
const KEPT_MS = { settled: 30_000, changing: 6_000 }
const CHANGING_CHECKS: readonly string[] = ['connection', 'quorum', 'members']
const STATUS_TIMEOUT_MS = 1_000
const SURVEY_TIMEOUT_MS = 3_000
/** After this time, a call returns the previous report while the checks wait for a member. */
const WAIT_MS = 1_000

interface Kept {
  last?: { readonly report: Report; readonly states: string; readonly untilMs: number }
  running?: Promise<Report> | undefined
}

const keptByClient = new WeakMap<Client, Kept>()

/** Returns the current report. Asks only the client's endpoints. */
export async function readClusterReport(client: Client): Promise<Report> {
  const kept = keptByClient.getOrInsert(client, {})
  const states = await readStates(client)
  const { last } = kept
  if (last?.states === states && client.clock.now() < last.untilMs) return last.report
  kept.running ??= runChecks(client)
    .then((report) => {
      const isChanging = report.findings.some(({ check }) => CHANGING_CHECKS.includes(check))
      const untilMs = client.clock.now() + KEPT_MS[isChanging ? 'changing' : 'settled']
      kept.last = { report, states, untilMs }
      return report
    })
    .finally(() => {
      kept.running = undefined
    })
  if (last === undefined) return kept.running
  const ended = new AbortController()
  const previous = sleep(client.clock, WAIT_MS, ended.signal).then(() => last.report)
  return Promise.race([kept.running, previous]).finally(() => ended.abort())
}

/** Describes which endpoints respond. The errors of a status are its alarms, and a missing leader. */
async function readStates({ endpoints, maintenance }: Client): Promise<string> {
  const states = endpoints.map((endpoint) =>
    maintenance.status(endpoint, { timeoutMs: STATUS_TIMEOUT_MS }).then(
      ({ errors }) => [endpoint, [...errors].sort()],
      () => [endpoint],
    ),
  )
  return JSON.stringify(await Promise.all(states))
}

async function runChecks(client: Client): Promise<Report> {
  const survey = await getSurveyor(client).survey({ request: { timeoutMs: SURVEY_TIMEOUT_MS } })
  return createReport(CLUSTER_CHECKS, checkCluster(survey, client.clock.wall()))
}
