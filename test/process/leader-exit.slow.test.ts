/**
 * Writes after the leader's process has been killed.
 *
 * The other members have an election timeout of at least 50 s, longer than the time limit of the
 * test, so they can only elect a leader because they notice that the process has ended.
 */

import { afterEach, expect, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { ProcessCluster, type ProcessMember } from '../support/processes/process-cluster.js'

const FIRST_ELECTION_TIMEOUT_MS = 1_000
const ELECTION_TIMEOUT_MS = 50_000
const TEST_TIMEOUT_MS = 40_000
const WRITERS = 20

let cluster: ProcessCluster
const clients: Client[] = []

afterEach(async () => {
  for (const client of clients.splice(0)) client.close()
  await cluster.stop()
})

/** Starts a cluster whose first member becomes the leader. */
async function start(): Promise<[leader: ProcessMember, follower: ProcessMember]> {
  let count = 0
  cluster = await ProcessCluster.start(3, {
    flags: () => {
      const timeoutMs = count++ === 0 ? FIRST_ELECTION_TIMEOUT_MS : ELECTION_TIMEOUT_MS
      return [`--election-timeout=${timeoutMs}`]
    },
  })
  const [first, second] = cluster.members as [ProcessMember, ProcessMember]
  expect(await cluster.leader()).toBe(first)
  return [first, second]
}

/** Connects to one member, and learns the addresses of the others. */
async function connectTo(member: ProcessMember, pipeline: 'auto' | 'off'): Promise<Client> {
  const client = connect({ endpoints: member.endpoint, pipeline, timeoutMs: TEST_TIMEOUT_MS })
  clients.push(client)
  await client.cluster.sync()
  await client.kv.put('connected', pipeline)
  return client
}

test(
  'clients of the leader and of a follower can write without an election timeout',
  async () => {
    const [leader, follower] = await start()
    const connected = [await connectTo(leader, 'auto'), await connectTo(follower, 'auto')]
    await leader.end('SIGKILL')
    await Promise.all(connected.map((client, i) => client.kv.put(`after/${i}`, 'value')))
  },
  TEST_TIMEOUT_MS,
)

test(
  'unary writes that a follower has forwarded to the leader are applied once',
  async () => {
    const [leader, follower] = await start()
    const client = await connectTo(follower, 'off')
    let isKilled = false
    const write = async (writer: number): Promise<string[]> => {
      const keys: string[] = []
      // The write in progress when the leader is killed, and one more.
      for (let left = 2; left > 0; left -= isKilled ? 1 : 0) {
        const key = `writer/${writer}/${keys.length}`
        await client.kv.put(key, 'value')
        keys.push(key)
      }
      return keys
    }
    const writers = Array.from({ length: WRITERS }, (_, i) => write(i))
    await client.kv.put('writers', 'started')
    await leader.end('SIGKILL')
    isKilled = true
    const written = (await Promise.all(writers)).flat()
    const { kvs } = await client.kv.getAll({ prefix: 'writer/' })
    expect(kvs.map(({ keyString }) => keyString).sort()).toEqual(written.sort())
    expect(kvs.filter(({ version }) => version !== 1)).toEqual([])
  },
  TEST_TIMEOUT_MS,
)
