/** The endpoints `/livez` and `/readyz`, with etcd's checks and texts. */

import { AlarmType } from '../../../client/wire/generated/rpc.js'
import type { Member } from '../../member/member.js'
import { counter, gauge, type MetricFamily } from '../../metrics/family.js'
import { send, sendError, TEXT_HEADERS } from '../responses.js'
import type { HttpExchange, HttpRoute } from '../router.js'
import { findReadProblem } from './health.js'

/** Each check returns why it has failed, or undefined. */
const CHECKS = {
  data_corruption: ({ machine }: Member) =>
    machine.alarms.isActive(AlarmType.CORRUPT) ? 'alarm activated: CORRUPT' : undefined,
  serializable_read: (member: Member) => findReadProblem(member, true),
  linearizable_read: (member: Member) => findReadProblem(member, false),
  non_learner: ({ isLearner }: Member) => (isLearner ? 'not supported for learner' : undefined),
}

type CheckName = keyof typeof CHECKS

/** A check of one endpoint, and its results so far. */
interface Check {
  readonly type: 'livez' | 'readyz'
  readonly name: CheckName
  success: number
  error: number
  hasPassed: boolean
}

/** The liveness and readiness probes of one member. */
export class Probes {
  /** One route for each endpoint, and one below it for each of its checks. */
  readonly routes: HttpRoute[] = []
  readonly #member: Member
  readonly #checks: Check[] = []

  constructor(member: Member) {
    this.#member = member
    this.#addEndpoint('livez', ['serializable_read'])
    this.#addEndpoint('readyz', Object.keys(CHECKS) as CheckName[])
  }

  /** Returns the results of the checks that have run. */
  collect(): MetricFamily[] {
    const checks = this.#checks.filter(({ success, error }) => success + error > 0)
    return [
      gauge(
        'etcd_server_healthcheck',
        'Whether the last run of a check passed.',
        checks.map(({ name, type, hasPassed }) => [{ name, type }, hasPassed]),
      ),
      counter(
        'etcd_server_healthchecks_total',
        'Runs of each check, by result.',
        checks.flatMap(({ name, type, success, error }) => [
          [{ name, status: 'success', type }, success] as const,
          [{ name, status: 'error', type }, error] as const,
        ]),
      ),
    ]
  }

  #addEndpoint(type: Check['type'], names: readonly CheckName[]): void {
    const checks = names.map((name) => ({ type, name, success: 0, error: 0, hasPassed: false }))
    this.#checks.push(...checks)
    const addRoute = (path: string, select: (excluded: string[]) => Check[]) =>
      this.routes.push({
        path,
        methods: ['GET'],
        handle: (exchange) => this.#respond(exchange, select(exchange.query.getAll('exclude'))),
      })
    addRoute(`/${type}`, (excluded) => checks.filter(({ name }) => !excluded.includes(name)))
    for (const check of checks) addRoute(`/${type}/${check.name}`, () => [check])
  }

  async #run({ type, name }: Check): Promise<string | undefined> {
    // A member cannot read while it waits for a snapshot or installs one. A restart would only
    // repeat this work, so the member counts as live.
    if (type === 'livez' && this.#member.isRunning) return undefined
    return CHECKS[name](this.#member)
  }

  async #respond({ query, response }: HttpExchange, checks: readonly Check[]): Promise<void> {
    let report = ''
    let hasFailed = false
    for (const check of checks) {
      const problem = await this.#run(check)
      check.hasPassed = problem === undefined
      check[check.hasPassed ? 'success' : 'error']++
      hasFailed ||= !check.hasPassed
      report += check.hasPassed ? `[+]${check.name} ok\n` : `[-]${check.name} failed: ${problem}\n`
    }
    if (hasFailed) return sendError(response, 503, report)
    const headers = { ...TEXT_HEADERS, 'X-Content-Type-Options': 'nosniff' }
    send(response, 200, headers, `${query.has('verbose') ? report : ''}ok\n`)
  }
}
