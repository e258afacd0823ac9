/** `conclave benchmark` with short loads. */

import { expect, test } from '@jest/globals'
import { Measurements } from '../../cli/etcd/benchmark/measurements.js'
import { formatPerfdash, formatReport } from '../../cli/etcd/benchmark/report.js'
import { nodeClock } from '../../client/host/clock-node.js'
import { run, startMember } from '../support/processes/tool-commands.js'

/** Returns the number of requests in each histogram. */
const countRequests = (text: string) =>
  text
    .split('histogram')
    .slice(1)
    .map((part) =>
      [...part.matchAll(/\[(\d+)\]\t\|/g)].reduce((sum, [, count]) => sum + Number(count), 0),
    )

test.each([
  [
    '--target-leader --conns=2 --clients=3 put --sequential-keys --key-space-size=70 --total=80',
    [80],
    70,
  ],
  [
    'put --total=9 --rate=500 --check-hashkv --compact-interval=1ms --compact-index-delta=1',
    [9],
    1,
  ],
  ['range a z --total=9 --consistency=s --clients=2', [9], 0],
  ['range --prefix --stream --total=9', [9], 0],
  ['range a --prefix --paginate --total=9', [9], 0],
  ['txn-put --total=4 --txn-ops=3 --key-space-size=99', [4], 12],
  ['txn-mixed --total=9 --rw-ratio=0', [9], 1],
  ['stm --total=6 --clients=2 --txn-wr-percent=100', [6], 1],
  ['stm --total=6 --clients=2 --stm-locker=lock-rpc', [6], 0],
  ['stm --total=6 --clients=2 --stm-locker=lock-client', [6], 0],
  ['lease-keepalive --total=9 --clients=2', [9], 0],
  ['watch --streams=2 --watch-per-stream=3 --put-total=5 --watched-key-total=2', [6, 30], 1],
  ['watch-latency --streams=2 --watchers-per-stream=2 --put-total=3', [3, 12], 1],
  ['watch-get --watchers=5', [expect.any(Number)], 1],
])('benchmark %s', async (line, requests, keys) => {
  const { url, client } = await startMember()
  const { stdout, ...rest } = await run(url, `benchmark ${line}`)
  expect(rest).toEqual({ code: 0, stderr: '' })
  expect(stdout).not.toContain('Error')
  expect(countRequests(stdout)).toEqual(requests)
  expect(await client.kv.count({ all: true })).toBe(keys)
})

test('counts failed requests, and rejects invalid flags', async () => {
  const { url } = await startMember({ maxRequestBytes: 2000 })
  expect((await run(url, 'benchmark put --total=3 --val-size=3000')).stdout).toBe(
    '\nError distribution:\n  [3]\tetcdserver: request is too large\n\n',
  )
  for (const line of [
    'put --clients=0',
    'put --key-size=1 --key-space-size=65',
    'range',
    'txn-put --txn-ops=2',
    'watch --put-total=99999',
  ])
    expect(await run(url, `benchmark ${line}`)).toMatchObject({ code: 1, stdout: '' })
})

test('computes the figures of a report', () => {
  let nowMs = 0
  const measurements = new Measurements({ ...nodeClock, now: () => nowMs, wall: () => 7000 })
  for (const ms of [400, 100, 300, 200]) {
    nowMs += ms
    measurements.record(nowMs - ms)
  }
  const report = formatReport(measurements, { sample: true })
  expect(report).toContain(
    '\nSummary:\n  Total:\t1.0000 secs.\n  Slowest:\t0.4000 secs.\n  Fastest:\t0.1000 secs.\n  Average:\t0.2500 secs.\n  Stddev:\t0.1118 secs.\n  Requests/sec:\t4.0000\n',
  )
  expect(report).toContain('  50% in 0.3000 secs.\n  75% in 0.4000 secs.\n\n')
  expect(report).toContain('\n7,100ms,250ms,400ms,4\n')
  expect(JSON.parse(formatPerfdash(measurements, 'put')).dataItems[0].data.Perc50).toBe(300)
})
