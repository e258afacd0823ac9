/**
 * Every exported error class extends ConclaveError and says whether the failure is transient. Also
 * tests which etcd errors are transient, and which prove that a write was not applied.
 */

import { describe, expect, test } from '@jest/globals'
import * as recipes from '../recipes/index.js'
import { DatabaseDamaged } from '../server/host/database/database-damaged.js'
import { DiskError } from '../server/host/disk/disk-error.js'
import * as server from '../server/index.js'
import { MemberRemoved } from '../server/member/membership/removals.js'
import { DataDirectoryError } from '../server/storage/data-directory.js'
import { SnapshotDamaged } from '../server/storage/snapshot-format.js'
import { WalFailed } from '../server/storage/wal.js'
import { WalDamaged } from '../server/storage/wal-damaged.js'
import { createFakeMembers, flushPromises } from '../test/support/client/fake-members.js'
import { createError } from './errors.js'
import { ConclaveError, SchemaError, ServiceRecordsError } from './index.js'
import { KeyValue } from './kv/key-value.js'
import { etcdErrors } from './wire/etcd-errors.js'
import { RpcError, Status } from './wire/status.js'

/** An instance of each error class, with the name and code that programs match on. */
const ERRORS: readonly (readonly [error: Error, name: string, code: string])[] = [
  [new recipes.LostError('The lock a', 'expired'), 'LostError', 'lost'],
  [new recipes.NotHeldError('The lock a'), 'NotHeldError', 'not-held'],
  [new recipes.TakenError('a', undefined), 'TakenError', 'taken'],
  [new recipes.LimitError('s', { limit: 1 }, 2), 'LimitError', 'limit'],
  [new recipes.QueueFullError('q', 1), 'QueueFullError', 'queue-full'],
  [new recipes.ItemFailedError('q', 'a', { message: 'no' }), 'ItemFailedError', 'item-failed'],
  [new recipes.UnrecoverableError('no'), 'UnrecoverableError', 'unrecoverable'],
  [new recipes.BarrierFullError('b', 1), 'BarrierFullError', 'barrier-full'],
  [new recipes.CounterOverflowError('c', 1, 1), 'CounterOverflowError', 'overflow'],
  [new recipes.ConflictError('It', 1), 'ConclaveError', 'conflict'],
  [new recipes.WorkStuckError(1), 'ConclaveError', 'deadline-exceeded'],
  [new SchemaError([{ message: 'no' }]), 'SchemaError', 'invalid-value'],
  [new ServiceRecordsError('no', false), 'ServiceRecordsError', 'unavailable'],
  [new server.ConfigError('no'), 'ConfigError', 'CONFIG_INVALID'],
  [new server.BootError('no'), 'BootError', 'BOOT_REFUSED'],
  [new MemberRemoved(), 'MemberRemoved', 'MEMBER_REMOVED'],
  [new DataDirectoryError('ELOCKED', 'no', undefined), 'DataDirectoryError', 'ELOCKED'],
  [new DiskError('ENOSPC', '/a'), 'DiskError', 'ENOSPC'],
  [new DatabaseDamaged('/a', 'no'), 'DatabaseDamaged', 'DATABASE_DAMAGED'],
  [new SnapshotDamaged('no'), 'SnapshotDamaged', 'SNAPSHOT_DAMAGED'],
  [new WalDamaged('/a', 0, 'is cut off'), 'WalDamaged', 'WAL_DAMAGED'],
  [new WalFailed('/a', new Error('no')), 'WalFailed', 'WAL_FAILED'],
]

describe('every error class in the package', () => {
  test.each(ERRORS.map(([error, name, code]) => ({ error, name, code })))(
    'extends ConclaveError: $name',
    ({ error, name, code }) => {
      expect(error).toBeInstanceOf(ConclaveError)
      expect(error).toBeInstanceOf(Error)
      const { transient, outcomeUnknown } = error as ConclaveError
      expect([typeof transient, outcomeUnknown]).toEqual(['boolean', false])
      expect([error.name, (error as ConclaveError).code]).toEqual([name, code])
      expect(ConclaveError.from(error)).toBe(error)
    },
  )

  test('can be told apart from the others with instanceof', () => {
    const [lost, ...others] = ERRORS.map(([error]) => error)
    expect(lost).toBeInstanceOf(recipes.LostError)
    for (const other of others) expect(other).not.toBeInstanceOf(recipes.LostError)
    expect(new recipes.CounterOverflowError('c', 1, 1)).toBeInstanceOf(RangeError)
  })

  test('is in the list ERRORS if it is exported', () => {
    const exported = Object.entries({ ...recipes, ...server })
      .filter(([, value]) => typeof value === 'function' && value.prototype instanceof Error)
      .map(([name]) => name)
    const known = ERRORS.map(([error]) => error.constructor.name)
    expect(exported.filter((name) => !known.includes(name))).toEqual([])
  })
})

describe('the property transient', () => {
  test.each([
    'memberNotLearner',
    'tooManyLearners',
    'downgradeInProcess',
    'noInflightDowngrade',
  ] as const)('is false for %s, which no wait resolves', (name) => {
    expect(ConclaveError.from(etcdErrors[name].error(), 'write').transient).toBe(false)
  })

  test.each([
    'unavailable',
    'no-leader',
    'not-leader',
    'learner',
    'member-not-ready',
    'deadline-exceeded',
    'outcome-unknown',
    'too-many-requests',
    'unknown',
  ] as const)('is true for %s', (code) => {
    expect(createError(code).transient).toBe(true)
  })

  test.each([
    'invalid-argument',
    'no-space',
    'permission-denied',
    'unauthenticated',
    'compacted',
    'corrupt',
    'tls',
    'closed',
    'cancelled',
    'internal',
  ] as const)('is false for %s', (code) => {
    expect(createError(code).transient).toBe(false)
  })

  test('depends on the etcd error, not on its gRPC status', () => {
    const from = (status: Status, text: string) =>
      ConclaveError.from(new RpcError(status, text)).transient
    expect(from(Status.UNAVAILABLE, etcdErrors.noLeader.text)).toBe(true)
    expect(from(Status.UNKNOWN, etcdErrors.noLeader.text)).toBe(true)
    expect(from(Status.UNKNOWN, etcdErrors.permissionDenied.text)).toBe(false)
  })
})

describe('an election that takes longer than the timeout of a call', () => {
  test('does not stop a cache from loading', async () => {
    const sim = createFakeMembers(2, { pipeline: 'off', timeoutMs: 1_000 })
    const elect = (leader: boolean) => {
      for (const member of sim.members)
        member.onRange = () => {
          if (!leader) throw etcdErrors.noLeader.error()
          return { header: { revision: 3 }, count: 0, kvs: [] }
        }
    }
    elect(false)
    const cache = sim.client.cache('k/')
    await sim.clock.run(5_000)
    elect(true)
    await sim.clock.run(2_000)
    await flushPromises()
    await cache.ready()
    expect(cache.revision).toBe(3)
    sim.client.close()
  })
})

describe("an error forwarded by etcd's grpc-proxy with status UNKNOWN", () => {
  const write = (text: string) => ConclaveError.from(new RpcError(Status.UNKNOWN, text), 'write')

  test('proves that the write was not applied, if the server rejected it', () => {
    for (const name of [
      'keyNotFound',
      'leaseNotFound',
      'duplicateKey',
      'permissionDenied',
    ] as const)
      expect(write(etcdErrors[name].text)).toMatchObject({ outcomeUnknown: false })
  })

  test('leaves the outcome of a write unknown, if it timed out', () => {
    expect(write(etcdErrors.timeout.text)).toMatchObject({
      code: 'outcome-unknown',
      outcomeUnknown: true,
    })
    expect(write('something else')).toMatchObject({ outcomeUnknown: true })
  })

  test('causes a read to be retried, if the error is transient', async () => {
    const { client, clock, members } = createFakeMembers(2)
    for (const member of members)
      member.onRange = () => {
        if (members.every(({ ranges }) => ranges < 2))
          throw new RpcError(Status.UNKNOWN, etcdErrors.leaderChanged.text)
        return {}
      }
    const got = client.kv.get('k')
    await clock.run(1_000)
    expect(await got).toBeNull()
    client.close()
  })
})

describe('an error', () => {
  const capture = (run: () => unknown): unknown => {
    try {
      return run()
    } catch (error) {
      return error
    }
  }

  test('from a second reader of a watcher has a code', () => {
    const watcher = createFakeMembers(1).client.watch('a')
    void watcher[Symbol.asyncIterator]().next()
    const error = capture(() => watcher.on('put', () => {}))
    watcher.close()
    expect(error).toBeInstanceOf(ConclaveError)
    expect(error).toMatchObject({
      code: 'failed-precondition',
      transient: false,
    })
  })

  test('from json() has a code, and names the key', () => {
    const [key, value] = [Buffer.from('limits'), Buffer.from('{')]
    const kv = new KeyValue({
      key,
      value,
      createRevision: 1,
      modRevision: 1,
      version: 1,
      lease: 0n,
    })
    const error = capture(() => kv.json())
    expect(error).toBeInstanceOf(ConclaveError)
    expect(JSON.parse(JSON.stringify(error))).toMatchObject({
      code: 'invalid-value',
      message: expect.stringContaining("'limits'"),
    })
  })
})
