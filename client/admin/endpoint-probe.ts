/** Requests of `conclave doctor`, `endpoint health` and the dashboard that must go to one endpoint. */

import type { Connection } from '../connection/connection.js'
import { ConclaveError } from '../errors.js'
import { ClientLifeline } from '../lease/lifeline.js'
import type { RequestOptions } from '../options/request-options.js'
import { AlarmAction, AlarmType } from '../wire/generated/rpc.js'
import { Cluster, Lease, Maintenance } from '../wire/methods.js'
import { parseSamples, type Sample } from './member-metrics.js'

/** Asks one of a client's endpoints, without retries. Failures are `ConclaveError`s. */
export class EndpointProbe {
  readonly #connection: Connection
  readonly #endpoint: string
  readonly #options: RequestOptions

  constructor(connection: Connection, endpoint: string, options: RequestOptions) {
    this.#connection = connection
    this.#endpoint = endpoint
    this.#options = options
  }

  /** Returns the samples of the named metrics. Needs neither a login nor a quorum. */
  async readMetrics(names: readonly string[]): Promise<Sample[]> {
    const text = await this.#connection.getText(this.#endpoint, '/metrics', this.#options)
    return parseSamples(text, names)
  }

  /** Returns the member's own list of members. Needs no quorum. */
  async listMembers() {
    const options = { ...this.#options, endpoint: this.#endpoint }
    return (await this.#connection.call(Cluster.memberList, {}, 'read', options)).members
  }

  /** @internal Returns the member's status, with what each user has. */
  readUsers() {
    const options = { ...this.#options, endpoint: this.#endpoint }
    return this.#connection.call(Maintenance.status, { asksAboutUsers: true }, 'read', options)
  }

  /**
   * Resolves once a write has committed and this member has applied it. Changes no data, needs no
   * permission, and also works during an alarm.
   *
   * @returns the active alarms, with names such as `NOSPACE`.
   */
  async commitWrite(): Promise<(readonly [memberId: bigint, name: string])[]> {
    const connection = this.#connection
    const options = { ...this.#options, endpoint: this.#endpoint }
    // Some versions of etcd show the status only to root.
    const readStatus = () =>
      connection.call(Maintenance.status, {}, 'read', options).catch(ignore('permission-denied'))
    const before = await readStatus()
    const request = { action: AlarmAction.GET }
    const { alarms } = await connection.call(Maintenance.alarm, request, 'read', options)
    const after = await readStatus()
    // That request goes through the log, except on a member of 0.7. A revocation always does, but
    // the audit log records it. No lease has the id 0.
    if (before && after && after.raftAppliedIndex <= before.raftIndex)
      await connection
        .call(Lease.leaseRevoke, { ID: 0n }, 'read', options)
        .catch(ignore('lease-not-found', 'corrupt'))
    const names = new Map(Object.entries(AlarmType).map(([name, type]) => [type, name]))
    return alarms.map(({ memberID, alarm }) => [memberID, names.get(alarm) ?? String(alarm)])
  }

  /** Opens a lifeline, and compares the ends of its connection. Undefined without a response. */
  async findRoute(): Promise<'direct' | 'proxied' | 'forwarded' | 'unsupported' | undefined> {
    if (this.#connection.isForwarded) return 'forwarded'
    const lifeline = new ClientLifeline(this.#connection, this.#endpoint)
    const welcome = await lifeline.receive(this.#options.timeoutMs ?? this.#connection.timeoutMs)
    await lifeline.sayGoodbye()
    if (welcome === undefined) return lifeline.isUnsupported ? 'unsupported' : undefined
    return lifeline.compareEnds(welcome) === 'same' ? 'direct' : 'proxied'
  }
}

/** Returns a function that throws its error, unless that has one of these codes. */
function ignore(...codes: ConclaveError['code'][]) {
  return (error: unknown): undefined => {
    if (!(error instanceof ConclaveError && codes.includes(error.code))) throw error
  }
}
