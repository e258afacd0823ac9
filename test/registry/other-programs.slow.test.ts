/** Runs CoreDNS, Traefik and Prometheus with the settings in docs/operations/other-programs.md. */

import { Resolver } from 'node:dns/promises'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from '@jest/globals'
import { request } from 'undici'
import { silentLog } from '../../client/host/log.js'
import { Coordinator } from '../../recipes/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { startSecuredCluster } from '../support/cluster-folder.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { testWithTools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'
import { createFolder, Program, startConclave } from './programs.js'

const PAGE = readFileSync('docs/operations/other-programs.md', 'utf8')
const NAMES = ['coredns', 'traefik', 'prometheus', 'python3'] as const
const tools = Object.fromEntries(
  NAMES.map((name) => [name, findTool(name, `${name.toUpperCase()}_BIN`)]),
) as Record<(typeof NAMES)[number], string>

/** Both servers take an address and a port, and respond with the address. */
const PYTHON_SERVER = `
import socketserver, sys
from http.server import BaseHTTPRequestHandler
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(sys.argv[1].encode())
socketserver.ThreadingTCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()`
const NODE_SERVER = `
import { createServer } from 'node:http'
import { Coordinator } from 'conclave/recipes'
const [, address, port] = process.argv
const server = createServer((_, response) => response.end(address)).listen(port, address)
await new Coordinator({ service: 'billing' }).closeOnSignals().register({ server })`

/** Starts a member with the certificates of `conclave init`, and the users of the page. */
async function startStore() {
  const lines = ['credentials billing', ...PAGE.match(/(?<=^conclave )credentials .*/gm)!]
  const { cluster, tls, toVariables } = await startSecuredCluster(1, lines)
  cleanups.push(() => cluster.stop())
  const client = connectPatiently({ endpoints: cluster.endpoints, tls, log: silentLog })
  cleanups.push(() => client.close())
  return { cluster, client, toVariables }
}

/** Starts the three programs. Returns functions that ask each of them for the instances. */
async function startReaders(toVariables: (user: string) => NodeJS.ProcessEnv, folder: string) {
  const [dnsPort, webPort, apiPort, upstreamPort] = await findFreePorts(4)
  const configure = (heading: string, more = '') => {
    const section = PAGE.split(/^### /m).find((one) => one.startsWith(heading))!
    const variables = toVariables(heading === 'Traefik' ? 'traefik' : 'coredns')
    const settings = /^```\w+\n(.*?)^```/ms
      .exec(section)![1]!
      .replace(/\b[abc]:2379/g, new URL(variables['CONCLAVE_ENDPOINTS']!).host)
      .replace('PASSWORD', variables['CONCLAVE_PASSWORD']!)
      .replace(':53 {', `:${dnsPort} {\n  bind 127.0.0.1`)
      .replace('0.0.0.0:80', `127.0.0.1:${webPort}`)
      .replaceAll('/etc/conclave', dirname(variables['CONCLAVE_CERT']!))
      .replace('/var/lib/conclave', folder)
      .replace('/etc/resolv.conf', `127.0.0.1:${upstreamPort}`)
    // A second server, with the zone `outside.test`, stands for the machine's resolver.
    const upstream = settings
      .replace(`:${dnsPort} {`, `:${upstreamPort} {`)
      .replace('svc.internal', 'outside.test')
      .replace(/forward .*/, '')
    const path = join(folder, `${heading}.yaml`)
    writeFileSync(path, settings + (heading === 'CoreDNS' ? upstream : more))
    return path
  }
  const offline = 'global: { checkNewVersion: false, sendAnonymousUsage: false }'
  // No server of the test is behind the other services, so Prometheus must not scrape them.
  const onlyBilling =
    '    relabel_configs: [{ source_labels: [service], regex: billing, action: keep }]'
  const programs = [
    [tools.coredns, '-conf', configure('CoreDNS')],
    [tools.traefik, '--configFile', configure('Traefik', offline)],
    [
      tools.prometheus,
      `--config.file=${configure('Prometheus', onlyBilling)}`,
      `--storage.tsdb.path=${join(folder, 'data')}`,
      `--web.listen-address=127.0.0.1:${apiPort}`,
      '--log.level=error',
    ],
  ].map((argv) => new Program(argv))
  const resolver = new Resolver({ timeout: 1_000, tries: 1 })
  resolver.setServers([`127.0.0.1:${dnsPort}`])
  const askTraefik = async () => {
    const headers = { host: 'billing.example.com' }
    const { statusCode, body } = await request(`http://127.0.0.1:${webPort}`, { headers })
    const text = await body.text()
    return statusCode === 200 ? text : `status ${statusCode}`
  }
  const askPrometheus = async () => {
    const response = await fetch(`http://127.0.0.1:${apiPort}/api/v1/targets`)
    const { data } = (await response.json()) as {
      data: { activeTargets: { labels: { instance: string } }[] }
    }
    return data.activeTargets.map(({ labels }) => labels.instance.split(':')[0]!)
  }
  const lists = {
    CoreDNS: () => resolver.resolve4('billing.svc.internal'),
    Traefik: () => Promise.all(Array.from({ length: 6 }, askTraefik)),
    Prometheus: askPrometheus,
  }
  /** Waits until each program has exactly these addresses. */
  const waitForAddresses = async (addresses: string[], names = Object.keys(lists)) => {
    for (const name of names as (keyof typeof lists)[]) {
      let found: string[] = []
      await waitFor(`${addresses} in ${name}`, async () => {
        found = [...new Set(await lists[name]().catch((error) => [`${error}`]))].sort()
        return found.join() === addresses.join()
      }).catch(({ message }) => {
        throw new Error(`${message}, which has ${found}: ${programs.map(({ output }) => output)}`)
      })
    }
  }
  return { resolver, askTraefik, waitForAddresses }
}

testWithTools(
  { ...tools, Linux: process.platform === 'linux' },
  'three programs follow two instances through a kill, a deploy and restarts, with TLS and users',
  async () => {
    const { cluster, client, toVariables } = await startStore()
    const folder = createFolder()
    for (const [, key, value] of PAGE.matchAll(/^conclave put (\S+) '?(.*?)'?$/gm))
      await client.kv.put(key!, value!)
    const exportLine = /^conclave (services export .*)$/m.exec(PAGE)![1]!
    const startExporter = () =>
      startConclave(exportLine.replace('/var/lib/conclave', folder), toVariables('exporter'))
    const exporter = startExporter()
    const readers = await startReaders(toVariables, folder)
    const { resolver, askTraefik, waitForAddresses } = readers
    const [port] = await findFreePorts(1)
    const startPython = (address: string) => {
      const line = `register --service billing --address ${address} --port ${port} --drain 10m --`
      const argv = [tools.python3, '-c', PYTHON_SERVER, address, `${port}`]
      return startConclave(line, toVariables('billing'), ...argv)
    }
    const startNode = (address: string) => {
      const argv = [process.execPath, '--input-type=module', '-e', NODE_SERVER, address, `${port}`]
      return new Program(argv, toVariables('billing'))
    }

    // Services whose names and addresses the programs would reject, and a name of the operator's.
    const careless = {
      'Billing/1': '127.0.0.9',
      '7/0': '127.0.0.9',
      'a.b@c d/[0]': '127.0.0.9',
      'billing/typo': '%zz',
      'six/1': '[::1]',
      'named/1': 'db.svc.internal',
      'hosted/1': 'db.outside.test',
      'db/1': '127.0.0.9',
    }
    await client.kv.put('/skydns/internal/svc/db', '{"host":"127.0.0.8"}')
    await client.kv.put('/skydns/test/outside/db', '{"host":"127.0.0.7"}')
    for (const [key, host] of Object.entries(careless))
      await client.kv.put(
        `conclave/services/${key}`,
        JSON.stringify({ Addr: `${host}:${port}`, weight: 0.5 }),
      )

    const python = startPython('127.0.0.2')
    const node = startNode('127.0.0.3')
    await waitForAddresses(['127.0.0.2', '127.0.0.3'])
    const record = { port, weight: 50 }
    expect(await resolver.resolveSrv('billing.svc.internal')).toMatchObject([record, record])
    expect(await resolver.resolve6('six.svc.internal')).toEqual(['::1'])
    expect(await resolver.resolve4('named.svc.internal')).toEqual(['127.0.0.8'])
    expect(await resolver.resolve4('db.svc.internal')).toEqual(['127.0.0.8'])
    expect(await resolver.resolve4('hosted.svc.internal')).toEqual(['127.0.0.7'])
    const firsts = new Set<string | undefined>()
    await waitFor('each address to come first', async () => {
      const [first] = await resolver.resolve4('billing.svc.internal')
      return firsts.add(first).size === 2
    })

    const readRecords = async () => ({
      dns: (await client.kv.getAll({ prefix: '/skydns/' })).kvs.map((kv) => kv.modRevision),
      traefik: (await client.kv.getAll({ prefix: 'traefik/' })).kvs.map((kv) => kv.modRevision),
      file: statSync(join(folder, 'targets.json')).ino,
    })
    const before = await readRecords()
    expect(await exporter.end('SIGTERM')).toBe(0)
    const restarted = startExporter()
    for (const name of ['CoreDNS', 'Traefik', 'Prometheus'])
      await restarted.waitForOutput(`Exporting for ${name}`)
    expect(await readRecords()).toEqual(before)

    // A deploy, under load.
    const responses = new Set<string>()
    let isLoaded = true
    const load = (async () => {
      while (isLoaded) responses.add(await askTraefik())
    })()
    cleanups.push(() => (isLoaded = false))
    const newPython = startPython('127.0.0.4')
    await waitForAddresses(['127.0.0.2', '127.0.0.3', '127.0.0.4'], ['CoreDNS', 'Traefik'])
    await waitFor('a response of each instance', () => responses.size >= 3)
    // The programs drop an instance while it drains, however long a busy machine takes for that.
    python.signal('SIGTERM')
    await waitForAddresses(['127.0.0.3', '127.0.0.4'])
    isLoaded = false
    await load
    expect([...responses].sort()).toEqual(['127.0.0.2', '127.0.0.3', '127.0.0.4'])
    await python.end('SIGKILL')

    // The programs log in again after a restart of the cluster.
    await cluster.restart(true)
    const last = startNode('127.0.0.5')
    await node.end('SIGTERM')
    await waitForAddresses(['127.0.0.4', '127.0.0.5'], ['CoreDNS', 'Traefik'])

    await newPython.end('SIGKILL')
    await waitForAddresses(['127.0.0.5'])
    const app = new Coordinator({ service: 'orders', client })
    cleanups.push(() => app.close())
    expect(await (await app.fetch('http://billing/')).text()).toBe('127.0.0.5')

    await last.end('SIGTERM')
    await waitForAddresses(['status 503'], ['Traefik'])
  },
)
