/** `npm run bench -- isolation`: what `--isolate-users` adds to the cost of a write. */

import { listServiceGrants } from '../cli/cluster/setup/permissions.js'
import { ServiceUser } from '../cli/cluster/setup/service-user.js'
import { type Client, compare, connect, op } from '../client/index.js'
import { parseFlags, printUsage, wholeNumber } from '../test/support/command-line.js'
import { ProcessCluster } from '../test/support/processes/process-cluster.js'
import { grantTo } from '../test/support/service-grants.js'
import { readUsage } from './process-usage.js'
import { markdown } from './report.js'

const USAGE = `npm run bench -- isolation [options]

  --rounds N   number of rounds, after one that warms up (10)`

const FLAGS = {
  rounds: { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
} as const

const USERS = 20
const VALUE = 'x'.repeat(100)

const put = (client: Client, key: string) => client.kv.put(key, VALUE)
const replace = (client: Client, key: string) =>
  client.txn().if(compare(key).exists()).then(op.put(key, VALUE)).commit()

const WORKLOADS = [
  { name: 'put, 200 callers', callers: 200, writes: 20_000, write: put },
  { name: 'transaction, 200 callers', callers: 200, writes: 10_000, write: replace },
  { name: 'put, 1 caller', callers: 1, writes: 400, write: put },
]

/** Runs the benchmark. @throws UsageError */
export async function benchIsolation(argv: readonly string[]): Promise<void> {
  const values = parseFlags(argv, FLAGS)
  if (values.help) return printUsage(USAGE)
  const rounds = wholeNumber('rounds', values.rounds, 10, 1)
  const sides = [await startMember(false), await startMember(true)]
  const lines: string[][] = []
  for (const { name, callers, writes, write } of WORKLOADS) {
    const micros: [number, number] = [0, 0]
    for (let round = 0; round <= rounds; round++)
      for (const side of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
        const { client, readCpuMs } = sides[side]!
        const beforeMs = readCpuMs()
        let next = 0
        const repeat = async () => {
          while (next < writes) await write(client, `conclave/once/s0/${next++}`)
        }
        await Promise.all(Array.from({ length: callers }, repeat))
        if (round > 0) micros[side] += (1_000 * (readCpuMs() - beforeMs)) / writes / rounds
      }
    lines.push([name, ...micros.map((one) => one.toFixed(1)), (micros[1] / micros[0]).toFixed(2)])
  }
  for (const { client, cluster } of sides) {
    client.close()
    await cluster.stop()
  }
  process.stdout.write(markdown(['Workload', 'off, CPU µs', 'on, CPU µs', 'ratio'], lines))
}

/** Starts a member with the users of several services, and logs in as the first. */
async function startMember(isolateUsers: boolean) {
  const flags = ['--bcrypt-cost=4', `--isolate-users=${isolateUsers}`]
  const cluster = await ProcessCluster.start(1, { flags })
  const { endpoints, members } = cluster
  const root = connect({ endpoints })
  await root.auth.users.add('root', 'root')
  await root.auth.users.grantRole('root', 'root')
  for (let i = 0; i < USERS; i++) {
    const user = new ServiceUser(root, `s${i}`)
    await grantTo(user, listServiceGrants(`s${i}`, 'conclave'))
    await user.setPassword('password')
    await user.assignRole('service')
  }
  await root.auth.enable()
  root.close()
  const client = connect({ endpoints, auth: { username: 's0', password: 'password' } })
  return { cluster, client, readCpuMs: () => readUsage([members[0]!.pid!])?.cpuMs ?? Number.NaN }
}
