/** Uses of the recipes for membership, service discovery and scheduled jobs. */

import { expect } from '@jest/globals'
import {
  Coordinator,
  Cron,
  GroupMembership,
  Partitioner,
  PersistentNode,
  Registry,
  RunCoordinator,
} from '../../../../recipes/index.js'
import { findSpellings } from '../../../../recipes/registry/find-spellings.js'
import type { Scenarios } from './scenario.js'

const INSTANCE = { name: 'service', address: '127.0.0.1', port: 8080 }

/** See {@link Scenarios}. */
export const SERVICE_SCENARIOS: Scenarios = {
  async 'coordinator: use every call'({ user, name, fail }) {
    const app = new Coordinator({ service: 'service', prefix: name, client: user })
    await app.lock('lock', () => {})
    await app.register({ address: '127.0.0.1', port: 8080 })
    await new Promise((resolve) => app.lead('leader', resolve).on('error', fail))
    await app.schedule('job', '@yearly', () => {})
    await app.queue('queue').enqueue(1)
    await (await app.queue('queue').receive()).ack()
    await app.once('once', () => {})
    await (await app.semaphore('semaphore', { limit: 1 }).acquire()).release()
    await app.limiter('limiter', { limit: 1, intervalMs: 1_000 }).acquire()
    await app.config('config', { default: 1 }).ready()
    await app.topic('topic').publish(1)
    expect(await app.health()).toMatchObject({ ok: true })
    await app.close({ timeoutMs: 1_000 })
  },
  async 'coordinator: use `once`'({ user, name }) {
    const app = new Coordinator({ service: 'service', prefix: name, client: user })
    let hasRun = false
    // A refusal counts only if it comes before the work.
    await app
      .once('a', () => (hasRun = true), { keepMs: 60_000 })
      .catch((error) => {
        if (!hasRun) throw error
      })
    await app.close({ timeoutMs: 1_000 })
  },
  async 'coordinator: add, list and remove shards'({ user, name }) {
    await using app = new Coordinator({ service: 'service', prefix: name, client: user })
    const tenants = app.shards('tenants')
    await tenants.add(['acme'])
    expect(await tenants.list()).toMatchObject([{ shard: 'acme' }])
    await tenants.remove(['acme'])
  },
  async 'persistent-node: keep a key'({ user, root, name }) {
    for (const mode of ['ephemeral', 'persistent'] as const) {
      const node = new PersistentNode<number>(user, name, 1, { mode })
      await node.start()
      await node.update(2)
      const recreated = new Promise((resolve) => node.on('present', resolve))
      await root.kv.delete(name)
      await recreated
      expect((await root.kv.get(name))?.text()).toBe('2')
      await node.close()
    }
  },
  async 'group-membership: join'({ user, root, name }) {
    const group = new GroupMembership(user, name, { memberId: 'memberId' })
    await group.join(1)
    await group.update(2)
    expect((await root.kv.get(`${name}/memberId`))?.text()).toBe('2')
    await group.leave()
    await group.close()
  },
  async 'group-membership: follow the members'({ user, root, name }) {
    const group = new GroupMembership(user, name)
    await group.ready()
    await new GroupMembership(root, name, { memberId: 'a' }).join(1)
    expect(await group.members({ consistent: true })).toHaveLength(1)
  },
  async 'partitioner: own keys'({ user, name }) {
    const group = new GroupMembership(user, name, { memberId: 'memberId' })
    await group.join(1)
    const partitioner = new Partitioner(group)
    await partitioner.ready()
    expect(partitioner.mine('shard')).toBe(true)
  },
  async 'partitioner: look up owners'({ user, root, name }) {
    await new GroupMembership(root, name, { memberId: 'a' }).join(1)
    const partitioner = new Partitioner(new GroupMembership(user, name))
    await partitioner.ready()
    expect(partitioner.ownerOf('shard')).toBe('a')
  },
  async 'registry: register an instance'({ user, root, name }) {
    const registry = new Registry(user, name)
    await (await registry.register(INSTANCE)).update({ weight: 2 })
    expect(await root.kv.count(`${name}/`)).toBe(1)
    await registry.drain({ waitMs: 0 })
    expect(await root.kv.count(`${name}/`)).toBe(0)
  },
  async 'registry: find instances'({ user, root, name }) {
    const service = new Registry(user, name).service('service')
    await service.ready()
    const up = new Promise((resolve) => service.on('up', resolve))
    await new Registry(root, name).register(INSTANCE)
    await up
    expect(service.pick().hostPort).toBe('127.0.0.1:8080')
  },
  async 'registry: find a name with capitals or non-ASCII letters through an HTTP URL'({
    user,
    root,
    name,
  }) {
    await new Registry(root, name).register({ ...INSTANCE, name: 'Bücher' })
    expect(await findSpellings(new Registry(user, name), 'bücher', 5_000)).toEqual(['Bücher'])
  },
  async 'cron: run and manage jobs'({ user, name }) {
    const cron = new Cron(user, 'group', { prefix: name })
    cron.handle('job', (run) => run.progress({ rows: 1 }))
    const finish = () => new Promise((resolve) => cron.on('finished', resolve))
    await cron.start()
    await Promise.all([finish(), cron.put({ name: 'job', runInMs: 0 })])
    await cron.pause({ job: 'job' })
    await Promise.all([finish(), cron.trigger('job')])
    expect(await cron.history('job')).toHaveLength(2)
    await cron.remove('job')
    await cron.close()
  },
  async 'cron: list jobs and their history'({ user, root, name }) {
    await new Cron(root, 'group', { prefix: name }).put({ name: 'job', schedule: '0 6 * * *' })
    const cron = new Cron(user, 'group', { prefix: name })
    expect(await cron.jobs()).toHaveLength(1)
    expect(await cron.next('job', 2)).toHaveLength(2)
    expect(await cron.history('job')).toEqual([])
  },
  async 'node-cron: run tasks'({ user, name }) {
    // The adapter uses the cluster only through this class.
    const claim = () => new RunCoordinator(user, { prefix: name }).shouldRun('task:1', 30_000)
    expect([await claim(), await claim()]).toEqual([true, false])
  },
}
