/** The cluster and its members. */

import { expect, test } from '@jest/globals'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'

subject('cluster', (server) => {
  test('the members are listed, and report their status', async () => {
    const members = await server.client.cluster.list()
    expect(members.length).toBeGreaterThan(0)
    expect(members[0]!.clientUrls.length).toBeGreaterThan(0)
    const status = await server.client.maintenance.status(server.endpoints[0])
    expect(status.version).toMatch(/^\d+\.\d+\.\d+/)
    expect(members.map((member) => member.id)).toContain(status.header.memberId)
    expect(status.leader).not.toBe(0n)
    expect(await expectFailure(server.client.maintenance.status('http://nobody:1'))).toMatchObject({
      code: 'invalid-argument',
    })
  })

  test('impossible membership changes are rejected with the reason', async () => {
    const { cluster: members, maintenance } = server.client
    const [first] = await members.list()
    const url = 'http://127.0.0.1:1'
    // etcd drops a change that arrives before its Raft knows that the last one was applied, which
    // can be after the response. A later write proves that it knows.
    const finishChange = () => server.client.kv.delete('no such key')
    for (const [code, act] of [
      ['member-not-found', () => members.remove(77n)],
      ['member-not-found', () => members.update(77n, url)],
      ['member-not-found', () => members.promote(77n)],
      ['failed-precondition', () => members.promote(first!.id)],
      ['invalid-argument', () => maintenance.moveLeader(77n)],
    ] as const) {
      expect(await expectFailure(act())).toMatchObject({ code, outcomeUnknown: false })
      await finishChange()
    }
    for (const act of [
      () => members.add([]),
      () => members.addLearner(''),
      () => members.remove(0n),
      () => members.promote(1 as never),
      () => members.update(1n, [url, 5 as never]),
    ])
      expect(await expectFailure(act)).toMatchObject({
        code: 'invalid-argument',
        etcd: undefined,
      })
    const { leader } = await maintenance.status()
    await maintenance.moveLeader(leader)
    expect((await members.update(first!.id, first!.peerUrls)).length).toBeGreaterThan(0)
  })
})
