/**
 * Collects what the checks of a cluster need, in rounds of concurrent requests: first to the given
 * endpoints, then to the other members and the cluster as a whole, and last about users. Metrics need neither a login nor a
 * quorum, so they stand in for every response that is missing.
 */

import type { Client, MemberStatus, RequestOptions } from '../../../client/index.js'
import type { EndpointProbe } from '../../../client/internal.js'
import { isAmong, isLoopback, usesTls } from './addresses.js'
import { isRefusal, readAuthEnabled } from './auth-state.js'
import {
  type EndpointReading,
  type Metrics,
  parseMemberId,
  readEndpoint,
} from './endpoint-reading.js'
import { surveyUsers, type UsersSurvey } from './users-reading.js'

/** Upper bound on the members that are asked besides the given endpoints. */
const DISCOVERED_MAX = 32

/** Options for {@link surveyCluster}. */
export interface SurveyOptions {
  readonly endpoints: readonly string[]
  /** Returns a client that has this endpoint; undefined to leave a member's own URL alone. */
  readonly findClient: (endpoint: string) => Client | undefined
  /** Options for each request. */
  readonly request: RequestOptions
}

type Result<Name extends keyof EndpointProbe> = Awaited<ReturnType<EndpointProbe[Name]>>
type ListedMember = Result<'listMembers'>[number]

/** What is known about one member. */
export interface SurveyedMember {
  readonly id: bigint
  /** Its name, or else its endpoint or its id. */
  readonly name: string
  /** Undefined if the member list could not be read. */
  readonly listed: ListedMember | undefined
  /** The endpoint at which it has responded, or else the one at which it should have. */
  readonly reading: EndpointReading | undefined
  readonly status: MemberStatus | undefined
  readonly metrics: Metrics | undefined
  readonly hasResponded: boolean
  /** Whether it knows a leader. Undefined if it has not said so. */
  readonly hasLeader: boolean | undefined
}

/** What is known about a cluster. */
export interface Survey {
  /** The given endpoints, except those of other clusters. */
  readonly endpoints: readonly (EndpointReading & { readonly route: Result<'findRoute'> })[]
  readonly foreignEndpoints: readonly EndpointReading[]
  readonly members: readonly SurveyedMember[]
  /** False if `members` has only those that have responded. */
  readonly knowsAllMembers: boolean
  /** The response to a request through the log. Undefined if no member could take it. */
  readonly alarms: PromiseSettledResult<Result<'listAlarms'>> | undefined
  readonly isAuthEnabled: boolean | undefined
  readonly users?: UsersSurvey | undefined
}

/** Asks the cluster. Never rejects. With endpoints of several clusters, takes the most frequent one. */
export async function surveyCluster(options: SurveyOptions): Promise<Survey> {
  const { request } = options
  const probe = ({ client, endpoint }: EndpointReading) =>
    client.maintenance.probe(endpoint, request)
  const given = await readEndpoints(options.endpoints, options)
  const clusterId = findCommonest(given.flatMap(({ status }) => status?.header.clusterId ?? []))
  const voters = given.filter(
    ({ status }) => status && status.header.clusterId === clusterId && !status.isLearner,
  )
  const led = voters.filter(({ status }) => status!.leader !== 0n)
  const asked = led[0] ?? voters[0]
  const listed =
    asked &&
    (await probe(asked)
      .listMembers()
      .catch(() => undefined))
  // A grpc-proxy lists itself instead of the members.
  const list = listed?.some(({ ID }) => ID === asked?.status?.header.memberId) ? listed : undefined
  const ids = list?.map(({ ID }) => ID) ?? listKnownIds(asked ? [asked, ...given] : given)
  const isOwn = ({ status, metrics }: EndpointReading) =>
    status
      ? status.header.clusterId === clusterId
      : !ids || metrics?.memberId === undefined || ids.includes(metrics.memberId)
  const own = given.filter(isOwn)
  const [endpoints, discovered, [alarms], isAuthEnabled] = await Promise.all([
    Promise.all(
      own.map(async (one) => ({
        ...one,
        route: one.status?.leader ? await probe(one).findRoute() : undefined,
      })),
    ),
    readEndpoints(listOtherUrls(list ?? [], own), options),
    Promise.allSettled(led[0] ? [probe(led[0]).listAlarms()] : []),
    led[0] && readAuthEnabled(led[0].client, request).catch(() => undefined),
  ])
  const readings = [...own, ...discovered.filter(isOwn)]
  const members = [...new Set([...(ids ?? []), ...own.flatMap(listIds)])].map((id) =>
    describeMember(
      id,
      list?.find(({ ID }) => ID === id),
      readings,
    ),
  )
  return {
    endpoints,
    foreignEndpoints: given.filter((one) => !isOwn(one)),
    members: members.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
    knowsAllMembers: ids !== undefined,
    alarms,
    users: isAuthEnabled === false ? undefined : await surveyUsers(members, request),
    isAuthEnabled: isAuthEnabled ?? (own.some(({ error }) => isRefusal(error)) || undefined),
  }
}

function readEndpoints(endpoints: readonly string[], { findClient, request }: SurveyOptions) {
  return Promise.all(
    endpoints.flatMap((endpoint) => {
      const client = findClient(endpoint)
      return client ? [readEndpoint(client, endpoint, request)] : []
    }),
  )
}

function findCommonest<T>(values: readonly T[]): T | undefined {
  const count = (value: T) => values.filter((other) => other === value).length
  return [...values].sort((a, b) => count(b) - count(a))[0]
}

/** Returns the members that have responded at an endpoint: two, if it balances connections. */
function listIds({ status, metrics }: EndpointReading): bigint[] {
  return [status?.header.memberId, metrics?.memberId].filter((id) => id !== undefined)
}

/** Returns the members in the first metrics that list them. Those of etcd 3.4 do not. */
function listKnownIds(readings: readonly EndpointReading[]): bigint[] | undefined {
  return readings
    .map(({ metrics }) => metrics?.list('etcd_network_known_peers') ?? [])
    .find(({ length }) => length > 0)
    ?.filter(({ value }) => value > 0)
    .flatMap(({ labels }) => parseMemberId(labels['Remote']) ?? [])
}

/** Returns a URL of each member that has not been asked. */
function listOtherUrls(list: readonly ListedMember[], asked: readonly EndpointReading[]): string[] {
  const given = asked.map(({ endpoint }) => endpoint)
  // Credentials must go neither over plain text instead of TLS, nor to this machine by mistake.
  const isSafe = (url: string) =>
    (usesTls(url) || !given.some(usesTls)) && (!isLoopback(url) || given.some(isLoopback))
  return list
    .filter(({ ID }) => !asked.some((one) => listIds(one).includes(ID)))
    .filter(({ clientURLs }) => !given.some((endpoint) => isAmong(endpoint, clientURLs)))
    .flatMap(({ clientURLs }) => clientURLs.find(isSafe) ?? [])
    .slice(0, DISCOVERED_MAX)
}

function describeMember(
  id: bigint,
  listed: ListedMember | undefined,
  readings: readonly EndpointReading[],
): SurveyedMember {
  const responses = readings.filter((one) => listIds(one).includes(id))
  const reading =
    responses[0] ??
    readings.find(
      (one) => listIds(one).length === 0 && isAmong(one.endpoint, listed?.clientURLs ?? []),
    )
  const status = responses.find((one) => one.status?.header.memberId === id)?.status
  const metrics = responses.find((one) => one.metrics?.memberId === id)?.metrics
  return {
    id,
    name: listed?.name || (reading?.endpoint ?? id.toString(16)),
    listed,
    reading,
    status,
    metrics,
    hasResponded: responses.length > 0 || isRefusal(reading?.error),
    hasLeader: status
      ? status.leader !== 0n
      : metrics && metrics.find('etcd_server_has_leader') === 1,
  }
}
