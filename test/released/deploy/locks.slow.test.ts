/** Clients of the last release and of today share a mutex and a semaphore while the leader is killed. */

import { expect, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import * as today from '../../../recipes/index.js'
import { etcdServer, ProcessCluster } from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { findEtcd } from '../../support/tools/find-tool.js'
import { buildRelease, describeReleased } from '../released-build.js'

const ROUNDS = 5
const LIMIT = 4

async function share(cluster: ProcessCluster): Promise<void> {
  const build = await buildRelease()
  const [oldApi, released] = [await build.importClient(), await build.importRecipes()]
  const options = { endpoints: cluster.endpoints, timeoutMs: 60_000 }
  const fleet = Array.from({ length: 9 }, (_, i): [typeof today, Client] =>
    i % 3 === 0 ? [released, oldApi.connect(options)] : [today, connect(options)],
  )
  try {
    const leader = await cluster.leader()
    const sessions = await Promise.all(
      fleet.map(([{ Session }, client]) => Session.create(client, { ttlSeconds: 120 })),
    )
    const semaphores = fleet.map(
      ([{ Semaphore }], i) => new Semaphore(sessions[i]!, 's', { limit: LIMIT }),
    )
    const mutexes = fleet.map(([{ Mutex }], i) => new Mutex(sessions[i]!, 'm'))
    let grants = 0
    const contend = (locks: (today.Mutex | today.Semaphore)[], limit: number) => {
      let holders = 0
      return locks.map(async (lock, i) => {
        for (let round = 0; round < ROUNDS; round++) {
          const held = await lock.acquire()
          expect(++holders).toBeLessThanOrEqual(limit)
          if (++grants === 30) await leader.end()
          expect((await fleet[i]![1].kv.get(held.key))?.createRevision).toBe(held.fencingToken)
          holders--
          await held.release()
        }
      })
    }
    await Promise.all([...contend(mutexes, 1), ...contend(semaphores, LIMIT)])

    // These waiters keep their permits, so only a put can wake them.
    const all = await semaphores[0]!.acquire({ permits: LIMIT })
    const waits = []
    for (const semaphore of semaphores.slice(1, 1 + LIMIT)) {
      waits.push(semaphore.acquire())
      while ((await semaphore.participants()).length <= waits.length);
    }
    await Promise.all([all.release(), ...waits])
  } finally {
    for (const [, client] of fleet) client.close()
    await cluster.stop()
  }
}

describeReleased('every waiter is served, and there is no holder too many', () => {
  test('on conclave', async () => share(await ProcessCluster.start(3)))

  const etcd = findEtcd()
  describeWithTools({ etcd }, 'etcd', () =>
    test('with three members', async () =>
      share(await ProcessCluster.start(3, { server: etcdServer(etcd!) }))),
  )
})
