/** Starts three members with the flags of etcd's clustering guide, then stops two of them. */

import { afterAll, expect, test } from '@jest/globals'
import { parseServerCommand } from '../../../cli/members/server/server-options.js'
import { computeMemberId } from '../../../server/cluster/identity.js'
import { findFreePorts } from '../../../server/host/network/free-port.js'
import { type Server, startServer } from '../../../server/start-server.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { conclave, succeed } from '../snapshot/workspace.js'

const servers: Server[] = []
afterAll(() => Promise.all(servers.map((server) => server.stop())))

test('members serve two client URLs, and only serializable reads without a majority', async () => {
  const urls = (await findFreePorts(9)).map((port) => `http://127.0.0.1:${port}`)
  const [peers, advertised, local] = [urls.slice(0, 3), urls.slice(3, 6), urls.slice(6)]
  for (const [i, peer] of peers.entries()) {
    const line = `--name infra${i} --initial-advertise-peer-urls ${peer} --listen-peer-urls ${peer}
      --listen-client-urls ${advertised[i]},${local[i]} --advertise-client-urls ${advertised[i]}
      --initial-cluster-token etcd-cluster-1 --initial-cluster-state new
      --initial-cluster ${peers.map((url, n) => `infra${n}=${url}`).join(',')}
      --heartbeat-interval 30 --election-timeout 150`
    const { options } = parseServerCommand(line.split(/\s+/), {})
    servers.push(await startServer({ ...options, storage: 'memory' }))
  }
  await Promise.all(servers.map((server) => server.ready()))
  const run = (line: string, url = local[0]) => conclave(`--endpoints=${url}`, ...line.split(' '))

  // With so short an election timeout, a busy machine can lose its leader at any time.
  await waitFor('a write', async () => (await run('put foo bar')).code === 0)
  for (const url of [...advertised, ...local])
    await waitFor(
      `a read at ${url}`,
      async () => (await run('get foo', url)).stdout === 'foo\nbar\n',
    )

  for (const server of servers.splice(1)) await server.stop()
  await waitFor('the member to report no leader', async () =>
    (await run('endpoint status')).stdout.includes('etcdserver: no leader'),
  )
  for (const line of ['put foo other', 'get foo'])
    expect(await run(`${line} --command-timeout=300ms`)).toMatchObject({ stdout: '', code: 1 })
  expect(await succeed(run('get foo --consistency=s'))).toBe('foo\nbar\n')
}, 120_000)

test("the members of etcd's Procfile get the same ids as in etcd", () => {
  const ids = [12380, 22380, 32380].map((port) =>
    computeMemberId([`http://127.0.0.1:${port}`], 'etcd-cluster-1'),
  )
  expect(ids).toEqual([0x8211f1d0f64f3269n, 0x91bc3c398fb3c146n, 0xfd422379fda50e48n])
})
