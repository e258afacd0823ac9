/** Clients of the last release and of today share a counter and a rate limiter while the leader is killed. */

import { expect, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import * as today from '../../../recipes/index.js'
import { etcdServer, ProcessCluster } from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { findEtcd } from '../../support/tools/find-tool.js'
import { buildRelease, describeReleased } from '../released-build.js'

const ROUNDS = 30
const RATE = { limit: 1, intervalMs: 36_000_000, burst: 150 }

async function share(cluster: ProcessCluster): Promise<void> {
  const build = await buildRelease()
  const [oldApi, released] = [await build.importClient(), await build.importRecipes()]
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 }
  const fleet = Array.from({ length: 8 }, (_, i): [typeof today, Client] =>
    i < 2 ? [released, oldApi.connect(options)] : [today, connect(options)],
  )
  const [leader, values] = [await cluster.leader(), [] as number[]]
  let [granted, unknown] = [0, 0]
  const work = async ([{ Counter, RateLimiter }, client]: (typeof fleet)[number]) => {
    const [counter, limiter] = [new Counter(client, 'c'), new RateLimiter(client, 'l', RATE)]
    for (let i = 0; i < ROUNDS; i++) {
      if (values.push(await counter.add()) === 60) await leader.end()
      try {
        if (await limiter.tryAcquire()) granted++
      } catch (error) {
        expect(error).toMatchObject({ outcomeUnknown: true })
        unknown++
      }
    }
  }
  try {
    await Promise.all(fleet.map(work))
    expect(values.sort((a, b) => a - b)).toEqual(values.map((_, i) => i + 1))
    expect(await new today.Counter(fleet[2]![1], 'c').get()).toBe(ROUNDS * fleet.length)
    expect(granted).toBeLessThanOrEqual(RATE.burst)
    expect(granted).toBeGreaterThanOrEqual(RATE.burst - unknown)
    const rest = cluster.endpoints.filter((_, i) => cluster.members[i] !== leader)
    for (const clientUrl of rest) {
      const client = connect({ ...options, endpoints: [clientUrl] })
      fleet.push([today, client])
      expect(await new today.Counter(client, 'c').get()).toBe(values.length)
    }
  } finally {
    for (const [, client] of fleet) client.close()
    await cluster.stop()
  }
}

describeReleased('no permit is granted twice, and no addition is lost or doubled', () => {
  test('on a cluster with a member of the last release', async () => {
    const { server } = await buildRelease()
    const cluster = await ProcessCluster.start(3)
    await cluster.members[0]!.end('SIGTERM')
    cluster.members[0]!.start({ server })
    await share(cluster)
  })

  const etcd = findEtcd()
  describeWithTools({ etcd }, 'etcd', () =>
    test('with three members', async () =>
      share(await ProcessCluster.start(3, { server: etcdServer(etcd!) }))),
  )
})
