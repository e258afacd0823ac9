/**
 * etcd's v3 discovery: members register in another cluster, and the first ones found the new one.
 *
 *     /_etcd/registry/<token>/_config/size    number of members, written by the operator
 *     /_etcd/registry/<token>/members/<id>    name=peer URL, written by each member
 */

import { posix } from 'node:path'
import { sleep } from '../../../../client/host/clock.js'
import { nodeClock } from '../../../../client/host/clock-node.js'
import { type Client, ConclaveError } from '../../../../client/index.js'
import { computeMemberId } from '../../../../server/cluster/identity.js'
import { ConfigError } from '../../../../server/config/config.js'
import {
  type DiscoveringMember,
  formatInitialCluster,
  type InitialCluster,
  parseInitialCluster,
} from '../../../../server/config/initial-cluster.js'
import { createClient } from '../../../core/connection/create-client.js'
import type { GlobalOptions } from '../../../core/flags/global-options.js'

const RETRY_MS = 1_000

/**
 * Registers the member, and waits for all others. Retries for as long as the service is unavailable.
 *
 * @throws {ConfigError} if the token is unknown, the cluster is full, two members have the same
 *   name, or the service rejects the requests.
 */
export async function discoverInService(
  member: DiscoveringMember,
  token: string,
  options: GlobalOptions,
): Promise<InitialCluster> {
  if (member.isJoining)
    throw new ConfigError(
      'discovery URL should not be set when joining existing initial cluster: use --initial-cluster',
    )
  await using client = createClient(options)
  for (;;) {
    try {
      return await register(client, member, token)
    } catch (cause) {
      if (cause instanceof ConfigError || !(cause instanceof ConclaveError)) throw cause
      if (!cause.transient && cause.code !== 'outcome-unknown' && cause.code !== 'compacted')
        throw new ConfigError(`--discovery-endpoints: ${cause.message}`, { cause })
      member.log.warn('the discovery service is not available, retrying', {
        error: cause.message,
      })
      await sleep(nodeClock, RETRY_MS)
    }
  }
}

/** Idempotent: a member that restarts while it waits keeps its place. */
async function register(
  client: Client,
  { name, peerUrls, log }: DiscoveringMember,
  token: string,
): Promise<InitialCluster> {
  const root = posix.join('/_etcd/registry', token, '/')
  const size = await readSize(client, `${root}_config/size`)
  const prefix = `${root}members/`
  const ownKey = prefix + computeMemberId(peerUrls, token).toString(16)
  const ownValue = formatInitialCluster({ [name]: peerUrls })
  for (;;) {
    const { kvs, revision } = await client.kv.getAll(prefix)
    const founders = kvs
      .filter((kv) => kv.text().includes('='))
      .sort((a, b) => a.createRevision - b.createRevision)
      .slice(0, size)
    const own = founders.find(({ keyString }) => keyString === ownKey)
    if (own === undefined && founders.length === size)
      throw new ConfigError(
        `discovery: cluster is full: ${size} other members have registered. Add this member with "member add", or use a new --discovery-token`,
      )
    const others = founders.filter((each) => each !== own).map((kv) => kv.text())
    const cluster = toCluster([...others, ownValue])
    if (own?.text() !== ownValue) await client.kv.put(ownKey, ownValue)
    else if (founders.length === size) return cluster
    else {
      log.info('waiting for members to register with the discovery service', {
        registered: founders.length,
        size,
      })
      for await (const _ of client.watch({ prefix }, { startRevision: revision + 1 })) break
    }
  }
}

async function readSize(client: Client, key: string): Promise<number> {
  const text = (await client.kv.get(key))?.text().trim()
  if (text === undefined)
    throw new ConfigError(`discovery: size key not found: put the number of members in ${key}`)
  if (!/^\d+$/.test(text) || Number(text) === 0)
    throw new ConfigError(`discovery: size key is bad: ${key} must be a whole number above 0`)
  return Number(text)
}

function toCluster(registrations: readonly string[]): InitialCluster {
  const cluster = parseInitialCluster(registrations.join())
  if (Object.keys(cluster).length === registrations.length) return cluster
  throw new ConfigError(
    `discovery: each member needs its own --name, but the members are ${registrations.join('; ')}`,
  )
}
