/**
 * Every public method rejects a wrong argument with `invalid-argument`. The message names the
 * argument and its value.
 */

import { afterAll, describe, expect, test } from '@jest/globals'
import { createFakeMembers } from '../test/support/client/fake-members.js'
import { expectFailure } from '../test/support/outcome.js'
import { compare, json, type KeyValue, LockService, op, prefixEnd } from './index.js'
import { instrument } from './opentelemetry.js'

const { client, first } = createFakeMembers(1)
first.onRange = () => ({
  kvs: [{ key: Buffer.from('k'), value: Buffer.from('1'), modRevision: 1 }],
})
afterAll(() => client.close())

const { kv, lease, cluster, auth, maintenance } = client
const typed = kv.withCodec(json())
const cache = client.cache('c')
const watcher = client.watch('c')

/** A call that passes a wrong value for an argument, and the start of the expected message. */
type Wrong = readonly [argument: RegExp, call: (wrong: never) => unknown]

const WRONG_ARGUMENTS: Readonly<Record<string, readonly Wrong[]>> = {
  'kv.get': [
    [/^The key/, (x) => kv.get(x)],
    [/^The revision/, (x) => kv.get('k', { revision: x })],
    [/^serializable /, (x) => kv.get('k', { serializable: x })],
    [/^The signal/, (x) => kv.get('k', { signal: x })],
    [/^timeoutMs/, (x) => kv.get('k', { timeoutMs: x })],
    [/^The metadata 'a'/, (x) => kv.get('k', { metadata: { a: x } })],
    [/^requireLeader /, (x) => kv.get('k', { requireLeader: x })],
  ],
  'kv.getAll': [
    [/^The range/, (x) => kv.getAll(x)],
    [/^keysOnly /, (x) => kv.getAll('k', { keysOnly: x })],
    [/^The order/, (x) => kv.getAll('k', { order: x })],
  ],
  'kv.pages': [[/^The pageSize/, (x) => kv.pages('k', { pageSize: x })]],
  'kv.stream': [[/^The range/, (x) => kv.stream(x)]],
  'kv.count': [[/^The range/, (x) => kv.count(x)]],
  'kv.put': [
    [/^The value/, (x) => kv.put('k', x)],
    [/^The lease/, (x) => kv.put('k', 'v', { lease: x })],
    [/^prevKv /, (x) => kv.put('k', 'v', { prevKv: x })],
  ],
  'kv.delete': [[/^The range/, (x) => kv.delete(x)]],
  'kv.create': [[/^The value/, (x) => kv.create('k', x)]],
  'kv.replace': [[/^The modRevision/, (x) => kv.replace('k', 'v', x)]],
  'kv.update': [
    [/^change /, (x) => kv.update('k', x)],
    [/^The value/, (x) => kv.update('k', () => x)],
    [/^The number of attempts/, (x) => kv.update('k', () => 'v', { attemptsMax: x })],
  ],
  'kv.compact': [
    [/^The revision/, (x) => kv.compact(x)],
    [/^physical /, (x) => kv.compact(1, { physical: x })],
  ],
  'kv.withCodec': [
    [/^The codec/, (x) => kv.withCodec(x)],
    [/^change /, (x) => typed.update('k', x)],
    [/^The schema/, (x) => json(x)],
    [/^The codec/, async (x) => ((await kv.get('k')) as KeyValue).decode(x)],
    [/^The prefix/, (x) => prefixEnd(x)],
  ],
  'txn.if': [
    [/^The condition/, (x) => client.txn().if(x)],
    [/^The operator/, (x) => compare('k').version(x, 1)],
    [/^The revision/, (x) => compare('k').modRevision('=', x)],
    [/^The range/, (x) => compare(x)],
  ],
  'txn.then': [
    [/^The operation/, (x) => client.txn().then(x)],
    [/^The nested transaction/, (x) => op.txn(x)],
    [/^The success/, (x) => op.txn({ success: x })],
  ],
  'txn.else': [[/^The operation/, (x) => client.txn().else(x)]],
  'txn.commit': [[/^The signal/, (x) => client.txn().commit({ signal: x })]],
  'lease.withCalls': [],
  'lease.grant': [
    [/^The TTL must be an integer from 1 to 9000000000 seconds/, (x) => lease.grant(x)],
    [/^The lease/, (x) => lease.grant(1, { id: x })],
  ],
  'lease.revoke': [[/^The lease/, (x) => lease.revoke(x)]],
  'lease.keepAliveOnce': [[/^The lease/, (x) => lease.keepAliveOnce(x)]],
  'lease.keepAlive': [
    [/^The lease/, (x) => lease.keepAlive(x)],
    [/^onLost /, (x) => lease.keepAlive(1n, { onLost: x })],
  ],
  'lease.timeToLive': [
    [/^The lease/, (x) => lease.timeToLive(x)],
    [/^keys /, (x) => lease.timeToLive(1n, { keys: x })],
  ],
  'cluster.list': [[/^linearizable /, (x) => cluster.list({ linearizable: x })]],
  'cluster.add': [[/^The peerUrls/, (x) => cluster.add(x)]],
  'cluster.addLearner': [[/^The peerUrls/, (x) => cluster.addLearner(x)]],
  'cluster.remove': [[/^The member id/, (x) => cluster.remove(x)]],
  'cluster.update': [[/^The member id/, (x) => cluster.update(x, 'http://p')]],
  'cluster.promote': [[/^The member id/, (x) => cluster.promote(x)]],
  'users.add': [[/^The user name/, (x) => auth.users.add(x)]],
  'users.delete': [[/^The user name/, (x) => auth.users.delete(x)]],
  'users.get': [[/^The user name/, (x) => auth.users.get(x)]],
  'users.changePassword': [[/^The user name/, (x) => auth.users.changePassword(x, 'p')]],
  'users.grantRole': [[/^The role name/, (x) => auth.users.grantRole('u', x)]],
  'users.revokeRole': [[/^The role name/, (x) => auth.users.revokeRole('u', x)]],
  'roles.add': [[/^The role name/, (x) => auth.roles.add(x)]],
  'roles.delete': [[/^The role name/, (x) => auth.roles.delete(x)]],
  'roles.get': [[/^The role name/, (x) => auth.roles.get(x)]],
  'roles.grant': [
    [/^The access/, (x) => auth.roles.grant('r', x, 'k')],
    [/^The range/, (x) => auth.roles.grant('r', 'read', x)],
  ],
  'roles.revoke': [[/^The range/, (x) => auth.roles.revoke('r', x)]],
  'maintenance.status': [[/^The endpoint/, (x) => maintenance.status(x)]],
  'maintenance.memberMetrics': [
    [/^endpoint /, (x) => maintenance.memberMetrics(x, [])],
    [/^names /, (x) => maintenance.memberMetrics('a', x)],
    [/^each of names /, (x) => maintenance.memberMetrics('a', [x])],
  ],
  'maintenance.conclaveVersion': [[/^endpoint /, (x) => maintenance.conclaveVersion(x)]],
  'maintenance.disarm': [[/^The alarm/, (x) => maintenance.disarm(x)]],
  'maintenance.defragment': [[/^endpoint /, (x) => maintenance.defragment(x)]],
  'maintenance.hash': [[/^The endpoint/, (x) => maintenance.hash(x)]],
  'maintenance.hashKv': [[/^The revision/, (x) => maintenance.hashKv('a', { revision: x })]],
  'maintenance.revisionTimes': [
    [/^revisions /, (x) => maintenance.revisionTimes(x)],
    [/^revision /, (x) => maintenance.revisionTimes([x])],
  ],
  'maintenance.revisionAt': [[/^timeMs /, (x) => maintenance.revisionAt(x)]],
  'maintenance.snapshot': [
    [/^The endpoint/, (x) => maintenance.snapshot({ endpoint: x }).next()],
    [/^silenceMs/, (x) => maintenance.snapshot({ silenceMs: x }).next()],
  ],
  'maintenance.saveSnapshot': [
    [/^The path/, (x) => maintenance.saveSnapshot(x)],
    [/^onProgress /, (x) => maintenance.saveSnapshot('/nowhere/x', { onProgress: x })],
  ],
  'maintenance.moveLeader': [[/^The member id/, (x) => maintenance.moveLeader(x)]],
  'maintenance.validateDowngrade': [[/^The version/, (x) => maintenance.validateDowngrade(x)]],
  'maintenance.enableDowngrade': [[/^The version/, (x) => maintenance.enableDowngrade(x)]],
  'client.ready': [[/^timeoutMs/, (x) => client.ready({ timeoutMs: x })]],
  'client.watch': [
    [/^The range/, (x) => client.watch(x)],
    [/^The startRevision/, (x) => client.watch('k', { startRevision: x })],
    [/^The filters/, (x) => client.watch('k', { filters: x })],
    [/^The onCompacted/, (x) => client.watch('k', { onCompacted: x })],
    [/^fragment /, (x) => client.watch('k', { fragment: x })],
    [/^The bufferEventsMax/, (x) => client.watch('k', { bufferEventsMax: x })],
  ],
  'client.cache': [
    [/^The range/, (x) => client.cache(x)],
    [/^decode /, (x) => client.cache('k', { decode: x })],
    [/^The keysMax/, (x) => client.cache('k', { keysMax: x })],
  ],
  'client.namespace': [[/^The prefix of a namespace/, (x) => client.namespace(x)]],
  'client.rpc': [
    [/^The method/, (x) => client.rpc(x, {})],
    [/^The options of \/v3lockpb.Lock\/Lock/, (x) => client.rpc(LockService.lock, x)],
    [/^The intent/, (x) => client.rpc(LockService.lock, {}, { intent: x })],
  ],
  'client.stream': [[/^The method/, (x) => client.stream(x)]],
  'client.on': [
    [/^The event/, (x) => client.on(x, () => {})],
    [/^The listener/, (x) => client.on('store-reset', x)],
  ],
  'client.off': [[/^The listener/, (x) => client.off('store-reset', x)]],
  'cache.ready': [[/^timeoutMs/, (x) => cache.ready({ timeoutMs: x })]],
  'cache.get': [
    [/^The key/, (x) => cache.get(x)],
    [/^consistent /, (x) => cache.get('c', { consistent: x })],
  ],
  'cache.has': [[/^The key/, (x) => cache.has(x)]],
  'cache.getAll': [[/^The range/, (x) => cache.getAll(x)]],
  'cache.entries': [[/^The range/, (x) => cache.entries(x)]],
  'cache.waitFor': [[/^The revision/, (x) => cache.waitFor(x)]],
  'cache.reopenAfterFailures': [[/^The delayMaxMs/, (x) => cache.reopenAfterFailures(x)]],
  'cache.on': [[/^The listener/, (x) => cache.on('change', x)]],
  'cache.off': [[/^The listener/, (x) => cache.off('change', x)]],
  'watcher.on': [[/^The listener/, (x) => watcher.on('put', x)]],
  'watcher.off': [[/^The listener/, (x) => watcher.off('put', x)]],
  instrument: [
    [/^The options of instrument\(\)/, (x) => instrument(x)],
    [/^getMeter /, (x) => instrument({ meterProvider: { getMeter: x } })],
  ],
}

/** A value that no argument accepts. */
const WRONG = -1.5

describe('the error message names the wrong argument and its value', () => {
  const cases = Object.entries(WRONG_ARGUMENTS).flatMap(([method, wrong]) =>
    wrong.map(([argument, call]) => [method, argument, call] as const),
  )
  test.each(cases)('%s: %s', async (_method, argument, call) => {
    const { code, message } = await expectFailure(() => call(WRONG as never))
    expect({ code, message }).toEqual({
      code: 'invalid-argument',
      message: expect.stringMatching(argument),
    })
    expect(message).toContain('-1.5')
  })

  test('WRONG_ARGUMENTS covers every method that has arguments', () => {
    const objects = { kv, lease, cluster, maintenance, client, cache }
    const services = { ...objects, users: auth.users, roles: auth.roles, txn: client.txn() }
    const isMethod = (of: object, name: string) =>
      typeof Object.getOwnPropertyDescriptor(of, name)?.value === 'function'
    /** Methods that are internal, or take only options or no arguments at all. */
    const exempt =
      /\.(constructor|list|sync|alarms|cancelDowngrade|metrics|txn|close|catchUp|bind|addsToBacklog|allowRebase|probe|readHistoryAt)$/
    const methods = Object.entries(services).flatMap(([service, object]) => {
      const prototype = Object.getPrototypeOf(object) as object
      return Object.getOwnPropertyNames(prototype)
        .filter((name) => isMethod(prototype, name))
        .map((name) => `${service}.${name}`)
    })
    const missing = methods.filter((name) => !(name in WRONG_ARGUMENTS) && !exempt.test(name))
    expect(missing).toEqual([])
  })
})

test('the message for a bigint says how to convert it, if a number is expected', async () => {
  const wrong = 20_000n as never
  for (const call of [() => kv.compact(wrong), () => kv.get('k', { timeoutMs: wrong })])
    expect((await expectFailure(call)).message).toMatch(/not 20000n\. .*Number\(\)/)
  expect((await expectFailure(() => kv.get('k', { serializable: wrong }))).message).toMatch(/n\.$/)
})

test('the message for a wrong password does not contain it', async () => {
  const { message } = await expectFailure(auth.users.add('u', 7_777 as never))
  expect(message).not.toContain('7')
})
