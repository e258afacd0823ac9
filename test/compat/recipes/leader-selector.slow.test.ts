/** Leader selectors on real servers. */

import { expect, test } from '@jest/globals'
import { LeaderSelector, type LeaderTerm } from '../../../recipes/index.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  const elected = (selector: LeaderSelector) =>
    new Promise<LeaderTerm>((resolve) => selector.on('elected', resolve))
  const untilStopped = ({ signal }: LeaderTerm) =>
    new Promise<void>((resolve) => {
      if (signal.aborted) resolve()
      else signal.addEventListener('abort', () => resolve(), { once: true })
    })

  test('one selector leads until it is closed or loses its lease, and then another takes over', async () => {
    const clients = [server.client(), server.client()] as const
    const [a, b] = clients.map((client) => new LeaderSelector(client, 'work', { ttlSeconds: 60 }))
    a!.start(untilStopped)
    const first = await elected(a!)
    b!.start(untilStopped)
    const second = elected(b!)
    await first.proclaim('a leads')
    expect((await b!.leader())!.text()).toBe('a leads')
    const again = elected(a!)
    // Revoke the leader's lease, as an operator can do to force a change.
    await clients[1].lease.revoke((await b!.leader())!.leaseId)
    expect((await second).fencingToken).toBeGreaterThan(first.fencingToken)
    await untilStopped(first)
    expect(first.signal.reason).toMatchObject({ code: 'lost' })
    await b!.close()
    expect((await again).fencingToken).toBeGreaterThan((await second).fencingToken)
    await a!.close()
    expect(await clients[0].kv.count({ prefix: 'work/' })).toBe(0)
  })
})
