/** `conclave doctor`: runs the checks of the cluster and its recipes, and prints their report. */

import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { escapeText } from '../../../client/host/text/escape-text.js'
import {
  CLUSTER_CHECKS,
  checkCluster,
  createReport,
  type Finding,
  findClusterOffsetMs,
  type Outcome,
  RECIPE_CHECKS,
  type Survey,
  surveyCluster,
} from '../../../doctor/internal.js'
import { checkName } from '../../../recipes/internal.js'
import type { CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode, unsupportedFormat } from '../../core/cli-error.js'
import type { GlobalOptions } from '../../core/flags/global-options.js'
import { checkAllRecipes } from './all-recipes.js'
import { Connector } from './connector.js'
import { formatReport } from './format-report.js'
import { checkOwnCertificates } from './own-certificates.js'

/** The flags of the command. */
export interface DoctorFlags {
  readonly prefix: string
  readonly skip?: readonly string[]
}

const CHECKS = [...CLUSTER_CHECKS, ...RECIPE_CHECKS]
/** Unlike 1 and 2, no failure of the command itself has this code. */
const ONLY_WARNINGS = 3
/** An election, or the reconnection of a peer, ends within this time with the default timeouts. */
const SETTLE_MS = 2_000

/** Runs the command. Returns the exit code. */
export async function doctorCommand(
  context: CliContext,
  words: readonly string[],
  { prefix, skip = [] }: DoctorFlags,
): Promise<number> {
  const { options } = context
  if (words.length > 0) throw badArguments('doctor takes no arguments: use --endpoints')
  if (!['simple', 'json'].includes(options.writeOut)) throw unsupportedFormat(options.writeOut)
  const unknown = skip.find((name) => !CHECKS.some((check) => check === name))
  if (unknown !== undefined)
    throw badArguments(`--skip has no check '${escapeText(unknown)}': use ${CHECKS.join(', ')}`)
  checkName(prefix, '--prefix')

  const connector = new Connector(options)
  const found = await runChecks(connector, options, prefix, skip).finally(() => connector.close())
  const outcomes = found.filter(({ check }) => !skip.includes(check))
  for (const check of CHECKS.filter((one) => skip.includes(one)))
    outcomes.push({ check, reason: 'Left out with --skip.' })
  const report = createReport(CHECKS, outcomes)

  const lines = options.writeOut === 'json' ? [JSON.stringify(report)] : formatReport(report)
  context.print(lines.map(escapeText))
  const severities = report.findings.map(({ severity }) => severity)
  if (severities.includes('error')) return ExitCode.ERROR
  return severities.includes('warning') ? ONLY_WARNINGS : ExitCode.SUCCESS
}

async function runChecks(
  connector: Connector,
  options: GlobalOptions,
  prefix: string,
  skip: readonly string[],
): Promise<Outcome[]> {
  const { endpoints } = connector.connect(options.endpoints)
  const survey = await surveyUntilSettled(connector, [...new Set(endpoints)])
  const localMs = nodeClock.wall()
  const own = checkOwnCertificates(connector.tls, localMs + findClusterOffsetMs(survey))
  const isLockedOut = own.hasExpired && survey.members.length === 0
  return [
    ...checkCluster(survey, localMs)
      .filter(({ check }) => !isLockedOut || check !== 'connection')
      .filter((one) => !own.isRepeated(one)),
    ...(isLockedOut
      ? [{ check: 'connection', reason: 'Members refuse an expired --cert.' } as const]
      : []),
    ...own.findings,
    ...(await checkAllRecipes(connector, survey, prefix, skip)),
  ]
}

/** The peers of a member notice its end up to 2 s later than this command. */
function isRunningButLost({ check, severity }: Finding): boolean {
  return check === 'connection' && severity === 'warning'
}

/** Asks a second time if the first result may only show an election, or a member that has just ended. */
async function surveyUntilSettled(connector: Connector, endpoints: string[]): Promise<Survey> {
  // Each endpoint has a client of its own, so that one that fails does not affect the others.
  const findClient = (endpoint: string) => {
    try {
      return connector.connect([endpoint])
    } catch (error) {
      // A member may advertise a URL that is not valid here.
      if (error instanceof CliError && !endpoints.includes(endpoint)) return undefined
      throw error
    }
  }
  const ask = () => surveyCluster({ endpoints, findClient, request: {} })
  const settledAtMs = nodeClock.now() + SETTLE_MS
  const first = await ask()
  const mayPass = checkCluster(first, nodeClock.wall()).some(
    (one) =>
      'severity' in one && (['quorum', 'members'].includes(one.check) || isRunningButLost(one)),
  )
  if (!mayPass || nodeClock.now() > settledAtMs) return first
  await sleep(nodeClock, settledAtMs - nodeClock.now())
  return ask()
}
