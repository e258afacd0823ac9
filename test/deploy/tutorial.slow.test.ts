/**
 * Runs the commands and programs of docs/operations/tutorial.md, from the installed package, on a laptop and
 * three servers. Then renews certificates under load, and restores that cluster without its disks.
 */

import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { Packed, runProgram } from '../support/packed.js'
import { getRegistryEnvironment } from '../support/processes/environment.js'
import type { Background, Host } from '../support/processes/host.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools, REGISTRY } from '../support/skip.js'
import { findPostgres } from '../support/tools/find-tool.js'
import { createHosts, HOST_TOOLS } from './hosts.js'

jest.setTimeout(300_000)

const tutorial = readFileSync('docs/operations/tutorial.md', 'utf8')
const readBlocks = (page: string, language: string) =>
  [...page.matchAll(new RegExp(`^\`\`\`${language}\\b.*\n([^]*?)^\`\`\``, 'gm'))].map(
    ([, text]) => text!,
  )
const [installation, ...blocks] = readBlocks(tutorial, 'sh').map((block) =>
  block.trim().split('\n'),
)
const isForServers = (command: string) => command.endsWith('# on each machine')

const AS_ORDERS = 'node --env-file=conclave-cluster/credentials/orders/conclave.env'
const AS_ROOT = '. conclave-cluster/admin/env.sh &&'

/** Prints its ticks, its tokens, and every call that fails. Half of its calls open a connection. */
const LOAD = `import { connect } from 'conclave'
import { Coordinator } from 'conclave/recipes'
const app = new Coordinator({ service: 'orders', clientOptions: { timeoutMs: 30_000 } })
const onTick = ({ scheduledMs }) => console.log('tick', scheduledMs)
await app.schedule('beat', '* * * * * *', onTick, { catchUp: 'all' })
const repeat = async (call) => {
  for (;;) await call().catch((error) => console.log('failed', error.message))
}
repeat(() => app.lock('load', ({ fencingToken }) => console.log('token', fencingToken), { waitMs: 30_000 }))
for (let i = 0; ; i++) {
  const endpoints = [app.client.endpoints[i % 3]]
  const client = connect({ endpoints, timeoutMs: 30_000, connectTimeoutMs: 30_000, retry: { attemptsMax: 1 } })
  await client.kv.get('conclave/services/x').then(() => console.log('connected', i), (error) => console.log('failed', error.message))
  client.close()
}`

/** Takes a lock of the service that its first argument names. With a second one, it keeps the lock. */
const LOCK = `import { Coordinator } from 'conclave/recipes'
const app = new Coordinator({ service: process.argv[2], releaseOn: 'exit', ttlSeconds: 600 })
console.log(await app.lock('a', { waitMs: 30_000 }).then(() => 'locked', (error) => error.code))
if (!process.argv[3]) process.exit()`

/** Writes rising numbers through the first two members, and prints each outcome. */
const WRITER = `import { setTimeout } from 'node:timers/promises'
import { connect } from 'conclave'
const { kv } = connect({ endpoints: ['https://a:2379', 'https://b:2379'], timeoutMs: 30_000, retry: { attemptsMax: 1 } })
for (let i = 0; ; await setTimeout(100))
  await kv.put('conclave/config/orders/count', String(++i)).then(() => console.log('wrote', i), (error) => console.log('failed', error.message))`

const readNumbers = (kind: string, ...programs: Background[]) =>
  programs.flatMap((program) =>
    [...program.output().matchAll(new RegExp(`^${kind} (\\d+)\n`, 'gm'))].map(([, n]) => Number(n)),
  )

function waitForMore(program: Background, kind: string, count: number): Promise<void> {
  const goal = readNumbers(kind, program).length + count
  return program.waitFor(`${count} × ${kind}`, () => readNumbers(kind, program).length >= goal)
}

const postgres = findPostgres()

describeWithTools({ ...REGISTRY, ...HOST_TOOLS, postgres }, 'three servers', () => {
  let directory: string
  let laptop: Host
  let servers: Host[] = []

  /** The hosts cannot reach the registry, so the commands for npm run outside of them. */
  async function install(project: string, prefix: string): Promise<void> {
    const packed = await Packed.make()
    await packed.remove()
    const run = async (command: string) => {
      const env = getRegistryEnvironment()
      const output = await runProgram('sh', ['-ec', command], {
        cwd: project,
        env,
        timeout: 240_000,
      })
      expect([command, output.code === 0 || output]).toEqual([command, true])
    }
    const [init, build, pack, add, path] = installation!
    expect([build, pack, path]).toEqual([
      'npm ci --prefix ../conclave',
      'npm pack ../conclave',
      'export PATH="$PWD/node_modules/.bin:$PATH"',
    ])
    copyFileSync(packed.tarball, join(project, basename(packed.tarball)))
    const onServers = blocks.flat().find(isForServers)!
    await run(`${init} && ${add}`)
    await run(onServers.replace('sudo ', '').replace('/usr/local', prefix))
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-hosts-'))
    chmodSync(directory, 0o755)
    const [project, prefix] = [join(directory, 'project'), join(directory, 'prefix')]
    mkdirSync(project)
    await install(project, prefix)
    for (const code of readBlocks(tutorial, 'js'))
      writeFileSync(join(project, /^\/\/ (\S+)/.exec(code)![1]!), code)
    const [readme] = readBlocks(readFileSync('README.md', 'utf8'), 'js')
    for (const [name, code] of Object.entries({ readme, load: LOAD, lock: LOCK, writer: WRITER }))
      writeFileSync(join(project, `${name}.mjs`), code!)
    ;[laptop, ...servers] = await createHosts(directory, prefix, ['a', 'b', 'c'])
    const tools = dirname(postgres!)
    Object.assign(laptop.env, {
      WORKING_DIRECTORY: project,
      PATH: `${project}/node_modules/.bin:${process.env['PATH']}:${tools}`,
      ...{ PGHOST: '127.0.0.1', PGUSER: 'postgres', LC_ALL: 'C' },
    })
    await laptop.run(`install -d -o nobody /run/postgresql && cd /run/postgresql
      setpriv --reuid nobody sh -ec "${tools}/initdb -D data -U postgres -A trust -N
        ${tools}/pg_ctl -D data -l log --wait start"`)
  })
  afterAll(async () => {
    await Promise.all([laptop, ...servers].map((host) => host?.remove()))
    rmSync(directory, { recursive: true, force: true })
  })

  test("the tutorial's commands succeed, and the total rises without a gap", async () => {
    const totals: number[] = []
    for (const command of blocks.flat().filter((one) => !isForServers(one))) {
      if (command.endsWith('# reports the job')) {
        // It is a warning at first, and an error once a tick is late.
        const report = /failed with [13]:.*\[jobs\] orders\/invoices.*No running instance/s
        await expect(laptop.run(command)).rejects.toThrow(report)
        continue
      }
      if (!command.endsWith('# Ctrl-C ends it')) {
        await laptop.run(command.includes('--restore') ? `echo y | ${command}` : command)
        continue
      }
      const service = laptop.start(command.replace(/#.*/, ''))
      await waitForMore(service, 'total', 1)
      await service.end('INT')
      totals.push(...readNumbers('total', service))
      expect(service.output()).not.toMatch(/warn|error/i)
    }
    expect(totals).toEqual(totals.map((_, i) => i + 1))
    expect(totals.length).toBeGreaterThanOrEqual(3)
    for (const server of servers)
      expect(await server.run('cat /var/log/conclave.log')).not.toMatch(
        /unrecognized|no effect|without TLS/,
      )
  })

  test("the README's service runs unchanged with its own credentials", async () => {
    const service = laptop.start(`${AS_ORDERS} readme.mjs`)
    await service.waitFor('its work', (text) => /leads/.test(text) && /order 7 locked/.test(text))
    const report = await laptop.run(`${AS_ROOT} conclave doctor -w json --skip disk,clocks`)
    expect(JSON.parse(report).findings).toEqual([])
    await service.end('INT')
    expect(service.output()).not.toMatch(/warn|error/i)
  })

  test("it is refused another service's locks, and nothing works without credentials", async () => {
    expect(await laptop.run(`${AS_ORDERS} lock.mjs billing`)).toBe('permission-denied\n')
    const files = 'conclave-cluster/credentials/orders'
    const get = `conclave get a --endpoints https://a:2379 --cacert ${files}/ca.pem`
    const certificate = `--cert ${files}/cert.pem --key ${files}/key.pem`
    await expect(laptop.run(`${get} --command-timeout 2s`)).rejects.toThrow(/certificate/)
    await expect(laptop.run(`${get} ${certificate}`)).rejects.toThrow(/user name is empty/)
    const curl = `curl --silent --fail --noproxy '*' --cacert ${files}/ca.pem ${certificate}`
    expect(await laptop.run(`${curl} https://a:2379/version`)).toContain('etcdserver')
    for (const url of ['https://a:2380/version', 'http://a:2381/metrics'])
      await expect(laptop.run(`${curl} ${url}`)).rejects.toThrow(/failed with/)
    const asOperator = laptop.run('ssh a cat /etc/conclave/key.pem')
    await expect(asOperator).rejects.toThrow(/Permission denied/)
  })

  test('the lock of a killed process is free long before its TTL', async () => {
    const holder = laptop.start(`${AS_ORDERS} lock.mjs orders keep`)
    await holder.waitFor('the lock', (text) => text === 'locked\n')
    // The member learns that the lease ends with the process shortly after it has granted it.
    await waitFor('the lifeline', async () => {
      const metrics = servers.map((one) =>
        one.run("curl -s --noproxy '*' http://127.0.0.1:2381/metrics"),
      )
      return /^conclave_lifelines 1$/m.test((await Promise.all(metrics)).join(''))
    })
    await holder.end('KILL')
    expect(await laptop.run(`${AS_ORDERS} lock.mjs orders`)).toBe('locked\n')
  })

  test('certificates are renewed under load, without a restart or a failed call', async () => {
    const readState = () =>
      Promise.all(
        servers.map(async (server) => ({
          pid: await server.run('cat /run/conclave.pid'),
          served:
            await server.run(`cd /etc/conclave && curl --silent --noproxy '*' --output /dev/null \\
            --cacert ca.pem --cert cert.pem --key key.pem --write-out '%{certs}' https://localhost:2379/health`),
        })),
      )
    const before = await readState()
    await laptop.run(`${AS_ROOT} conclave cron rm orders/invoices --yes`)
    const load = laptop.start(`${AS_ORDERS} load.mjs`)
    await waitForMore(load, 'connected', 3)
    await laptop.run('conclave certs renew --days 500 && sh conclave-cluster/deploy.sh')
    await waitForMore(load, 'connected', 6)
    await waitForMore(load, 'token', 10)
    await load.end('KILL')
    expect(load.output().match(/^(?!tick|token|connected).+/gm)).toBeNull()
    for (const [i, { pid, served }] of (await readState()).entries()) {
      expect(pid).toBe(before[i]!.pid)
      const renewed = await laptop.run(`cat conclave-cluster/members/${'abc'[i]}/cert.pem`)
      expect([served.includes(renewed), before[i]!.served.includes(renewed)]).toEqual([true, false])
    }
  })

  test('while a member is cut off, deploy.sh restarts no other, and no write fails', async () => {
    const route = (verb: string) =>
      servers[2]!.run(`for i in 2 3; do ip route ${verb} blackhole 10.57.0.$i; done`)
    const readPids = () => Promise.all(servers.map((one) => one.run('cat /run/conclave.pid')))
    const before = await readPids()
    await route('add')
    const put = `${AS_ROOT} conclave put --endpoints https://a:2379,https://b:2379 --command-timeout 30s`
    await waitFor('a leader', () => laptop.run(`${put} count 0`).then(Boolean, () => false))
    const writer = laptop.start(`${AS_ORDERS} writer.mjs`)
    await waitForMore(writer, 'wrote', 1)
    await laptop.run("sed -i 's/COUNT=24/COUNT=48/' conclave-cluster/members/*/conclave.env")
    await expect(laptop.run('sh conclave-cluster/deploy.sh')).rejects.toThrow(
      /stopped before restarting a.*c cannot serve requests/,
    )
    await waitForMore(writer, 'wrote', 1)
    await writer.end('KILL')
    expect(writer.output()).not.toContain('failed')
    expect(await readPids()).toEqual(before)

    await route('del')
    await waitFor('the member', () =>
      servers[2]!
        .run("curl -fs --noproxy '*' http://127.0.0.1:2381/readyz")
        .then(Boolean, () => false),
    )
    await laptop.run('sh conclave-cluster/deploy.sh')
    expect((await readPids()).filter((pid) => before.includes(pid))).toEqual([])
    const stored = await laptop.run(
      `${AS_ROOT} conclave get conclave/config/orders/count --print-value-only`,
    )
    expect(Number(stored)).toBeGreaterThanOrEqual(readNumbers('wrote', writer).at(-1)!)
  })

  test('after all disks are lost, the last backup is restored: tokens rise, and no tick runs twice', async () => {
    const first = laptop.start(`${AS_ORDERS} load.mjs`)
    await waitForMore(first, 'tick', 1)
    // A member whose folder has no backup of this hour takes one when it starts.
    await servers[1]!.run(
      'rm /var/backups/conclave/*/* && /usr/local/bin/systemctl restart conclave',
    )
    const listBackups = async (server: Host) =>
      (await server.run('ls /var/backups/conclave/*')).match(/^.*\.db$/gm) ?? []
    await waitFor('the backup', async () => (await listBackups(servers[1]!)).length > 0)
    const backupMs = Date.now()
    await first.waitFor('later ticks', () => readNumbers('tick', first).at(-2)! > backupMs)
    await first.end('KILL')
    for (const server of servers)
      await server.run(
        'kill -KILL $(cat /run/conclave.pid) && rm -r /var/lib/conclave /etc/conclave',
      )

    const restore = (answer: string, file = '') =>
      laptop.run(`echo ${answer} | sh conclave-cluster/deploy.sh --restore ${file}`)
    await expect(restore('')).rejects.toThrow(/nothing was changed/)
    await expect(restore('y', 'lock.mjs')).rejects.toThrow(/not a usable snapshot/)
    // Neither an older file with the same revision, a damaged one, nor one of another cluster wins.
    const names = (await Promise.all(servers.map(listBackups))).flat()
    const toOrder = (name: string) =>
      name.replace(/^.-(\w+)-r(\d+).*/, (_, time, revision) => revision.padStart(20) + time)
    const newest = names.reduce((a, b) => (toOrder(a) >= toOrder(b) ? a : b))
    await servers[2]!.run(`cd /var/backups/conclave/* && mkdir ../earlier
      cp "$(ls | head -n 1)" ${newest.replace(/^.-2\d/, 'c-19')}
      cp c-19* ../earlier/c-20990101T000000Z-r4000000000000000.db
      echo damaged >c-20990101T000000Z-r4000000000000000.db && chown -R conclave ..`)
    expect(await restore('y')).toContain(`Restoring ${newest}.`)
    const second = laptop.start(`${AS_ORDERS} load.mjs`)
    await waitForMore(second, 'token', 1)
    await second.waitFor(
      'a new tick',
      () => readNumbers('tick', second).at(-1)! > readNumbers('tick', first).at(-1)!,
    )
    await second.end('KILL')
    for (const kind of ['tick', 'token']) {
      const numbers = readNumbers(kind, first, second)
      expect(numbers.filter((number, i) => number <= (numbers[i - 1] ?? 0))).toEqual([])
    }
  })

  test('a machine that has lost its disk starts again once its member has been replaced', async () => {
    await servers[2]!.run('kill -KILL $(cat /run/conclave.pid) && rm -r /var/lib/conclave')
    await expect(laptop.run('sh conclave-cluster/deploy.sh')).rejects.toThrow(
      /has run before.*c is not ready/s,
    )
    const [id] = /^\w+(?=, started, c,)/m.exec(await laptop.run(`${AS_ROOT} conclave member list`))!
    // The cluster refuses changes until its members have been connected for five seconds.
    for (const change of [`remove ${id}`, 'add c --peer-urls https://c:2380'])
      await waitFor(change, () =>
        laptop.run(`${AS_ROOT} conclave member ${change}`).then(Boolean, () => false),
      )
    await laptop.run('sh conclave-cluster/deploy.sh')
    await laptop.run(`${AS_ROOT} conclave user get orders --endpoints https://c:2379`)
  })

  test('a missing or foreign file replaces nothing, and CRLF changes nothing', async () => {
    const readFiles = () => servers[0]!.run('cat /etc/conclave/*.pem')
    const before = await readFiles()
    await laptop.run(
      `cd conclave-cluster/members && : >b/cert.pem && sed -i 's/$/\\r/' a/*.pem a/host`,
    )
    await expect(laptop.run('sh conclave-cluster/deploy.sh')).rejects.toThrow(
      /b\/cert.pem.*Nothing was installed/s,
    )
    expect(await servers[1]!.run('cat /etc/conclave/cert.pem')).toContain('END CERTIFICATE')
    await laptop.run('conclave init --hosts a,b,c --for systemd --dir other')
    await expect(laptop.run('sh other/deploy.sh')).rejects.toThrow(
      /key of another member.*files of a b c/s,
    )
    expect(await readFiles()).toBe(before)
  })
})
