/** Member processes with peer TLS: the exit of the leader, and the move from plain text. */

import { expect, test } from '@jest/globals'
import { connect } from '../../../client/index.js'
import { Cluster } from '../../../client/wire/methods.js'
import { ProcessCluster, ProcessMember } from '../../support/processes/process-cluster.js'
import { afterTest, describeTls, openChannel } from '../../support/tools/tls-setup.js'

/** Shorter than the election timeout of the followers in the first test. */
const CALL_TIMEOUT_MS = 30_000

describeTls('a cluster with peer TLS', ({ ca, server }) => {
  const flags = [
    `--peer-cert-file=${server.certFile}`,
    `--peer-key-file=${server.keyFile}`,
    `--peer-trusted-ca-file=${ca.certFile}`,
  ]

  async function put({ endpoint }: ProcessMember): Promise<number> {
    const client = connect({ endpoints: endpoint, timeoutMs: CALL_TIMEOUT_MS })
    try {
      return (await client.kv.put('a', '1')).revision
    } finally {
      client.close()
    }
  }

  test('replaces a killed leader without an election timeout', async () => {
    let count = 0
    const cluster = await ProcessCluster.start(3, {
      peerTls: true,
      flags: () => [...flags, `--election-timeout=${count++ === 0 ? 1000 : 50_000}`],
    })
    afterTest(() => cluster.stop())
    const [leader, follower] = cluster.members as [ProcessMember, ProcessMember]
    const before = await put(follower)
    expect(await cluster.leader()).toBe(leader)
    await leader.end('SIGKILL')
    expect(await put(follower)).toBeGreaterThan(before)
  })

  test('can be made from a running cluster without TLS', async () => {
    const cluster = await ProcessCluster.start(2)
    afterTest(() => cluster.stop())
    const members = [...cluster.members]
    const toHttps = (url: string) => url.replace('http:', 'https:')
    let revision = await put(members[0]!)
    const restartEach = async (toListenUrls: (peerUrl: string) => string) => {
      for (const [i, old] of members.entries()) {
        await old.end('SIGTERM')
        const { name, dataDir, endpoint, peerUrl } = old
        const args = [
          ...flags,
          `--name=${name}`,
          `--data-dir=${dataDir}`,
          `--listen-client-urls=${endpoint}`,
          `--advertise-client-urls=${endpoint}`,
          `--listen-peer-urls=${toListenUrls(peerUrl)}`,
        ]
        const member = new ProcessMember({ name, dataDir, endpoint, peerUrl, args })
        afterTest(() => member.end())
        members[i] = member
        member.start()
        expect(await put(member)).toBe(++revision)
      }
    }
    await restartEach((url) => `${url},${toHttps(url)}`)
    for (const member of members)
      await openChannel(member.endpoint, {}).call(Cluster.memberUpdate, {
        ID: await member.id(),
        peerURLs: [toHttps(member.peerUrl)],
      })
    await restartEach(toHttps)
  })
})
