/** Topics, partitioners and many declared jobs, shared with processes of version 0.2.0. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { connect } from '../../client/index.js'
import * as today from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { etcdServer, ProcessCluster } from '../support/processes/process-cluster.js'
import { RecipeSimulation } from '../support/simulated-cluster/recipe-simulation.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { buildRelease, describeReleased } from './released-build.js'

const NAMES = Array.from({ length: 24 }, (_, i) => `name-${i}`)

describeReleased('beside released processes', () => {
  let released: typeof today
  let sim: RecipeSimulation
  beforeAll(async () => {
    released = await (await buildRelease('0.2')).importRecipes()
    sim = await RecipeSimulation.start()
  })
  afterAll(() => sim.stop())

  test('partitioners agree on all owners while members and weights change', async () => {
    const { client } = sim.worker('partitioners')
    const both = [released, today].map(
      ({ Partitioner, GroupMembership }) =>
        new Partitioner(new GroupMembership<number>(client, 'g'), {
          weightOf: (one) => one.payload,
        }),
    )
    for (const one of both) await sim.settle(one.ready())
    for (let i = 0; i < 60; i++) {
      await sim.settle(client.kv.put(`g/m${i % 7}`, `${i % 4}`))
      await sim.run(20)
      if (i % 5 === 0) continue
      const [old, current] = both.map((one) => NAMES.map((key) => one.ownerOf(key)))
      expect(current).toEqual(old)
    }
  })

  const etcd = findEtcd()
  describeWithTools({ etcd }, 'on etcd', () =>
    test('a topic gets each message once, and keeps the newest ones', async () => {
      const cluster = await ProcessCluster.start(1, { server: etcdServer(etcd!) })
      cleanups.push(() => cluster.stop())
      const open = ({ Topic }: typeof today, count: number) => {
        const client = connect({ endpoints: cluster.endpoints, log: silentLog, timeoutMs: 30_000 })
        cleanups.push(() => client.close())
        return new Topic<number>(client, 't', { retention: { count } })
      }
      const topics = [released, released, today, today, today].map((one) => open(one, 300))
      const revisions: number[] = []
      await Promise.all(
        topics.map(async (topic) => {
          for (let i = 0; i < 100; i++) revisions.push(await topic.publish(i))
        }),
      )
      expect(await topics[0]!.length()).toBeGreaterThanOrEqual(300)
      expect(await topics[0]!.length()).toBeLessThanOrEqual(300 + 5 * 15)
      // This drops more messages than one flat transaction can.
      revisions.push(await open(today, 40).publish(-1))
      const kept = []
      for await (const message of topics[0]!.subscribe({ from: 1 })) {
        kept.push(message)
        if (message.value === -1) break
      }
      expect(kept.map(({ revision }) => revision)).toEqual(
        revisions.sort((a, b) => a - b).slice(-40),
      )
      expect(kept[0]!.missed).toEqual({ from: 1, to: revisions.at(-41) })
    }),
  )
})
