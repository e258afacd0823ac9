/**
 * In each state of a cluster, `doctor`, `endpoint health` and the Cluster view agree with whether a
 * put succeeds through each member, and so with how many more members may fail.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { type ConnectOptions, connect } from '../../client/index.js'
import { queries } from '../../dashboard/api/cluster.js'
import type { Context } from '../../dashboard/api/context.js'
import type { Report } from '../../doctor/report.js'
import { enableUsers, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { sampleCases } from '../support/depth.js'
import { Link } from '../support/processes/link.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'
import { TcpProxy } from '../support/processes/proxy.js'
import { findSocketOwner } from '../support/processes/socket-owner.js'
import { describeWithTools, LINUX } from '../support/skip.js'
import { runInProcess } from '../support/tools/own-command.js'
import { withFaults } from './run-doctor.js'

/** A busy machine may exceed it, so a look that finds too much is repeated. */
const TIMEOUT_MS = 1_000
const QUOTA_BYTES = 2 ** 21

let cluster: ProcessCluster
let members: readonly ProcessMember[] = []
let hangs: string
let login: ConnectOptions = {}
const proxies: TcpProxy[] = []
const links: Link[] = []

async function openPeerProxy(name: string, url: string): Promise<string> {
  const own = ['m1', 'm2', 'm3'].map((from) => new Link(from, name))
  links.push(...own)
  const proxy = await TcpProxy.open(Number(new URL(url).port), async (port, proxyPort) => {
    const pids = new Map(members.flatMap(({ name, pid }) => (pid ? [[name, pid]] : [])))
    const owner = await findSocketOwner(port, proxyPort, pids)
    return own.find(({ from }) => from === owner)
  })
  proxies.push(proxy)
  return proxy.url
}

/** Each fault ends with its test. */
const FAULTS = {
  async stop(member: ProcessMember) {
    await member.end()
    cleanups.push(() => member.start())
  },
  async pause(member: ProcessMember) {
    await member.pause()
    cleanups.push(() => member.signal('SIGCONT'))
  },
  cut({ name }: ProcessMember) {
    for (const link of links.filter(({ from, to }) => from === name || to === name))
      cleanups.push(link.addEffect({ refuse: true }))
  },
  hang({ pid }: ProcessMember) {
    writeFileSync(join(hangs, `${pid}`), '')
    cleanups.push(() => rmSync(join(hangs, `${pid}`)))
  },
  async fill({ endpoint }: ProcessMember) {
    const client = connectPatiently({ endpoints: [endpoint], env: {} })
    cleanups.push(async () => {
      await client.kv.compact((await client.kv.delete({ prefix: 'fill/' })).revision)
      client.close()
    })
    const value = 'x'.repeat(QUOTA_BYTES / 20)
    const fill = async () => {
      for (let i = 0; i < 100; i++) await client.kv.put(`fill/${i}`, value)
    }
    await expect(fill()).rejects.toMatchObject({ code: 'no-space' })
  },
}

/** Returns the members through which a put succeeds. */
async function tryPuts(): Promise<string[]> {
  const puts = members.map(async ({ name, endpoint }) => {
    const client = connect({ ...login, endpoints: [endpoint], env: {}, timeoutMs: TIMEOUT_MS })
    const [put] = await Promise.allSettled([client.kv.put('conclave/key', '')])
    client.close()
    return put.status === 'fulfilled' ? name : []
  })
  return (await Promise.all(puts)).flat()
}

async function run(...words: string[]) {
  const user = login.auth ? [`--user=${USER.username}:${USER.password}`] : []
  const timeouts = [`--command-timeout=${TIMEOUT_MS}ms`, `--dial-timeout=${TIMEOUT_MS}ms`]
  const flags = ['-w', 'json', `--endpoints=${cluster.endpoints}`, ...timeouts, ...user]
  const { code, stdout } = await runInProcess([...words, ...flags])
  return { code, output: JSON.parse(stdout) }
}

async function look(context: Context) {
  const [puts, doctor, health, view] = await Promise.all([
    tryPuts(),
    run('doctor', '--skip=disk,clocks,space'),
    run('endpoint', 'health'),
    queries.cluster(context).catch(() => undefined),
  ])
  const errors = (doctor.output as Report).findings.filter(({ severity }) => severity === 'error')
  const stopsWrites = errors.some(({ check }) => check === 'quorum' || check === 'alarms')
  const takesWrites = view && view.tolerated! >= 0 && view.alarms.list.length === 0
  const names = members.map(({ name }) => name)
  return {
    puts,
    doctor: names.filter((name) => !stopsWrites && !errors.some((one) => one.subject === name)),
    health: names.filter((_, i) => health.output[i].health),
    view: names.filter((_, i) => takesWrites && view.members[i]!.state === 'up'),
    codes: [doctor.code, health.code],
    tolerated: view?.tolerated,
  }
}

/** The members with the fault, of which 0 is the leader; those that still take puts; the failures to spare. */
type State = [
  title: string,
  keyof typeof FAULTS,
  faulty: number[],
  working: number[],
  tolerated: number,
]

const HEALTHY: State = ['healthy', 'stop', [], [0, 1, 2], 1]
const HUNG: State[] = [
  ["with a follower's disk hung", 'hang', [1], [0, 2], 0],
  ['with all disks hung', 'hang', [0, 1, 2], [], -1],
]
const STATES: State[] = [
  HEALTHY,
  ['with a member down', 'stop', [1], [0, 2], 0],
  ['with a member cut off', 'cut', [1], [0, 2], 0],
  ['with a member paused', 'pause', [1], [0, 2], 0],
  ["with the leader's disk hung", 'hang', [0], [1, 2], 0],
  ...HUNG,
  ['without a quorum', 'stop', [0, 1], [], -1],
  ['without space', 'fill', [0], [], 1],
]

async function expectAgreement(...[, fault, faulty, working, tolerated]: State): Promise<void> {
  await waitFor('all members', async () => (await tryPuts()).length === 3)
  const client = connect({ ...login, endpoints: cluster.endpoints, env: {} })
  cleanups.push(() => client.close())
  const leader = login.auth ? members[0]! : await cluster.leader()
  const ordered = [leader, ...members.filter((one) => one !== leader)]
  for (const i of faulty) await FAULTS[fault](ordered[i]!)
  const names = working.map((i) => ordered[i]!.name).sort()
  const codes = faulty.length === 0 ? [0, 0] : [1, 1]
  const expected = { puts: names, doctor: names, health: names, view: names, codes, tolerated }
  let seen: Awaited<ReturnType<typeof look>> | undefined
  for (let i = 0; i < 10 && !isDeepStrictEqual(seen, expected); i++) {
    seen = await look({ client } as Context)
    // Not even the first look may say that all is well.
    if (faulty.length > 0) expect(seen.codes).not.toContain(0)
    expect(seen.tolerated ?? -1).toBeLessThanOrEqual(tolerated)
  }
  expect(seen).toEqual(expected)
}

describeWithTools(LINUX, 'a cluster', () => {
  beforeAll(async () => {
    hangs = mkdtempSync(join(tmpdir(), 'conclave-hangs-'))
    cluster = await ProcessCluster.start(3, {
      server: withFaults({ hangWhile: hangs }),
      flags: [`--quota-backend-bytes=${QUOTA_BYTES}`, '--bcrypt-cost=4'],
      addresses: {
        client: async (_, url) => url,
        peer: openPeerProxy,
        onMembersCreated: (all) => {
          members = all
        },
      },
    })
  })
  afterAll(async () => {
    await cluster?.stop()
    await Promise.all(proxies.map((proxy) => proxy.close()))
    rmSync(hangs, { recursive: true })
  })

  test.each(sampleCases(STATES, 4))('%s', expectAgreement)

  test.each(sampleCases([HEALTHY, ...HUNG], 1))(
    '%s, for a user with a password and few rights',
    async (...state) => {
      await waitFor('all members', async () => (await tryPuts()).length === 3)
      if (!login.auth) await enableUsers({ endpoints: cluster.endpoints }, 'conclave/')
      login = { auth: USER }
      await expectAgreement(...state)
    },
  )
})
