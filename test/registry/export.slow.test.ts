/** Runs `conclave services export` as processes, on conclave and on etcd. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { enableUsers, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { pauseProcess } from '../support/processes/pause-process.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  waitFor,
} from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { runInProcess } from '../support/tools/own-command.js'
import { createFolder, startConclave } from './programs.js'

const etcd = findEtcd()

async function start(server = OUR_COMMAND) {
  const cluster = await ProcessCluster.start(1, { server, flags: ['--bcrypt-cost=4'] })
  const client = connectPatiently({ endpoints: cluster.endpoints, log: silentLog })
  cleanups.push(
    () => cluster.stop(),
    () => client.close(),
  )
  return { cluster, client, env: { CONCLAVE_ENDPOINTS: cluster.endpoints.join() } }
}

testWithTools(
  { etcd },
  'on etcd, a paused exporter writes nothing over newer records',
  async () => {
    const { client, env } = await start(etcdServer(etcd!))
    const file = join(createFolder(), 'targets.json')
    const move = (port: number) => client.kv.put('conclave/services/x/1', `{"Addr":"a:${port}"}`)
    const ports: number[] = []
    const watcher = client.watch({ prefix: '/skydns/' })
    await watcher.on('put', ({ kv }) => ports.push(kv.json<{ port: number }>().port)).created
    const waitForPort = (port: number) =>
      waitFor(`${port}`, () => ports.includes(port) && readFileSync(file).includes(`a:${port}`))
    await move(1)
    const old = startConclave('services export --coredns svc --prometheus', env, file)
    await old.waitForOutput('Exporting for CoreDNS')
    await old.waitForOutput('Exporting for Prometheus')
    const next = startConclave('services export --coredns svc --prometheus', env, file)
    await next.waitForOutput('Standing by')

    await pauseProcess(old.pid)
    await move(2)
    await move(3)
    // Frees the lock as its expiry would, but the old exporter does not notice by its own clock.
    const { kvs } = await client.kv.getAll({ prefix: 'conclave/exports/' })
    await client.kv.delete(kvs.sort((a, b) => a.createRevision - b.createRevision)[0]!.key)
    await waitForPort(3)
    old.signal('SIGCONT')
    await old.waitForOutput('Standing by')

    expect(await next.end('SIGTERM')).toBe(0)
    await move(4)
    await waitForPort(4)
    expect(ports).toEqual([1, 3, 4])
  },
)

test('export without a format is the name of a service, and refusals end the exporter', async () => {
  const { cluster, client, env } = await start()
  const show = (line: string) => runInProcess(line.split(' '), { env })
  expect((await show('services export')).stderr).toContain('pass at least one of --coredns')
  await client.kv.put('conclave/services/export/web-1', '{"Addr":"a:1"}')
  expect((await show('services export')).stdout).toMatch(/web-1 +up/)
  expect((await show('services web --traefik')).stderr).toContain('need the word export')
  expect((await show('services export --traefik --watch')).stderr).toContain('takes none of')

  await enableUsers({ endpoints: cluster.endpoints }, 'conclave/')
  const login = { ...env, CONCLAVE_USER: `${USER.username}:${USER.password}` }
  const refusals = {
    '--traefik': "readwrite on the prefixes 'traefik/http/services/' and 'conclave/exports/'",
    '--prefix other --prometheus': "read on the prefix 'other/services/'",
  }
  for (const [flags, message] of Object.entries(refusals)) {
    const file = flags.endsWith('prometheus') ? [join(createFolder(), 'a.json')] : []
    const exporter = startConclave(`services export ${flags}`, login, ...file)
    expect(await exporter.ended).toBe(1)
    expect(exporter.output).toContain(message)
  }
})
