/**
 * What still works, how soon, and with which errors, when some of three members are paused or
 * killed.
 */

import { afterEach, expect, test } from '@jest/globals'
import type { Client, StoreReset } from '../../client/index.js'
import { subject } from '../support/client/subject.js'
import { expectFailure, takeEvents } from '../support/outcome.js'
import type { ProcessMember } from '../support/processes/process-cluster.js'

/**
 * Timeout for the calls and watches in these tests, in milliseconds. By then, the client must have
 * switched away from an endpoint that does not respond.
 */
const SWITCH_MS_MAX = 10_000

subject(
  'failover',
  (server) => {
    /** Random source that always selects the first endpoint. */
    const first = {
      next: () => 0,
      bytes: (length: number) => crypto.getRandomValues(new Uint8Array(length)),
    }
    const resets: StoreReset[] = []
    afterEach(() => expect(resets).toEqual([]))
    const startingAt = ({ endpoint }: ProcessMember, timeoutMs = SWITCH_MS_MAX): Client => {
      const others = server.endpoints.filter((one) => one !== endpoint)
      const client = server.connect({ endpoints: [endpoint, ...others], random: first, timeoutMs })
      return client.on('store-reset', (reset) => resets.push(reset))
    }
    const roles = async () => {
      const leader = await server.cluster.leader()
      return { leader, follower: server.cluster.members.find((member) => member !== leader)! }
    }

    test('reads, streams and lease renewals switch away from a paused member', async () => {
      const { leader, follower } = await roles()
      const one = startingAt(follower)
      const { revision } = await one.kv.put(`${server.keyPrefix}a`, '1')
      const { id } = await one.lease.grant(60)
      const watcher = one.watch(`${server.keyPrefix}a`, {
        startRevision: revision + 1,
        signal: AbortSignal.timeout(SWITCH_MS_MAX),
      })
      await watcher.created
      await server.pause([follower])
      expect((await one.kv.get(`${server.keyPrefix}a`))?.text()).toBe('1')
      await server.connect({ endpoints: [leader.endpoint] }).kv.put(`${server.keyPrefix}a`, '2')
      expect((await takeEvents(watcher, 1))[0]?.kv.text()).toBe('2')
      expect(await one.lease.keepAliveOnce(id)).toBe(60)
    }, 60_000)

    test('a write to a paused member succeeds with the pipeline, has an unknown outcome without it, and is never applied twice', async () => {
      const { follower } = await roles()
      // Without the pipeline, only the timeout ends a call to a paused member, so keep it short.
      const one = startingAt(follower, server.kind.differences.includes('pipeline') ? 2_000 : 4_000)
      await one.kv.put(`${server.keyPrefix}warm`, '1')
      await server.pause([follower])
      const write = one.kv.put(`${server.keyPrefix}a`, '1')
      if (server.kind.differences.includes('pipeline'))
        expect(await expectFailure(write)).toMatchObject({
          code: 'outcome-unknown',
          outcomeUnknown: true,
        })
      else expect((await write).revision).toBeGreaterThan(0)
      server.resume()
      const found = await server.connect().kv.get(`${server.keyPrefix}a`)
      expect(found?.version ?? 0).toBeLessThanOrEqual(1)
      expect((await one.kv.put(`${server.keyPrefix}b`, '1')).revision).toBeGreaterThan(0)
    }, 60_000)

    test('calls and watches recover on their own after the leader is killed', async () => {
      const leader = await server.cluster.leader()
      const one = startingAt(leader, 20_000)
      const watcher = one.watch({ prefix: server.keyPrefix })
      await watcher.created
      await one.kv.put(`${server.keyPrefix}a`, '1')
      await leader.end('SIGKILL')
      expect((await one.kv.get(`${server.keyPrefix}a`))?.text()).toBe('1')
      await one.kv.put(`${server.keyPrefix}b`, '2')
      const values = (await takeEvents(watcher, 2)).map(({ kv }) => kv.text())
      expect(values).toEqual(['1', '2'])
      leader.start()
      await server.cluster.leader()
    }, 60_000)

    test('all members are discovered from one of them', async () => {
      const one = server.connect({ endpoints: [server.endpoints[0]!] })
      expect([...(await one.cluster.sync())].sort()).toEqual([...server.endpoints].sort())
      expect([...one.endpoints].sort()).toEqual([...server.endpoints].sort())
      await one.kv.put(`${server.keyPrefix}a`, '1')
      await server.cluster.members[0]!.end('SIGKILL')
      // Test with a read. A write could end with an unknown outcome, because the killed member may
      // have received it.
      const found = await one.kv.get(`${server.keyPrefix}a`, { timeoutMs: 20_000 })
      expect(found?.text()).toBe('1')
      server.cluster.members[0]!.start()
      await server.cluster.leader()
    }, 60_000)

    test('while two of three members are down, calls fail with no-leader, but serializable reads work', async () => {
      const [alone, ...others] = server.cluster.members
      await server.client.kv.put(`${server.keyPrefix}a`, '1')
      const one = server.connect({ endpoints: [alone!.endpoint], requireLeader: true })
      await one.kv.get(`${server.keyPrefix}a`)
      await Promise.all(others.map((member) => member.end('SIGKILL')))
      // Calls time out until the remaining member has noticed that there is no leader.
      let error = await expectFailure(one.kv.put(`${server.keyPrefix}a`, '2', { timeoutMs: 1_000 }))
      for (let i = 0; i < 30 && error.code !== 'no-leader'; i++)
        error = await expectFailure(one.kv.put(`${server.keyPrefix}a`, '2', { timeoutMs: 1_000 }))
      expect(error.code).toBe('no-leader')
      const watch = one.watch(`${server.keyPrefix}a`, { signal: AbortSignal.timeout(500) })
      expect((await expectFailure(watch.created)).code).toBe('deadline-exceeded')
      const relaxed = server.connect({ endpoints: [alone!.endpoint] })
      const old = await relaxed.kv.get(`${server.keyPrefix}a`, { serializable: true })
      expect(old?.version).toBe(1)
      for (const member of others) member.start()
      await server.cluster.leader()
      expect((await one.kv.get(`${server.keyPrefix}a`, { timeoutMs: 20_000 }))?.keyString).toBe(
        `${server.keyPrefix}a`,
      )
    }, 90_000)
  },
  { size: 3 },
)
