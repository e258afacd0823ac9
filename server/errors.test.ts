/** Every error of `conclave/server`, `conclave/testing` and `conclave/raft` has a documented code. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, jest, test } from '@jest/globals'
import { ConclaveError } from '../client/errors.js'
import { nodeClock } from '../client/host/clock-node.js'
import { cleanups } from '../test/support/cleanups.js'
import { startTestCluster } from '../testing/index.js'
import { MemoryDatabases } from './host/database/memory.js'
import { findFreePorts } from './host/network/free-port.js'
import {
  createLog,
  InProcessNetwork,
  type ServerOptions,
  startCluster,
  startServer,
} from './index.js'
import { MemberState } from './member/member-state.js'
import { startReplica } from './replica/index.js'
import { StateMachine } from './state/machine.js'
import { Backend } from './storage/backend.js'

const MACHINE = { apply() {}, snapshot() {}, restore() {} }

let directory: string
let urls: string[]

beforeEach(async () => {
  urls = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`)
  directory = mkdtempSync(join(tmpdir(), 'errors-'))
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }))
  cleanups.push(() => jest.restoreAllMocks())
})

async function stopLater<T extends { stop(): Promise<void> }>(starting: Promise<T>): Promise<T> {
  const started = await starting
  cleanups.push(() => started.stop().catch(() => {}))
  return started
}

function start(options: ServerOptions = {}) {
  const [clients, peers] = [urls.slice(0, 1), urls.slice(1)]
  return stopLater(
    startServer({
      dataDir: join(directory, 'data'),
      listenClientUrls: clients,
      advertiseClientUrls: clients,
      listenPeerUrls: peers,
      initialAdvertisePeerUrls: peers,
      ...options,
    }),
  )
}

const testCluster = () => stopLater(startTestCluster({ size: 1 }))

async function killedMember() {
  const cluster = await testCluster()
  await cluster.members[0]!.kill()
  return { cluster, member: cluster.members[0]! }
}

/** Overwrites the files whose path matches, and starts the server again. */
async function startDamaged(pattern: RegExp) {
  await (await start()).stop()
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name)
    if (entry.isFile() && pattern.test(entry.name)) writeFileSync(path, Buffer.alloc(65_536, 7))
  }
  await start()
}

const diskFailure = () => Object.assign(new Error('i/o error'), { code: 'EIO' })

test.each<[failure: string, code: string, act: () => unknown]>([
  ['no members', 'CONFIG_INVALID', () => startCluster({ size: 0 })],
  ['no such port', 'CONFIG_INVALID', () => startCluster({ port: 65_535 })],
  ['several founders', 'CONFIG_INVALID', () => startCluster({ forceNewCluster: true })],
  ['no test members', 'CONFIG_INVALID', () => startTestCluster({ size: 0 })],
  ['an unknown log level', 'CONFIG_INVALID', () => createLog('loud' as never)],
  ['an unknown new log level', 'invalid-argument', () => createLog().setLevel('loud' as never)],
  ['no log folder', 'ENOENT', () => createLog('info', { outputs: [join(directory, 'no', 'log')] })],
  ['a port in use', 'EADDRINUSE', () => start({ storage: 'memory' }).then(() => start())],
  [
    'a port in use, for a replica',
    'EADDRINUSE',
    async () => {
      const { peerUrls } = await start({ storage: 'memory' })
      await startReplica(MACHINE, { name: 'a', storage: 'memory', initialCluster: { a: peerUrls } })
    },
  ],
  [
    'an address in use in the process',
    'EADDRINUSE',
    async () => {
      const options = { storage: 'memory', network: new InProcessNetwork(nodeClock) } as const
      await start(options)
      await start(options)
    },
  ],
  ['a locked directory', 'ELOCKED', () => start().then(() => start())],
  [
    'a file in place of the directory',
    'ENOTDIR',
    () => {
      writeFileSync(join(directory, 'file'), '')
      return start({ dataDir: join(directory, 'file', 'data') })
    },
  ],
  ['a damaged log', 'WAL_DAMAGED', () => startDamaged(/\.log$/)],
  ['a damaged database', 'DATABASE_DAMAGED', () => startDamaged(/^db$|\.mdb$/)],
  [
    'a damaged record',
    'DATABASE_DAMAGED',
    () => {
      jest
        .spyOn(Backend.prototype, 'get')
        .mockImplementation((_, key) => (key === 'mvcc/revision' ? Uint8Array.of(1) : undefined))
      return start({ storage: 'memory' })
    },
  ],
  [
    'a disk that fails at the start',
    'EIO',
    () => {
      jest.spyOn(MemoryDatabases.prototype, 'open').mockRejectedValue(diskFailure())
      return start({ storage: 'memory' })
    },
  ],
  [
    'a disk that fails at the stop',
    'EIO',
    async () => {
      const server = await start({ storage: 'memory' })
      jest.spyOn(MemberState.prototype, 'close').mockImplementation(async function (
        this: MemberState,
      ) {
        await this.abandon()
        throw diskFailure()
      })
      await server.stop()
    },
  ],
  [
    'a fatal error',
    'internal',
    async () => {
      jest.spyOn(StateMachine.prototype, 'applySteps').mockImplementation(() => {
        throw new TypeError('a bug')
      })
      throw await (await start({ storage: 'memory' })).failed
    },
  ],
  [
    'a stopped server',
    'closed',
    async () => {
      const server = await start({ storage: 'memory' })
      await server.stop()
      await server.ready()
    },
  ],
  [
    'a process with the name of a member',
    'invalid-argument',
    async () => (await testCluster()).process('m1'),
  ],
  [
    'isolating no member',
    'invalid-argument',
    async () => (await testCluster()).isolate(undefined!),
  ],
  [
    'pausing a killed member',
    'failed-precondition',
    async () => (await killedMember()).member.pause(),
  ],
  ['no leader', 'no-leader', async () => (await killedMember()).cluster.leader(0)],
  [
    'a kill during a restart',
    'closed',
    async () => {
      const { member } = await killedMember()
      await Promise.all([member.restart(), member.kill()])
    },
  ],
  [
    'a stopped test cluster',
    'closed',
    async () => {
      const cluster = await testCluster()
      await cluster.stop()
      await cluster.leader()
    },
  ],
])('%s has the code %s', async (...[, code, act]) => {
  const error = await Promise.resolve()
    .then(act)
    .catch((thrown) => thrown)
  expect(error).toBeInstanceOf(ConclaveError)
  expect(error).toBeInstanceOf(Error)
  expect(error).toMatchObject({ code })
  expect(readFileSync('docs/reference/errors.md', 'utf8')).toContain(`\`${code}\``)
})
