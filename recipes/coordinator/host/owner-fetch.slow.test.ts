/** `fetch` with the option `shard`, with real HTTP servers, on conclave and on etcd. */

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { CURRENT_ETCD, selectServerPrograms } from '../../../test/support/client/server-kind.js'
import { addUser, enableAuth, ROOT, removeAuth } from '../../../test/support/client/users.js'
import { ProcessCluster, waitFor } from '../../../test/support/processes/process-cluster.js'
import { Coordinator, type CoordinatorOptions } from '../../index.js'

jest.setTimeout(60_000)

const shard = { of: 'tenants', name: 'acme' }
const servers = selectServerPrograms().map(
  ([name, program]) => [name, (name === 'etcd' && CURRENT_ETCD.program) || program] as const,
)

describe.each(servers)('on %s', (_, program) => {
  let cluster: ProcessCluster
  let client: Client
  let count = 0
  beforeAll(async () => {
    cluster = await ProcessCluster.start(1, { server: program })
    client = connect({ endpoints: cluster.endpoints })
  })
  afterAll(async () => {
    client?.close()
    await cluster?.stop()
  })

  function create(service: string, options: Partial<CoordinatorOptions> = {}): Coordinator {
    const prefix = expect.getState().currentTestName!.replace(/\W/g, '')
    const instance = `i${count++}`
    const app = new Coordinator({
      service,
      instance,
      prefix,
      client,
      ...options,
    })
    cleanups.push(() => app.close({ timeoutMs: 2_000 }))
    return app
  }

  /** Starts an instance that takes shards. By default, it returns the body, as long as it is the owner. */
  async function serve(listener?: RequestListener, name?: string) {
    const app = create('worker')
    const tenants = app.shards('tenants')
    const echo: RequestListener = async (request, reply) => {
      if (!tenants.owned(request.url!.slice(1))) reply.writeHead(421).end('not here')
      else reply.end(`${app.instance} ${await text(request)}`)
    }
    const server = createServer(listener ?? echo).listen(0, '127.0.0.1')
    await app.register({ server, name })
    await tenants.add(['acme'])
    tenants.run(() => {})
    return { app, server }
  }

  test('no POST fails or arrives twice while instances join and close', async () => {
    const names = Array.from({ length: 12 }, (_, i) => `t${i}`)
    const handled: string[] = []
    const start = async () => {
      const { app } = await serve(async (request, reply) => {
        const body = await text(request)
        const isOwner = app.shards('tenants').owned(request.url!.slice(1)) !== undefined
        if (isOwner) handled.push(body)
        reply.writeHead(isOwner ? 200 : 421).end(body)
      })
      return app
    }
    const [web, workers, sent] = [create('web'), [await start()], [] as string[]]
    await workers[0]!.shards('tenants').add(names)
    let isDeployed = false
    const load = names.map(async (name) => {
      while (!isDeployed) {
        const body = `${sent.length}`
        sent.push(body)
        const options = { method: 'POST', body, shard: { ...shard, name } }
        const response = await web.fetch(`http://worker/${name}`, options)
        expect([response.status, await response.text()]).toEqual([200, body])
      }
    })
    const deploy = async () => {
      for (let i = 0; i < 4; i++) {
        const app = await start()
        workers.push(app)
        await waitFor('a share', () => names.some((name) => app.shards('tenants').owned(name)))
        if (i > 0) await workers.shift()!.close()
      }
    }
    await Promise.all([...load, deploy().finally(() => (isDeployed = true))])
    expect(handled.sort()).toEqual(sent.sort())
  })

  const post = (body: unknown) => ({ method: 'POST', body, duplex: 'half' }) as RequestInit
  const form = new FormData()
  form.set('a', 'payload')

  test.each<[string, () => [string | Request, RequestInit]]>([
    ['a string', () => ['http://worker/', post('payload')]],
    ['a form', () => ['http://worker/', post(form)]],
    ['a Request', () => [new Request('http://worker/', post('payload')), {}]],
  ])(
    'sends %s to the same owner until it takes it, and leaves no 421 open',
    async (_, createArguments) => {
      let [refused, open] = [0, 0]
      await serve(async (request, reply) => {
        const body = await text(request)
        if (refused++ >= 5) return void reply.end(body)
        open++
        reply.on('close', () => open--)
        reply.writeHead(421).write('never ends')
      })
      const [input, options] = createArguments()
      expect(await (await create('web').fetch(input, { ...options, shard })).text()).toContain(
        'payload',
      )
      await waitFor('the end of the unused responses', () => open === 0)
    },
  )

  test('sends a large body again if the owner has responded before it read it', async () => {
    let refused = 0
    await serve(async (request, reply) => {
      if (refused++ < 5) reply.writeHead(421).end()
      else reply.end(`${(await text(request)).length}`)
    })
    const response = await create('web').fetch('http://worker/', {
      ...post('a'.repeat(8e6)),
      shard,
    })
    expect(await response.text()).toBe('8000000')
  })

  test('returns the 421 for a stream, and after a POST that has had its effect', async () => {
    const seen: string[] = []
    await serve((request, reply) => {
      seen.push(request.url!)
      reply.writeHead(request.url === '/pay' ? 303 : 421, { location: '/receipt' }).end('no')
    })
    const web = create('web')
    const streamed = await web.fetch('http://worker/up', {
      ...post(new Blob(['a']).stream()),
      shard,
    })
    expect([streamed.status, await streamed.text(), seen]).toEqual([421, 'no', ['/up']])
    const paid = await web.fetch('http://worker/pay', { ...post('a'), redirect: 'follow', shard })
    expect([paid.status, seen.filter((url) => url === '/pay')]).toEqual([421, ['/pay']])
  })

  test('backs off from an owner that keeps responding with 421, until waitMs or the signal', async () => {
    let requests = 0
    const { server } = await serve((_, reply) => reply.writeHead(421).end(`${requests++}`))
    const web = create('web')
    await web.resolve('worker', { shard })
    await expect(web.fetch('http://worker/', { shard, waitMs: 500 })).rejects.toThrow(
      /within 500 ms: the shard is moving, and its owner 'i\d+' responds with 421/,
    )
    expect(requests).toBeLessThan(12)
    const controller = new AbortController()
    server.on('request', () => requests > 14 && controller.abort(new Error('enough')))
    const request = new Request('http://worker/', { ...post('a'), signal: controller.signal })
    await expect(web.fetch(request, { shard })).rejects.toThrow('enough')
  })

  test('a POST waits for the successor of an owner that refuses connections', async () => {
    const [web, first] = [create('web'), await serve()]
    await web.resolve('worker', { shard })
    const second = await serve()
    await once(first.server.close(), 'close')
    await expect(web.fetch('http://worker/acme', { shard, waitMs: 50 })).rejects.toThrow(
      /accepts no connection/,
    )
    const response = web.fetch('http://worker/acme', { ...post('a'), shard })
    await first.app.close()
    expect(await (await response).text()).toBe(`${second.app.instance} a`)
  })

  test('ignores the circuit breaker, and does not trip it', async () => {
    const { app } = await serve((_, reply) => reply.writeHead(503).end())
    const web = create('web')
    await web.resolve('worker', { shard })
    await serve()
    const send = async (count: number, options = {}) => {
      const statuses: number[] = []
      while (statuses.length < count)
        statuses.push((await web.fetch('http://worker/', options)).status)
      return statuses
    }
    await waitFor('the other instance', async () => (await send(1))[0] === 421)
    expect(app.shards('tenants').owned('acme')).toBeDefined()
    expect(await send(20, { shard })).toEqual(Array(20).fill(503))
    expect((await send(2)).sort()).toEqual([421, 503])
    expect((await send(30)).slice(-4)).toEqual(Array(4).fill(421))
    expect(await send(1, { shard })).toEqual([503])
  })

  test('reaches the owner under a registered name with capitals', async () => {
    const { app } = await serve(undefined, 'OutBox')
    const response = await create('web').fetch('http://OutBox/acme', { shard })
    expect(await response.text()).toBe(`${app.instance} `)
  })

  test('needs to read the shards, and says how to get that permission', async () => {
    const { app } = await serve()
    await create('web').resolve('worker', { shard })
    const read = (folder: string) => ['read', { prefix: `${app.prefix}/${folder}/` }] as const
    const users = [
      await addUser(client, 'old', [read('services')]),
      await addUser(client, 'new', [read('services'), read('shards')]),
    ]
    await enableAuth(client)
    const root = connect({ endpoints: cluster.endpoints, auth: ROOT })
    const [old, renewed] = users.map((auth, i) =>
      create(`web${i}`, {
        client: undefined,
        endpoints: cluster.endpoints,
        clientOptions: { auth },
      }),
    )
    try {
      await expect(old!.fetch('http://worker/acme', { shard })).rejects.toMatchObject({
        code: 'permission-denied',
        message: expect.stringContaining('Run `conclave credentials` again'),
      })
      expect((await renewed!.resolve('worker', { shard })).id).toBe(app.instance)
    } finally {
      await removeAuth(root).finally(() => root.close())
    }
  })
})
