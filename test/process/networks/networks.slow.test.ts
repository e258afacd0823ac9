/** Three services of four instances under steady calls, each on a machine of its own. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { type Background, NAMESPACE_TOOLS } from '../../support/processes/host.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { testWithTools } from '../../support/skip.js'
import { findTool } from '../../support/tools/find-tool.js'
import { Lan, NETWORK } from './lan.js'

const NODE = `'${process.execPath}'`
const PROGRAMS = `${NODE} '${resolve('dist/test/process/networks/programs.js')}'`
const CONCLAVE = `${NODE} '${resolve('dist/server/cli/main.js')}'`
const HAPROXY = findTool('haproxy', 'HAPROXY_BIN')
const NGINX = findTool('nginx', 'NGINX_BIN')
const SERVICES = ['orders', 'users', 'billing'] as const
/** Numbers of machines. The instances have 10 and up. */
const [PROXY, CALLER, MEMBERS, DEAD_NAME_SERVER] = [2, 3, [4, 5, 6], 9] as const
const STORE = `env CONCLAVE_ENDPOINTS=http://host-${PROXY}.test:2379`
/** Calls to a service in which no instance may have three quarters. They take about 5 s. */
const WINDOW = 100
const WAIT_MS = 120_000

let directory: string
let lan: Lan
let caller: Background
const instances: { service: string; id: string; machine: number; process: Background }[] = []

async function startMember(n: number): Promise<Background> {
  const cluster = MEMBERS.map((one) => `m${one}=http://host-${one}.test:2380`)
  return (await lan.get(n)).start(`${CONCLAVE} server --name m${n} --data-dir '${directory}/m${n}' \
    --listen-client-urls http://${NETWORK}.${n}:2379 --advertise-client-urls http://${NETWORK}.${n}:2379 \
    --listen-peer-urls http://${NETWORK}.${n}:2380 --initial-advertise-peer-urls http://host-${n}.test:2380 \
    --initial-cluster ${cluster} --election-timeout 2000`)
}

/** Runs a command against one member. Returns undefined if it fails. */
function ask(n: number, command: string): Promise<string | undefined> {
  return lan.hub
    .run(`${CONCLAVE} --endpoints ${NETWORK}.${n}:2379 ${command}`)
    .catch(() => undefined)
}

/** The proxy checks no health, so it also sends new connections to a member without a leader. */
async function startProxy(): Promise<void> {
  const servers = MEMBERS.map((n) => `  server m${n} ${NETWORK}.${n}:2379\n`).join('')
  const timeouts = '  timeout connect 1s\n  timeout client 1h\n  timeout server 1h\n'
  writeFileSync(
    join(directory, 'haproxy.cfg'),
    `listen store\n  bind :2379\n  balance roundrobin\n${timeouts}${servers}`,
  )
  ;(await lan.get(PROXY)).start(`'${HAPROXY}' -db -n 200 -f '${directory}/haproxy.cfg'`)
}

/** Starts a reverse proxy on an instance's machine. Returns its port. */
async function startNginx(id: string, machine: number): Promise<number> {
  const file = join(directory, `nginx-${id}`)
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${file}.tmp;`,
  )
  writeFileSync(
    file,
    `daemon off; master_process off; pid ${file}.pid; events {}
    http { access_log off; ${paths.join(' ')}
      server { listen 8000; add_header instance ${id} always;
        location / { proxy_pass http://127.0.0.1:8080; proxy_set_header Host $host; } } }`,
  )
  ;(await lan.get(machine)).start(`'${NGINX}' -e stderr -c '${file}'`)
  return 8000
}

async function startInstance(service: string, machine = 10 + instances.length) {
  const id = `${service}-${instances.length}`
  const port = service === 'users' ? await startNginx(id, machine) : 8080
  const process = (await lan.get(machine)).start(
    `${STORE} ${PROGRAMS} serve ${service} ${id} ${port}`,
  )
  instances.push({ service, id, machine, process })
  return instances.at(-1)!
}

const listServed = (service: string): string[] =>
  caller.output().match(new RegExp(`(?<=^served ${service} ).*`, 'gm')) ?? []
const until = (label: string, isDone: () => boolean | Promise<boolean>) =>
  waitFor(label, isDone, WAIT_MS)
const untilServing = ({ service, id }: { service: string; id: string }) =>
  until(`a call to ${id}`, () => listServed(service).includes(id))

async function untilCalls(count: number): Promise<void> {
  const target = listServed('users').length + count
  await until(`${count} more calls`, () => listServed('users').length >= target)
}

async function isRegistered(ids: readonly string[]): Promise<boolean | undefined> {
  const keys = await ask(MEMBERS[0], 'get --prefix --keys-only conclave/services/')
  return keys === undefined ? undefined : ids.some((id) => keys.includes(`/${id}\n`))
}

testWithTools(
  {
    ...NAMESPACE_TOOLS,
    haproxy: HAPROXY,
    nginx: NGINX,
  },
  'requests reach the right instances, once and in fair shares, whatever the network does',
  async () => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-networks-'))
    lan = await Lan.create(directory)
    cleanups.push(async () => {
      await lan.remove()
      rmSync(directory, { recursive: true })
    })
    await lan.hub.start(`${PROGRAMS} names ${NETWORK}`).waitFor('the name server', Boolean)
    const members: Background[] = []
    for (const n of MEMBERS) members.push(await startMember(n))
    for (const n of MEMBERS) await until('the cluster', async () => !!(await ask(n, 'put a b')))
    await startProxy()
    for (let i = 0; i < 12; i++) await startInstance(SERVICES[i % 3]!)
    caller = (await lan.get(CALLER)).start(`${STORE} ${PROGRAMS} call ${SERVICES.join(' ')}`)
    for (const one of instances) await untilServing(one)
    const counted = SERVICES.map((service) => listServed(service).length)
    const find = (id: string) => instances.find((one) => one.id === id)!

    // A deploy, and a crash whose address passes to another service while the lease still lasts.
    await untilServing(await startInstance('orders'))
    await find('orders-0').process.end('INT')
    await find('orders-3').process.end('KILL')
    await untilCalls(10)
    await untilServing(await startInstance('billing', find('orders-3').machine))
    await untilServing(await startInstance('orders', find('orders-0').machine))

    // A machine dies, and three of four instances lose the store.
    const cutOff = ['users-1', 'users-4', 'users-7']
    await lan.switchOff(find('billing-2').machine)
    for (const id of cutOff) await lan.cut(find(id).machine, PROXY)
    await until(
      'the leases to end',
      async () => (await isRegistered([...cutOff, 'billing-2'])) === false,
    )
    await untilServing(await startInstance('orders', find('billing-2').machine))
    await untilCalls(WINDOW)
    expect(new Set(listServed('users').slice(-20)).size).toBe(4)
    for (const id of cutOff) await lan.heal(find(id).machine, PROXY)

    // A follower loses the other members for longer than the locks' leases last.
    const statuses = await Promise.all(MEMBERS.map((n) => ask(n, 'endpoint status')))
    const at = statuses.findIndex((status) => !status?.includes('true'))
    const [follower, others] = [MEMBERS[at]!, MEMBERS.filter((_, i) => i !== at)]
    for (const n of others) await Promise.all([lan.cut(follower, n), lan.cut(n, follower)])
    await untilCalls(3.2 * WINDOW)
    expect(caller.output()).not.toContain('lost a lock')
    await members[at]!.end('KILL')
    for (const n of others) await Promise.all([lan.heal(follower, n), lan.heal(n, follower)])

    // The first name server is down, so each lookup takes 5 s.
    for (const n of [...MEMBERS, 40]) {
      await lan.get(n)
      await lan.cut(n, DEAD_NAME_SERVER)
      await lan.setNameServers(n, [DEAD_NAME_SERVER, 1])
    }
    await startMember(follower)
    await untilServing(await startInstance('users', 40))
    await until('the member to return', async () => !!(await ask(follower, 'put a c')))

    expect(caller.output()).not.toMatch(/^failed users/m)

    const received = instances.flatMap(({ service, process }) =>
      (process.output().match(/^got .*/gm) ?? []).map((line) => `${service} ${line}`),
    )
    expect(received.filter((line) => !/^(\w+) got \1 \/\d+ ready$/.test(line))).toEqual([])
    expect(new Set(received).size).toBe(received.length)
    for (const [i, service] of SERVICES.entries()) {
      const served = listServed(service)
      for (let from = counted[i]!; from + WINDOW <= served.length; from += 10) {
        const window = served.slice(from, from + WINDOW)
        const most = Math.max(...window.map((id) => window.filter((one) => one === id).length))
        expect([service, most < 0.75 * WINDOW]).toEqual([service, true])
      }
    }
  },
  600_000,
)
