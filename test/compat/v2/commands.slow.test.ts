/** Compares etcdctl on etcd with etcdctl on conclave, and with our commands without `--enable-v2`. */

import { PassThrough, Readable } from 'node:stream'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { runCommand } from '../../../cli/run-command.js'
import { startCluster } from '../../../server/index.js'
import { describeWithTools } from '../../support/skip.js'
import {
  type CommandResult,
  normalizeOutput,
  RunningCommand,
  run,
} from '../../support/tools/command-run.js'
import { findTool } from '../../support/tools/find-tool.js'
import { hideTimes, startCompared } from './v2-client.js'

const etcd = findTool('etcd', 'ETCD_V2_BIN')
const etcdctl = findTool('etcdctl', 'ETCDCTL_V2_BIN')
const STDIN = 'piped\n'
const LINES =
  `set /m hello,set m/ again --ttl 1000,set --swap-with-value no /m x,set --swap-with-index 5 /m y
  set /in,set,rm,set -- /n -5,mk /f 1,mk /f 2,mk --in-order /q a,mk --in-order /q b,ls --sort /q,ls /f,ls /no
  update /f 3,update /no 3,rm --with-value 4 /f,rm --with-index 1 /f,rm --with-value 3 /f,rm /m,rm /
  mkdir /d/sub/,mkdir /d,setdir /d,setdir /n,updatedir --ttl 1000 /d,set /d/_h 1,ls -r -p --sort,rmdir /d,rm /d
  rm --dir /d/sub,rmdir /in,rm -r /d,cluster-health,exec-watch /a
  -o extended set --ttl 1000 /e 1,-o extended update /e 2,-o extended ls /e,-o extended rm /e
  -o json set --ttl 1000 /j <,-o json rm /j,-o json mkdir /j,-o json ls --sort,-o json rmdir /j`.split(
    /,|\n */,
  )

async function runOurs(url: string, line: string): Promise<CommandResult> {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()]
  const words = line.replace(/^(-o \w+) (\w+)/, '$2 $1').split(' ')
  const code = await runCommand(['--endpoints', url, ...words], {
    stdin: Readable.from([STDIN]),
    stdout,
    stderr,
    env: {},
  })
  return {
    stdout: `${stdout.read(stdout.readableLength) ?? ''}`,
    stderr: `${stderr.read(stderr.readableLength) ?? ''}`,
    code,
  }
}

describeWithTools({ etcd, etcdctl }, 'compared with etcd', () => {
  let servers: Awaited<ReturnType<typeof startCompared>>
  beforeAll(async () => {
    servers = await startCompared(etcd!, [true, false])
  }, 60_000)
  afterAll(() => servers.stop())

  test('the commands have the same output and exit code', async () => {
    const runEtcdctl = (url: string, line: string) =>
      run({ program: etcdctl!, first: ['--endpoints', url] }, line.split(' '), {
        env: { ETCDCTL_API: '2' },
        stdin: STDIN,
      })
    for (const line of LINES) {
      const results = await Promise.all([
        runEtcdctl(servers.reference, line),
        runEtcdctl(servers.urls[0]!, line),
        runOurs(servers.urls[1]!, line),
      ])
      const normalize = line === 'cluster-health' ? normalizeOutput : hideTimes
      const [expected, ...ours] = results.map((result) => ({
        line,
        ...result,
        stdout: normalize(result.stdout),
      }))
      expect(ours).toEqual([expected, expected])
    }
  }, 120_000)
})

test('exec-watch reports v2 and v3 writes, and cluster-health a stopped member', async () => {
  const cluster = await startCluster({ storage: 'memory' })
  const url = cluster.endpoints[0]!
  const script =
    'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_MODIFIED_INDEX $ETCD_WATCH_KEY=$ETCD_WATCH_VALUE"; exit 1'
  const tool = { program: process.execPath, first: ['dist/server/cli/main.js', '--endpoints', url] }
  const watch = new RunningCommand(tool, [
    ...'exec-watch -r --after-index 1 /w -- sh -c'.split(' '),
    script,
  ])
  try {
    for (const line of ['mk /w/a $(x)', 'mkdir /w/d', 'put /w/a 2', 'put /w/z \0', 'del /w/a'])
      await runOurs(url, line)
    expect(await watch.waitForLines(3)).toBe('create 2 /w/a=$(x)\nset 4 /w/a=2\ndelete 6 /w/a=\n')
    await cluster.members[2]!.stop()
    const { stdout, code } = await runOurs(url, 'cluster-health')
    expect(stdout).toMatch(/is unreachable.*cluster is degraded\n$/s)
    expect(code).toBe(5)
    expect((await runOurs(cluster.endpoints[2]!, 'ls')).code).toBe(2)
  } finally {
    watch.signal('SIGTERM')
    await watch.ended
    await cluster.stop()
  }
}, 60_000)
