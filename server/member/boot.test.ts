/** Members without data: which flags found a cluster, and which join one. */

import { dirname } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { type Log, silentLog } from '../../client/host/log.js'
import type { Channel, Transport } from '../../client/host/transport.js'
import { DescribeResponse } from '../../client/wire/generated/peer.js'
import { Member } from '../../client/wire/generated/rpc.js'
import { computeClusterId, computeMemberId } from '../cluster/identity.js'
import { type MemberOptions, resolveConfig } from '../config/config.js'
import { DEFAULT_TUNING } from '../config/tuning.js'
import type { Databases } from '../host/database/database.js'
import { MemoryDatabases } from '../host/database/memory.js'
import type { Disk } from '../host/disk/disk.js'
import { MemoryDisk } from '../host/disk/memory.js'
import type { Host } from '../host/host.js'
import { createNodeHost } from '../host/host-node.js'
import { boot } from './boot.js'

const ADDRESSES: Readonly<Record<string, string>> = { one: '10.0.0.1', two: '10.0.0.2' }

interface HostOptions {
  /**
   * The response of all peers to a request for their member list. Default: the peers cannot be
   * reached.
   */
  readonly response?: DescribeResponse
  readonly disk?: Disk
  readonly databases?: Databases
  readonly warn?: Log['warn']
}

/** Opens and closes the data of a member. */
async function openOnce(options: MemberOptions, { response, warn, ...rest }: HostOptions = {}) {
  const connect = () => ({
    call: async () => {
      if (response === undefined) throw new Error('connection refused')
      return response
    },
    close: () => {},
  })
  const host: Host = {
    ...(await createNodeHost({ storage: 'memory', exit: () => {} })),
    ...rest,
    log: { ...silentLog, ...(warn && { warn }) },
    transport: { connect: connect as unknown as () => Channel } as Transport,
    isVolatile: false,
    names: { addressOf: async (name) => ADDRESSES[name]! },
  }
  const result = await boot(host, resolveConfig(options), DEFAULT_TUNING)
  await result.wal.close()
  await result.state.close()
  await result.directory.close()
  return result
}

test('a host name and its IP address count as the same peer URL when a cluster is founded', async () => {
  const initialCluster = { m1: ['http://10.0.0.1:1'], m2: ['http://two:1'] }
  const options = { name: 'm1', initialCluster, initialAdvertisePeerUrls: ['http://one:1'] }
  const { isFirstStart } = await openOnce(options)
  expect(isFirstStart).toBe(true)
  await expect(
    openOnce({ ...options, initialAdvertisePeerUrls: ['http://two:1'] }),
  ).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining(
      '`initialCluster` has m1=http://10.0.0.1:1, which is missing from `initialAdvertisePeerUrls`=http://two:1',
    ),
  })
})

const responseWith = (...members: Partial<Member>[]): DescribeResponse => ({
  ...DescribeResponse.create(),
  clusterId: 7n,
  members: members.map((member) => Member.create(member)),
})

test('a host name and its IP address count as the same peer URL when a member joins', async () => {
  const response = responseWith(
    { ID: 1n, name: 'm1', peerURLs: ['http://one:1'] },
    { ID: 2n, name: '', peerURLs: ['http://two:1'] },
  )
  const initialCluster = { m1: ['http://10.0.0.1:1'], m2: ['http://10.0.0.2:1'] }
  const options = { name: 'm2', initialCluster, initialClusterState: 'existing' } as const
  expect(await openOnce(options, { response })).toMatchObject({ clusterId: 7n, memberId: 2n })
})

test('a founder that has lost its data does not found its cluster again while the others are running it', async () => {
  const initialCluster = { m1: ['http://one:1'], m2: ['http://two:1'] }
  const options = { name: 'm1', initialCluster, initialAdvertisePeerUrls: ['http://one:1'] }
  const ids = Object.values(initialCluster).map((urls) => computeMemberId(urls, 'etcd-cluster'))
  const known = (clientURLs: string[]) => ({
    ...responseWith({ ID: ids[0]!, name: 'm1', clientURLs }),
    clusterId: computeClusterId(ids),
  })
  expect(await openOnce(options, { response: known([]) })).toMatchObject({ memberId: ids[0] })
  await expect(openOnce(options, { response: known(['http://one:2']) })).rejects.toMatchObject({
    code: 'BOOT_REFUSED',
    message: expect.stringContaining('has already been bootstrapped'),
  })
})

test('a member that was added to a running cluster does not found another one', async () => {
  const initialCluster = { m1: ['http://one:1'], m2: ['http://two:1'] }
  const options = { name: 'm2', initialCluster, initialAdvertisePeerUrls: ['http://two:1'] }
  const response = responseWith({ ID: 1n, name: 'm1', peerURLs: ['http://one:1'] })
  expect(await openOnce(options, { response })).toMatchObject({ isFirstStart: true })
  response.members.push(Member.create({ ID: 2n, peerURLs: ['http://two:1'] }))
  await expect(openOnce(options, { response })).rejects.toMatchObject({
    code: 'BOOT_REFUSED',
    message: expect.stringContaining('start it with `initialClusterState` existing'),
  })
})

describe('for a member with data, --initial-cluster', () => {
  const urls = { m1: ['http://one:1'], m2: ['http://two:1'] }
  const { m1 } = urls
  const cases = [
    { name: 'may list the same members', founders: urls, flag: urls, unknown: undefined },
    { name: 'may list only this member', founders: urls, flag: { m1 }, unknown: undefined },
    {
      name: 'causes a warning if it lists other members',
      founders: { m1 },
      flag: urls,
      unknown: 'm2=http://two:1',
    },
    {
      name: 'may list another address of a member',
      founders: urls,
      flag: { m1, m2: ['http://10.0.0.2:1'] },
      unknown: undefined,
    },
  ]
  test.each(cases)('$name', async ({ founders, flag, unknown }) => {
    const warnings: unknown[] = []
    const sim = {
      disk: new MemoryDisk(),
      databases: new MemoryDatabases(),
      warn: (_message: string, fields: unknown) => warnings.push(fields),
    }
    const options = { name: 'm1', initialAdvertisePeerUrls: m1 }
    await openOnce({ ...options, initialCluster: founders }, sim)
    expect(warnings).toEqual([])
    const { isFirstStart } = await openOnce({ ...options, initialCluster: flag }, sim)
    expect(isFirstStart).toBe(false)
    expect(warnings).toMatchObject(unknown === undefined ? [] : [{ unknownMembers: unknown }])
  })
})

test('a member with data warns if it is given other peer URLs than the stored ones', async () => {
  const warnings: unknown[] = []
  const sim = {
    disk: new MemoryDisk(),
    databases: new MemoryDatabases(),
    warn: (_message: string, fields: unknown) => warnings.push(fields),
  }
  const urls = ['http://one:1', 'http://one:2']
  const { memberId } = await openOnce({ initialAdvertisePeerUrls: urls }, sim)
  await openOnce({ initialAdvertisePeerUrls: [...urls].reverse() }, sim)
  await openOnce({}, sim)
  expect(warnings).toEqual([])
  await openOnce({ initialAdvertisePeerUrls: ['http://two:1'] }, sim)
  const command = `member update ${memberId.toString(16)} --peer-urls=http://two:1`
  expect(warnings).toEqual([
    { stored: urls.join(), configured: 'http://two:1', remedy: expect.stringContaining(command) },
  ])
})

test('a member refuses the same URL for clients and metrics', async () => {
  const openOn = (urls: string[]) =>
    openOnce({ listenClientUrls: urls, advertiseClientUrls: urls, listenMetricsUrls: urls })
  await expect(openOn(['http://127.0.0.1:1'])).rejects.toThrow(
    '`listenClientUrls` and `listenMetricsUrls` on the same url http://127.0.0.1:1',
  )
  expect(await openOn(['http://127.0.0.1:0'])).toMatchObject({ isFirstStart: true })
})

describe('a directory with etcd data', () => {
  const create = async (disk: Disk, path: string) => {
    await disk.makeDirectory(dirname(path))
    await (await disk.open(path, 'create')).close()
  }
  const files = ['wal/0000000000000000-0000000000000000.wal', 'snap/db']

  test.each(files)('is refused and left unchanged: %s', async (file) => {
    const disk = new MemoryDisk()
    await create(disk, `default.conclave/member/${file}`)
    await expect(openOnce({}, { disk })).rejects.toMatchObject({
      code: 'BOOT_REFUSED',
      message: expect.stringMatching(/holds data of etcd .* Choose another `dataDir`/),
    })
    expect(await disk.list('default.conclave')).toEqual(['member'])
    expect(await disk.list('default.conclave/member')).toEqual([dirname(file)])
  })

  test('is refused even if it has conclave data, until the etcd files are removed', async () => {
    const sim = { disk: new MemoryDisk(), databases: new MemoryDatabases() }
    await openOnce({}, sim)
    const path = `default.conclave/member/${files[0]}`
    await create(sim.disk, path)
    await expect(openOnce({}, sim)).rejects.toThrow('data of both etcd')
    await sim.disk.remove(path)
    expect(await openOnce({}, sim)).toMatchObject({ isFirstStart: false })
  })
})
