/** `conclave check` with its smallest loads. The 60 seconds of `perf` pass on a fake clock. */

import { expect, test } from '@jest/globals'
import { CliContext } from '../../cli/core/cli-context.js'
import { checkPerf } from '../../cli/etcd/check/perf.js'
import { nodeClock } from '../../client/host/clock-node.js'
import type { ServerOptions } from '../../server/start-server.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { run, start, startMember } from '../support/processes/tool-commands.js'
import { createTerminal } from '../support/tools/own-command.js'

/** Runs `check perf` on a clock by which one write takes `writeMs`. */
async function runPerf(writeMs: number, server: ServerOptions = {}) {
  const { url, client } = await startMember(server)
  const { output, terminal } = createTerminal()
  const options = {
    endpoints: [url],
    writeOut: 'simple',
    dialTimeout: 30_000,
    commandTimeout: 30_000,
  }
  const context = new CliContext(options, terminal, undefined)
  let nowMs = 0
  const after = (_: number, fire: () => void) => {
    void client.kv.put('tick', '').then(() => {
      nowMs += writeMs
      fire()
    })
    return { cancel() {} }
  }
  const code = await checkPerf(
    context,
    { load: 's', prefix: 'p/' },
    { ...nodeClock, now: () => nowMs, after },
  ).finally(() => context.close())
  expect(await client.kv.count({ prefix: 'p/' })).toBe(0)
  return `${output.stdout}${code}`
}

test('perf passes a fast cluster', async () => {
  expect(await runPerf(50)).toMatch(
    /^PASS: Throughput is 150 writes\/s\nPASS: Slowest request took 0\.\d{6}s\nPASS: Stddev is 0\.\d{6}s\nPASS\n0$/,
  )
})

test('perf fails a slow cluster, and one that rejects writes', async () => {
  expect(await runPerf(4000)).toMatch(/^FAIL: Throughput too low: 2 writes.*\nFAIL\n1$/s)
  expect(await runPerf(30_000, { maxRequestBytes: 1000 })).toMatch(
    /^FAIL: too many errors\nFAIL: ERROR\(etcdserver: request is too large\) -> \d+\n.*FAIL\n1$/s,
  )
})

test('perf removes its keys when interrupted, and never those of others', async () => {
  const { url, client } = await startMember()
  await client.kv.put('mine', '')
  expect((await run(url, 'check perf --prefix=m')).code).toBe(3)
  expect((await run(url, 'check perf --load=huge')).code).toBe(4)
  const check = start(url, 'check perf')
  await waitFor('writes', async () => (await client.kv.count({ all: true })) > 1)
  expect((await check.interrupt()).code).toBe(5)
  expect(await client.kv.count({ all: true })).toBe(1)
})

test('datascale reports memory and cleans up', async () => {
  const { url, client } = await startMember()
  const { code, stdout } = await run(
    url,
    'check datascale --auto-compact --auto-defrag --command-timeout=30s',
  )
  expect(stdout).toMatch(
    /Compacted with revision 10002\n.*\nDefragmented .*\nPASS: Approximate system memory used : -?\d+\.\d\d MB\.\n$/,
  )
  expect([code, await client.kv.count({ all: true })]).toEqual([0, 0])
})
