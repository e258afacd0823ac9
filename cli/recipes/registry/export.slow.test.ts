/** The exporter on a store in this process. */

import dns from 'node:dns'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import type { Client } from '../../../client/index.js'
import { cleanups } from '../../../test/support/cleanups.js'
import { ReplaceableStore } from '../../../test/support/client/replaceable-store.js'
import { waitFor } from '../../../test/support/processes/process-cluster.js'
import { isDnsLabel } from '../../core/input/dns-label.js'
import { replaceFile } from '../../core/replace-file.js'
import type { ExportFlags } from './commands.js'
import { exportServices } from './export-command.js'
import { toLabel } from './names.js'

let store: ReplaceableStore
let client: Client
let folder: string
let file: string

const { lookup } = dns
// The hosts are made up, so the probes of vanished instances get no result.
jest
  .spyOn(dns, 'lookup')
  .mockImplementation(((host: string, ...rest: [never, never]) =>
    isIP(host) ? lookup(host, ...rest) : undefined) as never)

beforeEach(async () => {
  store = await ReplaceableStore.start()
  client = store.connect({ log: silentLog })
  folder = mkdtempSync(join(tmpdir(), 'conclave-export-'))
  file = join(folder, 'targets.json')
  cleanups.push(
    () => store[Symbol.asyncDispose](),
    () => rmSync(folder, { recursive: true }),
  )
})

function startExporter(flags: Partial<ExportFlags> = {}) {
  const lines: string[] = []
  const record = (line: string) => void lines.push(line)
  const own = store.connect({ log: { ...silentLog, info: record, warn: record } })
  const defaults = { prefix: 'conclave', corednsPath: '/skydns', corednsTtl: 5, protect: 600_000 }
  const all = { ...defaults, coredns: 'svc', traefik: true, traefikRootKey: 'traefik', ...flags }
  const controller = new AbortController()
  const running = exportServices(own, all, controller.signal)
  const stop = () => {
    controller.abort()
    return running
  }
  cleanups.push(() => stop().catch(() => {}))
  const waitForLog = (text: string) => waitFor(text, () => lines.join().includes(text))
  return { running, stop, waitForLog }
}

/** Registers `<service>/<id>`, by default with the id as its host. */
function put(path: string, fields: object = {}) {
  const value = JSON.stringify({ Addr: `${path.split('/')[1]}:80`, ...fields })
  return client.kv.put(`conclave/services/${path}`, value)
}

const remove = (path: string) => client.kv.delete(`conclave/services/${path}`)

async function read(prefix: string, pattern: RegExp): Promise<string[]> {
  const { kvs } = await client.kv.getAll({ prefix })
  return kvs.flatMap((kv) => pattern.exec(kv.text())?.[0] ?? []).sort()
}

const readDnsHosts = () => read('/skydns/', /(?<="host":")[^"]+/)
const readTraefikHosts = () => read('traefik/', /(?<=\/\/)\w+/)
const readTargets = () => JSON.parse(readFileSync(file, 'utf8')) as { targets: [string] }[]

async function waitForList(list: () => Promise<string[]>, expected: string): Promise<void> {
  const isEqual = async () => (await list().catch(() => undefined))?.join(' ') === expected
  await waitFor(expected, isEqual, 20_000).catch(async () =>
    expect((await list()).join(' ')).toBe(expected),
  )
}

async function waitForHosts(expected: string): Promise<void> {
  await waitForList(readDnsHosts, expected)
  await waitForList(readTraefikHosts, expected)
}

const waitForTargets = (expected: string) =>
  waitForList(
    async () =>
      readTargets()
        .map(({ targets }) => targets[0].slice(0, -3))
        .sort(),
    expected,
  )

test('writes each format', async () => {
  const meta = { 'rack.id': '7', __address__: 'other:1' }
  await put('x/1', {
    Addr: '[2001:db8::1]:443',
    protocol: 'https',
    weight: 0.5,
    version: '2',
    meta,
  })
  await put('db/1', { Addr: 'db.example:5432', protocol: 'tcp' })
  const { waitForLog } = startExporter({ coredns: 'SVC.internal.', prometheus: file })
  for (const name of ['CoreDNS', 'Traefik', 'Prometheus']) await waitForLog(`Exporting for ${name}`)
  const { kvs } = await client.kv.getAll({ all: true })
  const records = kvs.filter((kv) => !kv.keyString.startsWith('conclave/'))
  expect(records.map((kv) => `${kv.keyString.replace(/-\w{6}-\w{16}/, '')} ${kv.text()}`)).toEqual([
    '/skydns/internal/svc/db/conclave {"host":"db.example","port":5432,"weight":100,"ttl":5}',
    '/skydns/internal/svc/x/conclave {"host":"2001:db8::1","port":443,"weight":50,"ttl":5}',
    'traefik/http/services/x/loadBalancer/passHostHeader T',
    'traefik/http/services/x/loadBalancer/servers/conclave/url https://[2001:db8::1]:443',
  ])
  expect(records.filter(({ lease }) => lease !== 0n)).toEqual([])
  expect(readTargets()[1]).toEqual({
    targets: ['[2001:db8::1]:443'],
    labels: {
      service: 'x',
      __scheme__: 'https',
      __meta_conclave_id: '1',
      __meta_conclave_version: '2',
      __meta_conclave_protocol: 'https',
      __meta_conclave_metadata_rack_id: '7',
      __meta_conclave_metadata___address__: 'other:1',
    },
  })
})

test('gives Traefik weights only while those of a service differ', async () => {
  const waitForWeights = (expected: string) =>
    waitForList(() => read('traefik/', /^\d+$/), expected)
  await put('x/a', { weight: 2 })
  await put('x/b', { weight: 2 })
  await put('x/standby', { weight: 0 })
  await put('x/tcp', { protocol: 'tcp' })
  await put('y/c')
  const first = startExporter()
  await waitForList(readTraefikHosts, 'a b c')
  expect(await read('traefik/', /^\d+$/)).toEqual([])
  await put('x/d', { weight: 0.5 })
  await waitForWeights('200 200 50')
  await put('x/d', { weight: 0.5, status: 'draining' })
  await waitForWeights('')
  await put('x/b')
  await waitForWeights('100 200')
  await first.stop()
  await put('x/a')
  startExporter()
  await waitForWeights('')
  await waitForList(readTraefikHosts, 'a b c')
})

test('exports instances that are up and valid, and those with weight 0 as a last resort', async () => {
  for (const status of ['starting', 'draining', 'down']) await put(`x/${status}`, { status })
  for (const host of ['0.0.0.0', 'a%zz', 'a@b', 'a..b', 'a'.repeat(64)]) await put(`x/${host}`)
  await client.kv.put('conclave/services/x/broken', '{')
  await put('x/standby', { weight: 0 })
  const { waitForLog } = startExporter()
  await waitForHosts('standby')
  await waitForLog("Skipped 'conclave/services/x/a%zz'")
  await put('x/a')
  await waitForHosts('a')
  await put('x/a', { status: 'draining' })
  await waitForHosts('standby')
  await put('x/standby', { status: 'down' })
  await waitForHosts('')
})

test('keeps the instances of a service that vanish together, until another one is up', async () => {
  await Promise.all([put('x/a'), put('x/b')])
  startExporter({ prometheus: file })
  await waitForHosts('a b')
  await client.kv.delete({ prefix: 'conclave/services/' })
  await put('y/c')
  await waitForHosts('a b c')
  await waitForTargets('a b c')
  await put('x/d')
  await waitForHosts('c d')
  await waitForTargets('c d')
})

test('removes a last instance after the protection, also if it vanished before the start', async () => {
  await Promise.all([put('x/a'), put('y/b')])
  const first = startExporter({ prometheus: file, protect: 300 })
  await waitForHosts('a b')
  await remove('x/a')
  await waitForHosts('b')
  await waitForTargets('b')
  await first.stop()
  await remove('y/b')
  startExporter({ prometheus: file, protect: 300 })
  await waitForHosts('')
  await waitForTargets('')
})

test('a start removes the instances that have left, unless their whole service is gone', async () => {
  await Promise.all([put('x/a'), put('x/b'), put('y/c')])
  const first = startExporter({ prometheus: file })
  await waitForHosts('a b c')
  await waitForTargets('a b c')
  await first.stop()
  await Promise.all([remove('x/a'), remove('y/c')])
  startExporter({ prometheus: file })
  await waitForHosts('b c')
  await waitForTargets('b c')
  await put('y/d')
  await waitForHosts('b d')
  await waitForTargets('b d')
})

test('puts its records back after a deletion, and into a store that was replaced', async () => {
  await put('x/a')
  startExporter()
  await waitForHosts('a')
  await client.kv.delete({ all: true })
  await waitForHosts('a')
  await store.replace()
  await waitForHosts('a')
  await put('x/b')
  await waitForHosts('b')
})

test("leaves other writers' keys alone, and skips a service that would break them", async () => {
  await client.kv.put('/skydns/svc/x/conclave-1', '{"host":"manual"}')
  await client.kv.put('traefik/http/services/x/loadBalancer/servers/0/url', 'http://manual')
  await client.kv.put('other/services/x/1', '{"Addr":"other:80"}')
  await Promise.all([put('x/a'), put('db/b')])
  const { waitForLog } = startExporter({ protect: 0 })
  startExporter({ prefix: 'other', protect: 0 })
  await waitForHosts('a b manual other')
  const conflicts = ['/skydns/svc/db', 'traefik/http/services/DB/weighted/services/0/name']
  for (const key of conflicts) await client.kv.put(key, '')
  await remove('x/a')
  await waitForHosts('manual other')
  await waitForLog("the key '/skydns/svc/db' already defines that name")
  for (const key of conflicts) await client.kv.delete(key)
  await waitForHosts('b manual other')
})

test("keeps a service without instances defined for Traefik, and yields to others' keys", async () => {
  const services = client.namespace('traefik/http/services/').kv
  const readSettings = async () =>
    (await services.getAll({ all: true })).kvs
      .filter(({ keyString }) => /passHostHeader/i.test(keyString))
      .map((kv) => `${kv.keyString.split('/')[0]}=${kv.text()}`)
  await services.put('own/loadBalancer/passHostHeader', 'false')
  await Promise.all([put('own/a'), put('x/b'), put('y/c'), put('z/d', { status: 'starting' })])
  startExporter({ protect: 0 })
  await waitForHosts('a b c')
  await services.delete('x/loadBalancer/passHostHeader')
  await waitForList(readSettings, 'own=false x=T y=T z=T')
  await client.kv.delete({ prefix: 'conclave/services/' })
  await waitForHosts('')
  expect(await readSettings()).toEqual(['own=false', 'x=T', 'y=T', 'z=T'])
  await services.delete('x/loadBalancer/passHostHeader')
  for (const name of ['own', 'y']) await services.put(`${name}/weighted/services/0/name`, 'x')
  await services.put('z/LoadBalancer/PassHostHeader', 'false')
  await waitForList(readSettings, 'own=false z=false')
})

test('gives each service a valid label of its own', () => {
  const names = ['my-shop', 'My-Shop', 'my shop', 'my.shop', 'my_shop', '7', 'any', 'ü', '-']
  const all = [...names, toLabel('my shop'), 'a'.repeat(64), `${'a'.repeat(48)}.b`]
  const labels = all.map(toLabel)
  expect(new Set(labels).size).toBe(all.length)
  expect(labels.filter((label) => all.includes(label))).toEqual(['my-shop', toLabel('my shop')])
  expect(labels.filter((label) => !isDnsLabel(label))).toEqual([])
})

test('refuses a zone or a file that cannot work, and a file with other contents', async () => {
  writeFileSync(file, '[{"targets":["mine:80"]}]')
  const refusals: [Partial<ExportFlags>, string][] = [
    [{ coredns: 'a/b' }, '--coredns must be a zone'],
    [{ traefikRootKey: '/' }, '--traefik-root-key must name a prefix'],
    [{ prometheus: 'targets' }, 'must end in .json'],
    [{ prometheus: join(folder, 'missing/a.json') }, 'could not write'],
    [{ prometheus: file }, 'contents that the exporter did not write'],
  ]
  for (const [flags, message] of refusals)
    await expect(startExporter(flags).running).rejects.toThrow(message)
  expect(readTargets()).toEqual([{ targets: ['mine:80'] }])
})

test('a slow writer does not replace a newer file', async () => {
  const isReplaced = await replaceFile(file, async () => {
    expect(await replaceFile(file, async () => ['newer'])).toBe(true)
    return ['older']
  })
  expect(isReplaced).toBe(false)
  expect(readFileSync(file, 'utf8')).toBe('newer')
  expect(readdirSync(folder)).toEqual(['targets.json'])
})
