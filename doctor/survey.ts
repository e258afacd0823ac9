/**
 * Collects what the checks of a cluster need, in rounds of concurrent requests: first to the given
 * endpoints, then to the other members, with a write through each, and last about users. Metrics
 * need neither a login nor a quorum, so they stand in for every response that is missing.
 */

import type { Client, MemberStatus, RequestOptions } from '../client/index.js'
import type { EndpointProbe } from '../client/internal.js'
import { hasCode } from '../recipes/core/errors.js'
import { isAmong, isLoopback, usesTls } from './addresses.js'
import { isRefusal, readAuthEnabled } from './auth-state.js'
import {
  type EndpointReading,
  FRESH_MS_MAX,
  hasCommitted,
  type Metrics,
  parseMemberId,
  readEndpoint,
  scrape,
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
  /** Leaves out routes, authentication and users, which the health of members does not need. */
  readonly isBrief?: boolean
  /** Stands in if members respond, but none gives its list. */
  readonly lastMembers?: readonly ListedMember[] | undefined
  /** Whether a member is known to have just committed a write, so that none is sent through it. */
  readonly hasWritten?: (reading: EndpointReading) => boolean
}

type Result<Name extends keyof EndpointProbe> = Awaited<ReturnType<EndpointProbe[Name]>>

/** A member in the list of the cluster. */
export type ListedMember = Result<'listMembers'>[number]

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
  readonly isAuthEnabled: boolean | undefined
  readonly users?: UsersSurvey | undefined
}

/** Asks the cluster. Never rejects. With endpoints of several clusters, takes the most frequent one. */
export async function surveyCluster(options: SurveyOptions): Promise<Survey> {
  const { request, isBrief, lastMembers } = options
  const probe = ({ client, endpoint }: EndpointReading) =>
    client.maintenance.probe(endpoint, request)
  const given = await readEndpoints(options.endpoints, options)
  const clusterId = findCommonest(given.flatMap(({ status }) => status?.header.clusterId ?? []))
  const voters = given.filter(
    ({ status }) => status && status.header.clusterId === clusterId && !status.isLearner,
  )
  const asked =
    voters.find(({ status }) => status!.leader !== 0n) ?? voters[0] ?? given.find(isStatusDenied)
  const listed =
    asked &&
    (await probe(asked)
      .listMembers()
      .catch(() => undefined))
  // A grpc-proxy lists itself instead of the members.
  const list = [listed, lastMembers].find((all) =>
    all?.some(({ ID }) => (asked ? [asked] : given).flatMap(listIds).includes(ID)),
  )
  const ids = list?.map(({ ID }) => ID) ?? listKnownIds(asked ? [asked, ...given] : given)
  const isOwn = ({ status, metrics }: EndpointReading) =>
    status
      ? status.header.clusterId === clusterId
      : !ids || metrics?.memberId === undefined || ids.includes(metrics.memberId)
  const own = given.filter(isOwn)
  const [endpoints, discovered] = await Promise.all([
    Promise.all(
      own.map(async (one) => {
        const route = !isBrief && one.status?.leader ? probe(one).findRoute() : undefined
        return { ...(await addWrite(one, options)), route: await route }
      }),
    ),
    readEndpoints(listOtherUrls(list ?? [], own), options).then((all) =>
      Promise.all(all.filter(isOwn).map((one) => addWrite(one, options))),
    ),
  ])
  const readings = await refreshMetrics([...endpoints, ...discovered], request)
  const members = [...new Set([...(ids ?? []), ...own.flatMap(listIds)])].map((id) =>
    describeMember(
      id,
      list?.find(({ ID }) => ID === id),
      readings,
    ),
  )
  const survey = {
    endpoints,
    foreignEndpoints: given.filter((one) => !isOwn(one)),
    members: members.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
    knowsAllMembers: ids !== undefined,
    isAuthEnabled: own.some(({ error }) => isRefusal(error)) || undefined,
  }
  if (isBrief) return survey
  const working = members.filter(({ reading }) => hasCommitted(reading))
  const isAuthEnabled =
    working[0] &&
    (await readAuthEnabled(working[0].reading!.client, request).catch(() => undefined))
  return {
    ...survey,
    users: isAuthEnabled === false ? undefined : await surveyUsers(working, request),
    isAuthEnabled: isAuthEnabled ?? survey.isAuthEnabled,
  }
}

/** A user of etcd may be allowed to read keys, but not the status. */
function isStatusDenied({ error }: EndpointReading): boolean {
  return hasCode(error, 'permission-denied')
}

/** Sends a write through an endpoint, unless its status shows that it cannot take one. */
async function addWrite(
  reading: EndpointReading,
  { request, hasWritten }: SurveyOptions,
): Promise<EndpointReading> {
  const { client, endpoint, status } = reading
  if (status ? !status.leader || status.isLearner : !isStatusDenied(reading)) return reading
  const [write] = await Promise.allSettled([
    hasWritten?.(reading) ? undefined : client.maintenance.probe(endpoint, request).commitWrite(),
  ])
  return { ...reading, write }
}

/** While the survey has waited for a silent member, its peers may have noticed that it is gone. */
function refreshMetrics(all: readonly EndpointReading[], request: RequestOptions) {
  if (all.every((one) => listIds(one).length > 0)) return all
  return Promise.all(
    all.map(async (one) => {
      const { client, endpoint, metrics } = one
      if (!metrics || client.clock.wall() - metrics.sentAtMs <= FRESH_MS_MAX) return one
      return { ...one, metrics: await scrape(client, endpoint, request).catch(() => metrics) }
    }),
  )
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
