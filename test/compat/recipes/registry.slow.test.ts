/**
 * The registry on real servers. Its entries have the same format as those of Go's naming package,
 * which the tests read and write with etcdctl.
 */

import { expect, test } from '@jest/globals'
import type { Client } from '../../../client/index.js'
import { Registry, type Service } from '../../../recipes/index.js'
import { testWithTools } from '../../support/skip.js'
import { run, type Tool } from '../../support/tools/command-run.js'
import { findTool } from '../../support/tools/find-tool.js'
import { onServers } from './on-servers.js'

const etcdctl = findTool('etcdctl', 'ETCDCTL_BIN')

/** Resolves when the view has the expected state. */
async function until(service: Service, isRight: () => boolean): Promise<void> {
  while (!isRight())
    await new Promise<void>((resolve) => {
      const done = () => {
        service.off('up', done).off('change', done).off('down', done)
        resolve()
      }
      service.on('up', done).on('change', done).on('down', done)
    })
}

const ids = (service: Service) => service.instances().map(({ id }) => id)

onServers((server) => {
  /**
   * Runs `work` with a registry and a view of one of its services, and deletes all keys afterwards.
   */
  const use = async (
    work: (registry: Registry, service: Service, client: Client) => Promise<void>,
  ) => {
    const client = server.client()
    const registry = new Registry(client, 'services', { ttlSeconds: 60 })
    const service = registry.service('orders', { protectThreshold: false })
    await service.ready()
    await work(registry, service, client)
    await registry.close()
    await client.kv.delete({ prefix: 'services/' })
  }

  test('instances are added, changed, restored and drained', () =>
    use(async (registry, service, client) => {
      const given = { name: 'orders', address: '10.0.0.7', port: 80 }
      const a = await registry.register({ ...given, id: 'a' })
      await registry.register({ ...given, id: 'b' })
      await until(service, () => ids(service).join() === 'a,b')
      await a.update({ weight: 5 })
      await until(service, () => service.instances()[0]?.weight === 5)
      const { lease } = (await client.kv.get(a.key))!
      const gone = until(service, () => ids(service).length === 0)
      await client.lease.revoke(lease)
      await gone
      await until(service, () => ids(service).join() === 'a,b')
      expect(service.instances()[0]).toEqual(a.instance)
      await a.drain({ waitMs: 50 })
      await until(service, () => ids(service).join() === 'b')
      await registry.close()
      expect(await client.kv.count(`${registry.prefix}/`)).toBe(0)
    }))

  const ctl = async (...args: string[]) => {
    const tool: Tool = { program: etcdctl!, first: ['--endpoints', server.endpoints.join(',')] }
    const { stdout, stderr, code } = await run(tool, args)
    expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
    return stdout
  }

  testWithTools({ etcdctl }, 'entries that Go has written appear as instances', () =>
    use(async (registry, service) => {
      const put = (id: string, value: string) =>
        ctl('put', `${registry.prefix}/orders/${id}`, value)
      await put('10.0.0.8:80', '{"Op":0,"Addr":"10.0.0.8:80","Metadata":null}')
      await put('nested/one', '{"Addr":"10.0.0.9:80"}')
      await put('zzz', '{"Op":0,"Addr":"[::1]:80","Metadata":{"zone":"b"}}')
      await until(service, () => service.instances().length === 3)
      expect(service.instances()).toMatchObject([
        { id: '10.0.0.8:80', address: '10.0.0.8', port: 80, status: 'up', weight: 1 },
        { id: 'nested/one', address: '10.0.0.9', port: 80, metadata: {} },
        { id: 'zzz', address: '::1', port: 80, metadata: { zone: 'b' } },
      ])
      await ctl('del', `${registry.prefix}/orders/zzz`)
      await until(service, () => service.instances().length === 2)
    }),
  )

  testWithTools(
    { etcdctl },
    'a registered instance is an entry that Go can read, with a lease',
    () =>
      use(async (registry) => {
        const given = { name: 'orders', id: 'a', address: '10.0.0.7', port: 8080 }
        await registry.register({ ...given, metadata: { zone: 'b' }, version: '1.4.0' })
        const printed = await ctl('get', '--print-value-only', `${registry.prefix}/orders/a`)
        expect(printed).toBe(
          '{"Op":0,"Addr":"10.0.0.7:8080","Metadata":null,"name":"orders","id":"a","protocol":"",' +
            '"version":"1.4.0","weight":1,"status":"up","meta":{"zone":"b"}}\n',
        )
        expect(await ctl('lease', 'list')).toMatch(/found [1-9]/)
      }),
  )
})
