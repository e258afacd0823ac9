/** Members are added, promoted and removed while clients read and write. */

import { afterEach, describe, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import {
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

let cluster: ProcessCluster
let client: Client

afterEach(async () => {
  client.close()
  await cluster.stop()
})

/** Retries a membership change until the members have been connected for long enough. */
async function whenHealthy<T>(change: () => Promise<T>): Promise<T> {
  let result: T | undefined
  await waitFor('a healthy cluster', async () => {
    try {
      result = await change()
      return true
    } catch (error) {
      if ((error as { etcd?: { text: string } }).etcd?.text !== 'etcdserver: unhealthy cluster')
        throw error
      return false
    }
  })
  return result!
}

async function waitForName(member: ProcessMember): Promise<void> {
  await waitFor(`${member.name} to publish its name`, async () => {
    member.assertUp()
    return (await client.cluster.list()).some(({ name }) => name === member.name)
  })
}

describe('a cluster of processes', () => {
  test('a learner joins and is promoted, the leader is removed, and no data is lost', async () => {
    cluster = await ProcessCluster.start(3)
    client = connect({ endpoints: cluster.endpoints, timeoutMs: 15_000 })
    const write = async (from: number, to: number) => {
      for (let i = from; i < to; i++) await client.kv.put(`key/${i}`, `value ${i}`)
    }
    await write(0, 200)
    const joining = await cluster.prepareMember()
    const { member } = await whenHealthy(() => client.cluster.addLearner(joining.peerUrl))
    expect(member).toMatchObject({ name: '', isLearner: true, clientUrls: [] })
    joining.start()
    await waitForName(joining)
    await write(200, 250)
    await waitFor('the learner to catch up', async () => {
      try {
        await client.cluster.promote(member.id)
        return true
      } catch (error) {
        expect((error as { code?: string }).code).toBe('member-not-ready')
        return false
      }
    })
    const leader = await cluster.leader()
    const members = await client.cluster.remove(await leader.id())
    expect(members.map(({ name }) => name)).not.toContain(leader.name)
    await waitFor('the removed leader to exit', () => !leader.isUp)
    expect(leader.exitCode).toBe(0)
    await leader.waitForLog('removed from the cluster')
    await write(250, 300)
    const direct = connect({ endpoints: joining.endpoint, timeoutMs: 15_000 })
    try {
      const { kvs } = await direct.kv.getAll({ prefix: 'key/' })
      expect(kvs).toHaveLength(300)
      expect((await direct.kv.get('key/0'))?.text()).toBe('value 0')
      expect((await direct.kv.get('key/299'))?.text()).toBe('value 299')
    } finally {
      direct.close()
    }
    await cluster.leader()
  })

  test('a second member joins, the first one is removed, and the second has all data', async () => {
    cluster = await ProcessCluster.start(1)
    client = connect({ endpoints: cluster.endpoints, timeoutMs: 15_000 })
    await client.kv.put('k', 'v')
    const second = await cluster.prepareMember()
    await client.cluster.add(second.peerUrl)
    second.start()
    const secondClient = connect({ endpoints: second.endpoint, timeoutMs: 15_000 })
    try {
      await waitFor('the second member to serve', () =>
        secondClient.kv.get('k').then(
          (kv) => kv?.text() === 'v',
          () => false,
        ),
      )
      await waitForName(second)
      const [first] = cluster.members
      await whenHealthy(async () => secondClient.cluster.remove(await first!.id()))
      await waitFor('the first member to exit', () => !first!.isUp)
      await secondClient.kv.put('k', 'w')
      expect((await secondClient.cluster.list()).map(({ name }) => name)).toEqual([second.name])
    } finally {
      secondClient.close()
    }
    // The second member can restart from its data as the only member.
    await second.end()
    second.start()
    await cluster.leader()
  })

  test('a member that was down during its removal exits after each restart and causes no election', async () => {
    cluster = await ProcessCluster.start(3)
    client = connect({ endpoints: cluster.endpoints, timeoutMs: 15_000 })
    const leader = await cluster.leader()
    const removed = cluster.members.find((member) => member !== leader)!
    const id = await removed.id()
    await removed.end()
    await client.cluster.remove(id)
    const before = await leader.status()
    for (let i = 0; i < 2; i++) {
      removed.start()
      await waitFor('the removed member to exit', () => !removed.isUp)
      expect(removed.exitCode).toBe(0)
      await removed.waitForLog('removed from the cluster')
    }
    expect((await leader.status())?.raftTerm).toBe(before?.raftTerm)
  })
})
