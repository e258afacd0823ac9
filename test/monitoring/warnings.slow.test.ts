/** Warnings about slow work name its key, never its value, and are not repeated. */

import { expect, test } from '@jest/globals'
import { type Log, type LogFields, silentLog } from '../../client/host/log.js'
import { PipelineCall } from '../../client/wire/generated/pipeline.js'
import { Auth, KV, Pipeline } from '../../client/wire/methods.js'
import { resolveConfig } from '../../server/config/config.js'
import { createMeters } from '../../server/host/meters.js'
import { Monitor } from '../../server/member/monitoring/monitor.js'
import { PASSWORD, scrape, start } from '../support/processes/monitored-cluster.js'

function recordWarnings() {
  const warnings: LogFields[] = []
  const log: Log = {
    ...silentLog,
    warn: (message, fields) => warnings.push({ message, ...fields }),
    child: () => log,
  }
  return { log, find: (text: string) => warnings.filter(({ message }) => message === text) }
}

const put = { key: Buffer.from('jobs/1'), value: Buffer.from(PASSWORD) }

test.each([
  [KV.put, put, { key: 'jobs/1' }],
  [KV.txn, { success: [{ requestPut: put }] }, { key: 'jobs/1' }],
  [Auth.userAdd, { name: 'ann', password: PASSWORD }, {}],
])('slow requests and entries cause one warning each (%#)', async (method, request, fields) => {
  const { log, find } = recordWarnings()
  const limits = { warningUnaryRequestDurationMs: 1e-6, warningApplyDurationMs: 1e-6 }
  const { url, channel } = await start({ log, ...limits })
  await channel.call(method as typeof KV.put, request as never)
  await channel.call(KV.put, put)
  expect(find('request took too long')).toEqual([
    {
      message: 'request took too long',
      method: method.path,
      status: 'Ok',
      remote: expect.stringContaining('127.0.0.1'),
      tookMs: expect.any(Number),
      expectedMs: 1e-6,
      count: 1,
      ...fields,
    },
  ])
  expect(find('apply request took too long')).toHaveLength(1)
  expect((await scrape(url))['etcd_server_slow_apply_total']).toBeGreaterThan(2)
})

test('a slow read in a pipeline causes a warning', async () => {
  const { log, find } = recordWarnings()
  const { channel } = await start({ log, warningUnaryRequestDurationMs: 1e-6 })
  const stream = channel.stream(Pipeline.open)
  stream.send({ hello: {} })
  stream.send({ calls: [PipelineCall.encode({ range: { key: put.key } }).finish()] })
  stream.end()
  await new Promise((close) => stream.receive({ message() {}, close }))
  expect(find('request took too long')).toMatchObject([{ method: KV.range.path, key: 'jobs/1' }])
})

test('disk writes and heartbeats cause warnings only above their limits', async () => {
  const { log, find } = recordWarnings()
  let nowMs = 0
  const meters = createMeters(() => nowMs, log)
  const monitor = new Monitor({ meters }, resolveConfig({}), log)
  const progress = new Map([1n, 2n, 3n].map((id) => [id, undefined as never]))
  for (const tookMs of [0, 200, 1000, 1001, 5000]) {
    const write = Promise.resolve()
    meters.walSync.measure(write)
    nowMs += tookMs
    await write
    monitor.onTick({ progress })
  }
  expect(find('slow fdatasync')).toMatchObject([{ tookMs: 1001 }])
  expect(find('leader sent a heartbeat late')).toMatchObject([{ tookMs: 1000 }])
  expect(monitor.lateHeartbeats).toBe(6)
})
