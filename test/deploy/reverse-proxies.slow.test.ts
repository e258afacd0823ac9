/** Runs nginx, HAProxy and Traefik with the settings in docs/operations/reverse-proxies.md. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from '@jest/globals'
import { Agent, request } from 'undici'
import { listenDashboard } from '../../cli/recipes/ui/listen-dashboard.js'
import { silentLog } from '../../client/host/log.js'
import { type ConnectOptions, connect } from '../../client/index.js'
import { SESSION_HEADER } from '../../dashboard/api/protocol.js'
import { Coordinator } from '../../recipes/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { enableUsers, ROOT } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { makeCertificates } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

const PAGE = readFileSync('docs/operations/reverse-proxies.md', 'utf8')
const PUBLIC_HOST = /--allow-host=(\S+)/.exec(PAGE)![1]!
const STREAM_MODULE = '/usr/lib/nginx/modules/ngx_stream_module.so'
const openssl = findTool('openssl', 'OPENSSL_BIN')

/** Writes a file in the proxy's directory, and returns its path. */
type Write = (name: string, content: string | Uint8Array) => string

/** By heading: writes the blocks of that section to files, and returns the proxy's arguments. */
const PROXIES: Record<string, (blocks: string[], write: Write) => string[]> = {
  'nginx with `stream`': ([stream], write) =>
    configureNginx(`load_module ${STREAM_MODULE}; ${stream}`, write),
  'nginx with `grpc_pass`'([http], write) {
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (one) => `${one}_temp_path ${one};`,
    )
    return configureNginx(`http { access_log off; ${paths.join(' ')} ${http} }`, write)
  },
  HAProxy: ([settings], write) => ['-db', '-n', '100', '-f', write('haproxy.cfg', settings!)],
  Traefik([settings, routes], write) {
    write('routes.yaml', routes!)
    const offline = 'global: { checkNewVersion: false, sendAnonymousUsage: false }'
    return ['--configFile', write('traefik.yaml', `${settings}${offline}`)]
  },
}

function configureNginx(settings: string, write: Write): string[] {
  const main = 'daemon off; master_process off; pid pid; error_log stderr; events {}'
  return ['-p', '.', '-e', 'stderr', '-c', write('nginx.conf', `${settings} ${main}`)]
}

/** Returns the code blocks under a heading, with other addresses and paths. */
function readBlocks(heading: string, replacements: Record<string, string>): string[] {
  const section = PAGE.split(/^## /m).find((one) => one.startsWith(heading))!
  return [...section.matchAll(/^```\w+\n(.*?)^```/gms)].map(([, block]) =>
    block!.replace(/[\d.]+:\d+|\/etc\/conclave/g, (found) => {
      expect(Object.keys(replacements)).toContain(found)
      return replacements[found]!
    }),
  )
}

function openClient(options: ConnectOptions) {
  const client = connect({ env: {}, log: silentLog, timeoutMs: 30_000, ...options })
  cleanups.push(() => client.close())
  return client
}

/** Starts a cluster with users, its dashboard, and the proxy in front of both. */
async function startBehindProxy(heading: string, program: string) {
  const cluster = await ProcessCluster.start(3, { flags: ['--bcrypt-cost=4'] })
  cleanups.push(() => cluster.stop())
  const { endpoints } = cluster
  await enableUsers({ endpoints })
  const dashboard = await listenDashboard(
    {
      client: openClient({ endpoints }),
      login: (auth) => openClient({ endpoints, auth }),
      hosts: [PUBLIC_HOST],
    },
    { host: '127.0.0.1', port: 0 },
  )
  const { directory, ca, issue, remove } = makeCertificates(openssl!)
  cleanups.push(() => dashboard.stop(), remove)
  const write: Write = (name, content) => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }
  write('proxy.pem.key', issue('proxy', 'IP:127.0.0.1,DNS:ops.example.com').key)
  const [grpc, web] = (await findFreePorts(2)).map((port) => `127.0.0.1:${port}`)
  const blocks = readBlocks(heading, {
    ...Object.fromEntries(endpoints.map((url, i) => [`10.0.0.${i + 1}:2379`, new URL(url).host])),
    '127.0.0.1:2390': new URL(dashboard.url).host,
    '0.0.0.0:2379': grpc!,
    '0.0.0.0:8443': web!,
    '/etc/conclave': directory,
  })
  const proxy = spawn(program, PROXIES[heading]!(blocks, write), { cwd: directory, env: {} })
  endWithParent(proxy)
  let output = ''
  for (const stream of [proxy.stdout, proxy.stderr]) stream.on('data', (text) => (output += text))
  const dispatcher = new Agent({ connect: { ca: Buffer.from(ca.cert) } })
  cleanups.push(
    () => proxy.kill('SIGKILL') && once(proxy, 'exit'),
    () => dispatcher.destroy(),
  )

  const visit = async (path: string, body?: object) => {
    const headers = {
      host: PUBLIC_HOST,
      origin: `https://${PUBLIC_HOST}`,
      [SESSION_HEADER]: 'none',
    }
    const post = body && { method: 'POST', body: JSON.stringify(body) }
    const response = await request(`https://${web}/${path}`, { dispatcher, headers, ...post })
    return { status: response.statusCode, text: await response.body.text() }
  }
  await waitFor("the dashboard's page", async () => {
    if (proxy.exitCode !== null) throw new Error(`${heading} has exited: ${output}`)
    return (await visit('').catch(() => undefined))?.status === 200
  })
  const client = openClient({ endpoints: `https://${grpc}`, tls: { ca: ca.cert }, auth: ROOT })
  return { cluster, client, visit }
}

for (const heading of Object.keys(PROXIES)) {
  const name = heading.split(' ')[0]!
  const program = findTool(name.toLowerCase(), `${name.toUpperCase()}_BIN`)
  const hasModules = !heading.includes('stream') || existsSync(STREAM_MODULE)
  const title = `${heading} passes a login and large writes, and survives the loss of a member`
  testWithTools({ [heading]: hasModules && program, openssl }, title, async () => {
    const { cluster, client, visit } = await startBehindProxy(heading, program!)
    expect(await visit('api/logIn', ROOT)).toMatchObject({ status: 200 })

    const app = new Coordinator({ service: 'orders', client, ttlSeconds: 30 })
    cleanups.push(() => app.close({ timeoutMs: 1_000 }))
    const lock = await app.lock('report')
    const versions: number[] = []
    const watcher = client.watch('key').on('put', ({ kv }) => versions.push(kv.version))
    await watcher.created
    const writeMany = () =>
      Promise.all(Array.from({ length: 200 }, () => client.kv.put('key', 'x'.repeat(10_000))))
    await client.kv.put('large', 'x'.repeat(1_200_000))
    await writeMany()

    await cluster.members[0]!.end('SIGKILL')
    await writeMany()
    await waitFor('all events', () => versions.length >= 400)
    expect(versions).toEqual(Array.from({ length: 400 }, (_, i) => i + 1))
    expect(lock.held).toBe(true)
  })
}
