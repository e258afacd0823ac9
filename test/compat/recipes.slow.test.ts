/**
 * Our recipes work together with etcd's own: `etcdctl lock` and `etcdctl elect` share queues with
 * our mutexes and elections, on a real etcd and on our server.
 */

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals'
import { type Client, connect, ElectionService, LockService } from '../../client/index.js'
import {
  Election,
  ElectionObserver,
  LeaderSelector,
  type LeaderTerm,
  Mutex,
  Session,
} from '../../recipes/index.js'
import { startCluster } from '../../server/index.js'
import {
  etcdServer,
  ProcessCluster,
  type RunningCluster,
} from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { findEtcd, findTool } from '../support/tools/find-tool.js'
import { EtcdctlProcess } from './etcdctl-process.js'

const etcd = findEtcd()
const etcdctl = findTool('etcdctl', 'ETCDCTL_BIN')

async function startOurs(): Promise<RunningCluster> {
  const cluster = await startCluster({ size: 1, storage: 'memory' })
  return { endpoints: [...cluster.endpoints], stop: () => cluster.stop() }
}

function suite(title: string, start: () => Promise<RunningCluster>, binary: string): void {
  describe(title, () => {
    let cluster: RunningCluster
    let client: Client
    let session: Session
    let name: string
    let tests = 0
    const running: EtcdctlProcess[] = []
    const ctl = (...args: string[]) => {
      const one = new EtcdctlProcess(binary, cluster.endpoints, args)
      running.push(one)
      return one
    }
    /** Waits until the queue has `count` keys. */
    const queued = async (count: number) => {
      const watcher = client.watch({ prefix: `${name}/` })
      await watcher.created
      if ((await client.kv.count(`${name}/`)) === count) return watcher.close()
      for await (const _event of watcher) if ((await client.kv.count(`${name}/`)) === count) return
    }

    beforeAll(async () => {
      cluster = await start()
      client = connect({ endpoints: cluster.endpoints })
    })
    beforeEach(async () => {
      name = `queue${++tests}`
      session = await Session.create(client, { owner: 'ours' })
    })
    afterEach(async () => {
      await Promise.all(running.splice(0).map((one) => one.kill()))
      await session.close()
    })
    afterAll(async () => {
      client?.close()
      await cluster?.stop()
    })

    test('etcdctl lock waits for our mutex, and our mutex waits for etcdctl', async () => {
      const mutex = new Mutex(session, name)
      const ours = await mutex.acquire()
      const theirs = ctl('lock', name)
      await queued(2)
      expect(theirs.lines).toEqual([])
      const again = ours.release().then(() => mutex.acquire())
      const [key] = await theirs.waitForLines(1)
      expect(key).toMatch(new RegExp(`^${name}/[1-9a-f][0-9a-f]*$`))
      await queued(2)
      const [holder, waiter] = await mutex.participants()
      expect(holder).toMatchObject({ state: 'holding', key, owner: '' })
      expect(holder!.key).toBe(`${name}/${holder!.leaseId.toString(16)}`)
      expect(waiter).toMatchObject({ state: 'waiting', owner: 'ours' })
      await theirs.interrupt()
      const lock = await again
      expect(lock.fencingToken).toBeGreaterThan(holder!.fencingToken)
      expect(holder!.fencingToken).toBeGreaterThan(ours.fencingToken)
      await lock.release()
    })

    test('tryAcquire fails while etcdctl has the lock, and acquire succeeds once etcdctl is killed', async () => {
      const theirs = ctl('lock', '--ttl', '2', name)
      await theirs.waitForLines(1)
      const mutex = new Mutex(session, name)
      expect(await mutex.tryAcquire()).toBeUndefined()
      expect(await mutex.participants()).toHaveLength(1)
      await theirs.kill()
      const lock = await mutex.acquire()
      expect(lock.held).toBe(true)
      await lock.release()
    })

    test('etcdctl elect and our elections take turns as leader and observe each other', async () => {
      const leaders = new ElectionObserver(client, name).observe()
      expect((await leaders.next()).value).toBeNull()
      // The observer can be behind the election: etcd serves a watch of past revisions every 100 ms.
      const observed = (async () => {
        const seen: (string | undefined)[] = []
        for await (const leader of leaders) {
          seen.push(leader?.text())
          if (leader === null) break
        }
        return seen
      })()

      const theirs = ctl('elect', name, 'from-etcdctl')
      const [key, value] = await theirs.waitForLines(2)
      expect(value).toBe('from-etcdctl')
      const election = new Election(session, name)
      expect((await election.leader())!.key).toBe(key)
      const campaign = election.campaign('ours')
      await queued(2)
      const listening = ctl('elect', '-l', name)
      await listening.waitForLines(2)
      await theirs.interrupt()
      const leadership = await campaign
      expect(await listening.waitForLines(4)).toEqual([key, value, leadership.key, 'ours'])
      await leadership.proclaim('ours, still')
      expect((await listening.waitForLines(6))[5]).toBe('ours, still')
      const last = ctl('elect', name, 'etcdctl again')
      await queued(2)
      await leadership.resign()
      expect((await last.waitForLines(2))[1]).toBe('etcdctl again')
      await last.interrupt()
      await queued(0)
      expect(await election.leader()).toBeNull()
      expect(await observed).toEqual([
        'from-etcdctl',
        'ours',
        'ours, still',
        'etcdctl again',
        undefined,
      ])
    })

    test('etcdctl gets the lock and the leadership when our session ends without releasing them', async () => {
      const dying = await Session.create(client, { ttlSeconds: 2 })
      const lock = await new Mutex(dying, name).acquire()
      const locking = ctl('lock', name)
      await queued(2)
      dying.orphan()
      const [key] = await locking.waitForLines(1)
      expect(key).not.toBe(lock.key)
      await locking.interrupt()
      await queued(0)

      const leaving = await Session.create(client)
      await new Election(leaving, name).campaign('ours')
      const electing = ctl('elect', name, 'theirs')
      await queued(2)
      expect(electing.lines).toEqual([])
      await leaving.close()
      expect((await electing.waitForLines(2))[1]).toBe('theirs')
      await electing.interrupt()
    })

    test('our election, and then our leader selector, lead once the leading etcdctl is killed', async () => {
      const theirs = ctl('elect', name, 'theirs')
      await theirs.waitForLines(2)
      const campaign = new Election(session, name).campaign('ours')
      await queued(2)
      const selector = new LeaderSelector(client, name, { value: 'selected' })
      const elected = new Promise<LeaderTerm>((resolve) => selector.on('elected', resolve))
      selector.start(
        ({ signal }) => new Promise<void>((resolve) => (signal.onabort = () => resolve())),
      )
      await queued(3)
      await theirs.kill()
      // Revoke the lease of the killed etcdctl, which would expire only after a minute.
      await client.lease.revoke((await selector.leader())!.leaseId)
      const leadership = await campaign
      expect(leadership.leads).toBe(true)
      await leadership.resign()
      const term = await elected
      expect(term.fencingToken).toBeGreaterThan(leadership.fencingToken)
      const last = ctl('elect', name, 'last')
      await queued(2)
      await selector.close()
      expect((await last.waitForLines(2))[1]).toBe('last')
      await last.interrupt()
    })

    test('no other candidate becomes leader when a waiting etcdctl is killed', async () => {
      const leadership = await new Election(session, name).campaign('ours')
      const waiting = ctl('elect', name, 'theirs')
      await queued(2)
      const other = await Session.create(client)
      const campaign = new Election(other, name).campaign('third')
      await queued(3)
      await waiting.kill()
      await client.lease.revoke(
        (await new ElectionObserver(client, name).participants())[1]!.leaseId,
      )
      await queued(2)
      expect(leadership.leads).toBe(true)
      await leadership.resign()
      expect((await campaign).leads).toBe(true)
      await other.close()
    })

    test('etcdctl lock and the lock service wait for each other', async () => {
      const request = { name: Buffer.from(name), lease: session.id }
      const { key } = await client.rpc(LockService.lock, request)
      const theirs = ctl('lock', name)
      await queued(2)
      expect(theirs.lines).toEqual([])
      await client.rpc(LockService.unlock, { key })
      await theirs.waitForLines(1)
      const again = client.rpc(LockService.lock, request)
      await queued(2)
      await theirs.interrupt()
      const { kvs } = await client.kv.getAll(`${name}/`, {
        revision: (await again).header!.revision,
      })
      expect(kvs).toHaveLength(1)
    })

    test('the election service takes turns with our election and etcdctl elect', async () => {
      const other = await Session.create(client)
      const ours = await new Election(session, name).campaign('recipe')
      const request = { name: Buffer.from(name), lease: other.id, value: Buffer.from('service') }
      const campaign = client.rpc(ElectionService.campaign, request)
      await queued(2)
      const theirs = ctl('elect', name, 'etcdctl')
      await queued(3)
      expect(await Promise.race([campaign, 'waiting'])).toBe('waiting')
      await ours.resign()
      const { leader } = await campaign
      expect((await new ElectionObserver(client, name).leader())?.text()).toBe('service')
      expect(theirs.lines).toEqual([])
      await client.rpc(ElectionService.resign, { leader })
      expect((await theirs.waitForLines(2))[1]).toBe('etcdctl')
      await other.close()
    })

    test("the server's own lock service shares the queue", async () => {
      const other = await Session.create(client)
      const request = { name: Buffer.from(name), lease: other.id }
      const { key } = await client.rpc(LockService.lock, request)
      expect(Buffer.from(key).toString()).toBe(`${name}/${other.id.toString(16)}`)
      const mutex = new Mutex(session, name)
      expect(await mutex.tryAcquire()).toBeUndefined()
      const waiting = mutex.acquire()
      await queued(2)
      await client.rpc(LockService.unlock, { key })
      await (await waiting).release()
      await other.close()
    })
  })
}

describeWithTools({ etcdctl }, 'conclave', () => suite('on our server', startOurs, etcdctl!))
describeWithTools({ etcd, etcdctl }, 'etcd', () =>
  suite('on etcd', () => ProcessCluster.start(1, { server: etcdServer(etcd!) }), etcdctl!),
)
