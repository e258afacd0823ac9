/** The goreman sessions of etcd's guides, with `conclave proc` and our Procfiles on free ports. */

import { readdir, readFile } from 'node:fs/promises'
import { expect, jest, test } from '@jest/globals'
import { findFreePorts, isPortFree } from '../../../server/host/network/free-port.js'
import { createProcSession } from '../../support/processes/proc-session.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { testWithTools } from '../../support/skip.js'
import { run } from '../../support/tools/command-run.js'
import { findTool } from '../../support/tools/find-tool.js'

jest.setTimeout(120_000)

const SILENT = { code: 0, stdout: '', stderr: '' }
const PORTS = [2379, 22379, 32379, 42379, 12380, 22380, 32380, 42380, 23790]
const program = findTool('etcdctl', 'ETCDCTL_BIN')

test('zookeeper and broker are started one by one', async () => {
  const { start, proc } = await createProcSession({
    MyProcfile: 'zookeeper: exec sleep 60\nbroker: exec sleep 60\n',
  })
  expect((await proc('help')).stdout).toContain('run start|stop|restart')
  const manager = start('proc -f MyProcfile start zookeeper')
  await manager.waitForOutput(/^\d\d:\d\d:\d\d zookeeper \| Starting zookeeper on port 5000\n/)
  for (const [command, status] of [
    ['start zookeeper', '*zookeeper\n broker\n'],
    ['start broker', '*zookeeper\n*broker\n'],
    ['stop broker', '*zookeeper\n broker\n'],
    ['restart broker', '*zookeeper\n*broker\n'],
  ]) {
    expect(await proc(`run ${command}`)).toEqual(SILENT)
    expect((await proc('run status')).stdout).toBe(status)
  }
  expect((await proc('run list')).stdout).toBe('zookeeper\nbroker\n')
  expect(await manager.end('SIGINT')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('    broker | Terminating broker\n'),
  })
})

testWithTools(
  { etcdctl: program },
  'a cluster of three loses a member, gets it back, and adds a learner',
  async () => {
    const free = await findFreePorts(PORTS.length)
    const movePorts = (text: string) =>
      text.replace(/:(\d{4,5})\b/g, (_, port) => `:${free[PORTS.indexOf(Number(port))]}`)
    const etcdctl = (line: string) =>
      run({ program: program ?? 'etcdctl', first: [] }, movePorts(line).split(' '))
    const { start, proc, directory } = await createProcSession({
      Procfile: movePorts(await readFile('Procfile', 'utf8'))
        .replace('conclave server', 'bin/etcd')
        .replaceAll('conclave server', 'etcd')
        .replaceAll('--log-format console', '--enable-pprof --logger=zap --log-outputs=stderr'),
      'Procfile.proxy': movePorts(
        'proxy: etcd grpc-proxy start --endpoints=127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 --listen-addr=127.0.0.1:23790 --advertise-client-url=127.0.0.1:23790 --enable-pprof',
      ),
      'Procfile.learner': movePorts(await readFile('Procfile.learner', 'utf8')),
    })
    const withoutEtcd = { PATH: directory }
    const first = '--endpoints=127.0.0.1:2379'
    expect((await proc('check')).stdout).toBe('valid procfile detected (etcd1, etcd2, etcd3)\n')
    const manager = start('proc -f Procfile start', withoutEtcd)
    expect(await proc('run wait')).toEqual(SILENT)
    expect(await readdir(directory)).toEqual(
      expect.arrayContaining(['infra1.etcd', 'infra2.etcd', 'infra3.etcd']),
    )
    const table = await etcdctl(`--write-out=table ${first} member list`)
    expect(table.stdout.match(/\| started \| infra\d \|/g)).toHaveLength(3)
    const status = await etcdctl(`${first} endpoint status --cluster`)
    expect(status.stdout.match(/, true, false,/g)).toHaveLength(1)

    expect(await proc('run stop etcd2')).toEqual(SILENT)
    expect((await proc('run status')).stdout).toBe('*etcd1\n etcd2\n*etcd3\n')
    expect(await proc('run wait')).toEqual(SILENT)
    expect((await etcdctl(`${first} put key hello`)).stdout).toBe('OK\n')
    const health = await etcdctl(`${first},127.0.0.1:22379 --command-timeout=1s endpoint health`)
    expect(health.stderr).toContain('Error: unhealthy cluster')
    expect(await proc('run restart etcd2')).toEqual(SILENT)
    expect(await proc('run wait etcd2')).toEqual(SILENT)
    expect((await etcdctl('--endpoints=127.0.0.1:22379 get key')).stdout).toBe('key\nhello\n')

    const proxy = start('proc -f Procfile.proxy -rpc-server=false start', withoutEtcd)
    const getThroughProxy = () => etcdctl('--endpoints=127.0.0.1:23790 get key')
    await waitFor('the proxy', async () => (await getThroughProxy()).stdout === 'key\nhello\n')
    expect((await proxy.end('SIGINT')).code).toBe(0)

    // A cluster accepts a new member only after all members have been connected for some time.
    let id: string | undefined
    await waitFor('member add', async () => {
      const added = await etcdctl(
        `${first} member add infra4 --peer-urls=http://127.0.0.1:42380 --learner`,
      )
      id = /Member +(\w+) added/.exec(added.stdout)?.[1]
      return id !== undefined
    })
    const learner = start('proc -f ./Procfile.learner start', withoutEtcd)
    const [, controlPort] = await learner.waitForOutput(/is not available; .* -p (\d+) run/)
    expect(await proc(`-p ${controlPort} run wait`)).toEqual(SILENT)
    await waitFor(
      'member promote',
      async () => (await etcdctl(`${first} member promote ${id}`)).code === 0,
    )
    expect((await learner.end('SIGINT')).code).toBe(0)

    const { code, stdout, stderr } = await manager.end('SIGINT')
    expect(stderr).toBe('conclave: bin/etcd, etcd not found, running conclave instead\n')
    expect(stdout.match(/Terminating etcd\d\n/g)).toHaveLength(4)
    expect(code).toBe(0)
    expect(await Promise.all(free.map(isPortFree))).not.toContain(false)
  },
)
