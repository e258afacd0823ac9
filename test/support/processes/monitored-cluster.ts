/** Starts clusters for the tests of monitoring, and reads their metrics. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Channel } from '../../../client/host/transport.js'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import { Auth } from '../../../client/wire/methods.js'
import { type ClusterOptions, startCluster } from '../../../server/start-cluster.js'
import { cleanups } from '../cleanups.js'
import { connectPatiently } from '../client/patient.js'

/** Creates a directory that is removed after the test. */
export async function createDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'conclave-monitoring-'))
  cleanups.push(() => rm(directory, { recursive: true, force: true }))
  return directory
}

/** Starts a cluster, by default of one member in memory, and connects to its leader. */
export async function start(options: ClusterOptions = {}) {
  const cluster = await startCluster({ size: 1, storage: 'memory', bcryptCost: 4, ...options })
  const leader = cluster.members.find(({ isLeader }) => isLeader)!
  const url = leader.clientUrls[0]!
  const channel = new GrpcTransport().connect(url)
  cleanups.push(
    () => cluster.stop(),
    () => channel.close(),
  )
  const createClient = (username?: string) => {
    const auth = username === undefined ? undefined : { username, password: PASSWORD }
    const client = connectPatiently({ endpoints: [url], env: {}, auth })
    cleanups.push(() => client.close())
    return client
  }
  return { cluster, leader, url, channel, createClient }
}

/** Password of all users. */
export const PASSWORD = 'secret-password'

/** Enables authentication. Returns the tokens of `root`, and of `guest`, who has no role. */
export async function enableAuth(channel: Channel): Promise<{ root: string; guest: string }> {
  for (const name of ['root', 'guest'])
    await channel.call(Auth.userAdd, { name, password: PASSWORD })
  await channel.call(Auth.userGrantRole, { user: 'root', role: 'root' })
  await channel.call(Auth.authEnable, {})
  const login = async (name: string) =>
    (await channel.call(Auth.authenticate, { name, password: PASSWORD })).token
  return { root: await login('root'), guest: await login('guest') }
}

/** Returns the samples of `/metrics` by their name and labels, as they are printed. */
export async function scrape(url: string): Promise<Record<string, number>> {
  const text = await (await fetch(`${url}/metrics`)).text()
  const samples = [...text.matchAll(/^([^#\n].*) (\S+)$/gm)]
  return Object.fromEntries(samples.map(([, series, value]) => [series, Number(value)]))
}

/** Scrapes until a series has a value that passes the test. Default: above 0. */
export async function scrapeUntil(
  url: string,
  series: string,
  passes = (value: number) => value > 0,
) {
  for (;;) {
    const samples = await scrape(url)
    if (samples[series] === undefined) throw new Error(`${series} is missing`)
    if (passes(samples[series])) return samples
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}
