/** The rows that measure whole processes: commands, a member's start, and a program's import. */

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { GrpcTransport } from '../../client/host/transport-grpc.js'
import { connect } from '../../client/index.js'
import { getChildEnvironment } from '../../test/support/processes/environment.js'
import { COMMAND, type ProcessMember } from '../../test/support/processes/process-cluster.js'
import { fillStore } from '../fill-store.js'
import { ETCD_DIRECTORY, type STORES, startMember } from './servers.js'
import { type BreadthRow, repeat, type Trial, type Workload } from './trial.js'

/** Linux reports the time of ended processes in steps of 10 ms, so short ones run several times. */
const RUNS = 10
const SNAPSHOT_RUNS = 3
const TIMEOUT_MS = 60_000

const COMMANDS = {
  conclave: { etcdctl: [process.execPath, COMMAND], etcdutl: [process.execPath, COMMAND] },
  etcd: { etcdctl: [join(ETCD_DIRECTORY, 'etcdctl')], etcdutl: [join(ETCD_DIRECTORY, 'etcdutl')] },
}

const FIRST_LOCK = `
import { Coordinator } from 'conclave/recipes'
await using app = new Coordinator({ service: 'bench', endpoints: [process.argv[1]] })
await app.lock('first', () => {})`

const FIRST_JOB = `
import { Queue } from 'bullmq'
const queue = new Queue('first', { connection: { host: process.argv[1], port: +process.argv[2] } })
await queue.add('job', {})
await queue.close()`

/** A member with the trial's number of keys, and the commands for it. */
interface FilledStore {
  readonly member: ProcessMember
  readonly directory: string
  etcdctl(...args: string[]): Promise<unknown>
  etcdutl(...args: string[]): Promise<unknown>
}

const importAndLock: Workload = async (trial) =>
  runProgram(FIRST_LOCK, (await trial.shared.getMember()).endpoint)

/** The rows. */
export const PROCESS_ROWS: readonly BreadthRow[] = [
  {
    name: 'get',
    call: 'the command `get`, 10 runs',
    peerName: 'etcdctl',
    size: [1_000, 'keys'],
    ...onBothStores(async ({ etcdctl }, { random, size }) =>
      repeat(RUNS, () => etcdctl('get', `key/${String(random.int(size)).padStart(9, '0')}`)),
    ),
  },
  {
    name: 'save',
    call: '`snapshot save`, 3 runs',
    peerName: 'etcdctl',
    size: [10_000, 'keys'],
    ...onBothStores(async ({ etcdctl, directory }) =>
      repeat(SNAPSHOT_RUNS, (n) => etcdctl('snapshot', 'save', join(directory, `${n}.db`))),
    ),
  },
  {
    name: 'restore',
    call: '`snapshot restore`, 3 runs',
    peerName: 'etcdutl',
    size: [10_000, 'keys'],
    ...onBothStores(async ({ etcdctl, etcdutl, directory }) => {
      const file = join(directory, 'snapshot.db')
      await etcdctl('snapshot', 'save', file)
      return repeat(SNAPSHOT_RUNS, (n) =>
        etcdutl('snapshot', 'restore', file, '--data-dir', join(directory, `restored-${n}`)),
      )
    }),
  },
  {
    name: 'start',
    call: "a member's start, up to the first read",
    peerName: 'etcd',
    size: [10_000, 'keys'],
    ...onBothStores(async ({ member }) => {
      await member.end('SIGTERM')
      return async () => {
        member.start()
        await using client = connect({
          endpoints: [member.endpoint],
          env: {},
          timeoutMs: TIMEOUT_MS,
        })
        await client.kv.get('key')
      }
    }),
  },
  {
    name: 'import',
    call: 'importing `conclave/recipes` and one lock, 10 runs',
    peerName: 'importing BullMQ',
    ours: importAndLock,
    peer: async () => runProgram(`import 'bullmq'`),
  },
  {
    name: 'import',
    call: 'importing `conclave/recipes` and one lock, 10 runs',
    peerName: 'importing BullMQ and one `add`',
    ours: importAndLock,
    async peer(trial) {
      const { host, port } = await trial.shared.getRedis()
      return runProgram(FIRST_JOB, host, String(port))
    },
  },
]

function onBothStores(prepare: (store: FilledStore, trial: Trial) => ReturnType<Workload>) {
  const on =
    (store: keyof typeof STORES): Workload =>
    async (trial) =>
      prepare(await startFilledStore(store, trial), trial)
  return { ours: on('conclave'), peer: on('etcd') }
}

async function startFilledStore(store: keyof typeof STORES, trial: Trial): Promise<FilledStore> {
  const member = await startMember(store, trial.cleanups)
  trial.servers.push(member)
  const channel = new GrpcTransport().connect(member.endpoint)
  const contents = { keys: trial.size, value: Buffer.from(trial.createText()) }
  await fillStore([channel], contents).finally(() => channel.close())
  const { etcdctl, etcdutl } = COMMANDS[store]
  return {
    member,
    directory: await trial.createDirectory(),
    etcdctl: (...args) => run([...etcdctl, '--endpoints', member.endpoint, ...args]),
    etcdutl: (...args) => run([...etcdutl, ...args]),
  }
}

function runProgram(source: string, ...args: string[]): () => Promise<void> {
  return repeat(RUNS, () => run([process.execPath, '--input-type=module', '-e', source, ...args]))
}

function run([program, ...args]: readonly string[]): Promise<unknown> {
  return promisify(execFile)(program!, args, { env: getChildEnvironment(), timeout: TIMEOUT_MS })
}
