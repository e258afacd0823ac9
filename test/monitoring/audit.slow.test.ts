/** The audit log records who has changed what, and no secrets. */

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import { Auth, Cluster, KV, Maintenance } from '../../client/wire/methods.js'
import { AuditFile } from '../../server/host/log/audit-file.js'
import {
  createDirectory,
  enableAuth,
  PASSWORD,
  scrapeUntil,
  start,
} from '../support/processes/monitored-cluster.js'

const key = Buffer.from('key')
const value = Buffer.from('secret-value')
const parse = (text: string) =>
  text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))

async function startAudited(size = 1) {
  const auditLog = join(await createDirectory(), 'audit.log')
  const read = async (suffix = '') => parse(await readFile(auditLog + suffix, 'utf8'))
  return { ...(await start({ enableGrpcGateway: true, auditLog, size })), read }
}

test('records unary, pipeline, gateway and administrative calls with their users', async () => {
  const { url, channel, createClient, read } = await startAudited()
  const { root, guest } = await enableAuth(channel)
  const asRoot = { metadata: { token: root } }
  await channel.call(KV.put, { key, value }, asRoot)
  await createClient('root').kv.put('pipeline', value)
  const body = JSON.stringify({ key: btoa('gateway'), value: value.toString('base64') })
  await (
    await fetch(`${url}/v3/kv/put`, { method: 'POST', body, headers: { authorization: root } })
  ).text()
  await new Promise((close) => {
    const stream = channel.stream(Maintenance.snapshot, asRoot)
    stream.receive({ message() {}, close })
    stream.send({})
    stream.end()
  })
  await Promise.allSettled([
    createClient('guest').kv.put('forbidden', value),
    channel.call(KV.put, { key, value }),
    channel.call(Auth.authenticate, { name: PASSWORD, password: PASSWORD }),
    channel.call(Cluster.memberRemove, { ID: 0xabn }, { metadata: { token: guest } }),
    channel.call(Maintenance.defragment, {}, asRoot),
    channel.call(KV.range, { key }, asRoot),
  ])
  const records = await read()
  const denied = 'etcdserver: permission denied'
  const remote = expect.stringContaining('127.0.0.1')
  for (const expected of [
    { user: '', operation: 'UserGrantRole', targetUser: 'root', role: 'root' },
    { operation: 'AuthEnable', result: 'ok' },
    { user: 'guest', operation: 'Authenticate', result: 'ok', remote },
    { user: 'root', operation: 'Put', key: 'key', revision: 2, result: 'ok' },
    { user: 'root', operation: 'Put', key: 'pipeline', revision: 3, result: 'ok' },
    { user: 'root', operation: 'Put', key: 'gateway', revision: 4, result: 'ok' },
    { user: 'root', operation: 'Snapshot', result: 'ok', remote },
    { user: 'root', operation: 'Defragment', result: 'ok', remote },
    { user: 'guest', operation: 'Put', key: 'forbidden', result: denied },
    { user: 'guest', operation: 'MemberRemove', member: 'ab', result: denied },
    { user: '', operation: 'Put', result: 'etcdserver: user name is empty', remote },
    { user: '', operation: 'Authenticate', result: expect.stringContaining('failed') },
  ])
    expect(records).toContainEqual(expect.objectContaining(expected))
  for (const absent of ['secret', btoa('secret'), btoa('$2b'), 'Buffer', root, guest, 'Range'])
    expect(JSON.stringify(records)).not.toContain(absent)
})

test('every member records the writes that a transaction has run, with any key', async () => {
  const { cluster, channel, read } = await startAudited(3)
  const keys = [Buffer.from('a"\n{}'), Buffer.of(0xff), Buffer.alloc(2000, 'x')]
  const requestTxn = { success: keys.map((each) => ({ requestPut: { key: each, value } })) }
  await channel.call(KV.txn, {
    compare: [{ key, version: 7 }],
    success: [{ requestPut: { key, value } }],
    failure: [{ requestTxn }, { requestDeleteRange: { key, rangeEnd: Buffer.from('kez') } }],
  })
  for (const { name, clientUrls } of cluster.members) {
    await scrapeUntil(clientUrls[0]!, 'conclave_audit_records_total')
    const [record, ...others] = await read(`.${name}`)
    expect(others).toEqual([])
    expect(record).toMatchObject({ operation: 'Txn', succeeded: false, revision: 2 })
    expect(record.writes).toEqual([
      { operation: 'Put', key: 'a"\n{}' },
      { operation: 'Put', keyBase64: '/w==' },
      { operation: 'Put', key: 'x'.repeat(1024), truncated: true },
      { operation: 'DeleteRange', key: 'key', rangeEnd: 'kez', deleted: 0 },
    ])
  }
})

test('a member does not start if it cannot open the file', async () => {
  const auditLog = await createDirectory()
  await expect(start({ auditLog })).rejects.toThrow(`could not open the audit log ${auditLog}`)
})

test('on a full disk, records are dropped and counted, and the file marks the gap', async () => {
  let text = ''
  let error: Error | undefined
  const warnings: string[] = []
  const write = (lines: string) => {
    if (error === undefined) text += lines
    return error
  }
  const log = { ...silentLog, warn: (message: string) => warnings.push(message) }
  const file = new AuditFile({ write, close: async () => {} }, log)
  for (const index of [1, 2, 3, 4, 5]) {
    error = index === 2 || index === 3 ? new Error('ENOSPC') : undefined
    file.append({ index })
    await Promise.resolve()
  }
  const gap = { operation: 'RecordsDropped', count: 2 }
  expect(parse(text)).toMatchObject([{ index: 1 }, gap, { index: 4 }, { index: 5 }])
  expect([file.writtenCount, file.droppedCount, warnings.length]).toEqual([3, 2, 1])
})
