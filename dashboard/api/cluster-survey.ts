/**
 * Surveys the cluster as `conclave doctor` does, for all pages that use one client. It sends a write
 * through a member only if that member has not been seen to apply one in the last 3 s.
 */

import type { Client, RequestOptions } from '../../client/index.js'
import { Cluster } from '../../client/internal.js'
import { type EndpointReading, hasCommitted } from '../../doctor/endpoint-reading.js'
import {
  type ListedMember,
  type Survey,
  type SurveyOptions,
  surveyCluster,
} from '../../doctor/survey.js'

/** A member that takes longer counts as unreachable, or as committing no writes. */
const BRIEF_TIMEOUT_MS = 2_000
/** How long a write shows that its member works. */
const WRITE_VALID_MS = 3_000

/** What the last survey has seen of an endpoint. Times are those of the client's monotonic clock. */
interface Seen {
  readonly atMs: number
  readonly commitIndex: number
  /** It has committed and applied an entry after this time. */
  readonly wroteAfterMs: number
}

/** The surveys of one client. */
class Surveyor {
  /** The last list. Without a quorum, a client whose token has expired gets none. */
  members: readonly ListedMember[] | undefined
  readonly #client: Client
  #seen = new Map<string, Seen>()
  #running: Promise<Survey> | undefined

  constructor(client: Client) {
    this.#client = client
  }

  /** Asks all that the checks need. Never rejects. */
  async survey(options: Pick<SurveyOptions, 'request' | 'isBrief'>): Promise<Survey> {
    const client = this.#client
    const { endpoints } = client
    const atMs = client.clock.now()
    const wrote = new Map<string, number>()
    const survey = await surveyCluster({
      ...options,
      endpoints,
      findClient: (endpoint) => (endpoints.includes(endpoint) ? client : undefined),
      lastMembers: this.members,
      hasWritten: (reading) => {
        const afterMs = this.#findWrite(reading)
        if (atMs - afterMs < WRITE_VALID_MS) wrote.set(reading.endpoint, afterMs)
        return wrote.has(reading.endpoint)
      },
    })
    this.#seen = new Map(
      survey.endpoints.filter(hasCommitted).map(({ endpoint, status }) => {
        const commitIndex = status?.raftIndex ?? Number.POSITIVE_INFINITY
        return [endpoint, { atMs, commitIndex, wroteAfterMs: wrote.get(endpoint) ?? atMs }]
      }),
    )
    const listed = survey.members.flatMap(({ listed }) => listed ?? [])
    if (listed.length > 0) this.members = listed
    return survey
  }

  /** Asks only about the health of the members. Calls that overlap share their requests. */
  surveyBriefly(): Promise<Survey> {
    const options = { request: { timeoutMs: BRIEF_TIMEOUT_MS }, isBrief: true }
    this.#running ??= this.survey(options).finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** Returns the latest time after which the member is known to have written. */
  #findWrite({ endpoint, status }: EndpointReading): number {
    const seen = this.#seen.get(endpoint)
    if (!seen || !status) return Number.NEGATIVE_INFINITY
    return status.raftAppliedIndex > seen.commitIndex ? seen.atMs : seen.wroteAfterMs
  }
}

const surveyors = new WeakMap<Client, Surveyor>()

/** Returns the surveys of a client. They ask only its endpoints. */
export function getSurveyor(client: Client): Surveyor {
  if (!surveyors.has(client)) surveyors.set(client, new Surveyor(client))
  return surveyors.get(client)!
}

/** Lists the members, and keeps the list for surveys. @throws {ConclaveError} as `cluster.list`. */
export async function listMembers(client: Client, request: RequestOptions): Promise<void> {
  const options = { ...request, intent: 'read' } as const
  getSurveyor(client).members = (await client.rpc(Cluster.memberList, {}, options)).members
}
