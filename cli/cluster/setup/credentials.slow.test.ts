/** `conclave credentials` against a member with the settings of `conclave init`, and against etcd. */

import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import { type Client, connect } from '../../../client/index.js'
import { Coordinator, Inspector } from '../../../recipes/index.js'
import { type Server, startServer } from '../../../server/start-server.js'
import { initCluster } from '../../../test/support/cluster-folder.js'
import { etcdServer, ProcessCluster } from '../../../test/support/processes/process-cluster.js'
import { testWithTools } from '../../../test/support/skip.js'
import { findEtcd } from '../../../test/support/tools/find-tool.js'
import { runInProcess } from '../../../test/support/tools/own-command.js'
import { applyEnvFile } from '../../members/proc/env-file.js'
import { parseServerCommand } from '../../members/server/server-options.js'

const ALL_FLAGS = ['--queue=mails', '--topic=news', '--shared=stock', '--shared-jobs']

let folder: string
let server: Server
const cleanups: (() => unknown)[] = []
const warnings: string[] = []

beforeAll(async () => {
  folder = await initCluster('--hosts=localhost', '--for=systemd')
  // As on a machine, the member sees a new revocation list only after a deployment.
  const files = join(folder, '..', 'installed')
  cpSync(join(folder, 'members', 'localhost'), files, { recursive: true })
  const settings = readFileSync(join(files, 'conclave.env'), 'utf8')
    .replace(/localhost:2379|localhost:2380|127.0.0.1:2381/g, '127.0.0.1:0')
    .replace(/^ETCD_(BACKUP|LISTEN_METRICS).*/gm, '')
    .replaceAll('/etc/conclave', files)
  const { options } = parseServerCommand([], applyEnvFile(settings, {}))
  server = await startServer({ ...options, storage: 'memory', bcryptCost: 4 })
  await server.ready()
})
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
  warnings.length = 0
})
afterAll(() => server.stop())

const attempt = (...args: string[]) =>
  runInProcess(['credentials', ...args, `--dir=${folder}`, `--endpoints=${server.clientUrls}`], {
    env: { CONCLAVE_USER: 'of:another-cluster' },
  })

async function credentials(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await attempt(...args)
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout
}

const readVariables = (name: string) =>
  applyEnvFile(readFileSync(join(folder, 'credentials', name, 'conclave.env'), 'utf8'), {})

function connectWith(env: NodeJS.ProcessEnv, endpoints = server.clientUrls): Client {
  const warn = (line: string) => warnings.push(line)
  const log = { debug() {}, info() {}, warn, error: warn }
  const client = connect({ env, endpoints, log, timeoutMs: 30_000 })
  cleanups.push(() => client.close())
  return client
}

function startService(service: string, client = connectWith(readVariables(service))): Coordinator {
  const app = new Coordinator({ service, client })
  cleanups.push(() => app.close({ timeoutMs: 5_000 }))
  return app
}

const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error) => error.code,
  )

/** Makes every call that takes a name and a scope. */
async function useNames(app: Coordinator, name: string | string[], scope: { shared?: boolean }) {
  await app.lock(name, () => {}, scope)
  const { id } = await app.hold(name, { ...scope, ttlSeconds: 60 })
  const hold = (await app.findHold(name, id, scope))!
  await hold.renew().then(() => hold.release())
  await new Promise((led, fail) => app.lead(name, () => led(0), scope).on('error', fail))

  await app.once(name, () => 1, { ...scope, keepMs: 60_000 })
  await app.rwLock(name, scope).write.using(() => {})
  await app.semaphore(name, { ...scope, limit: 2 }).using(() => {})
  await app.limiter(name, { ...scope, limit: 100, intervalMs: 1_000 }).acquire()
  const config = app.config(name, { ...scope, default: 0 })
  await Promise.all([1, 2, 3].map(() => config.update((value) => value! + 1)))
}

async function useEverything(app: Coordinator): Promise<void> {
  await app.register({ port: 80, address: '10.0.0.1' })
  for (const name of ['stock', ['stock', '7']]) {
    await useNames(app, name, {})
    await useNames(app, name, { shared: true })
  }
  for (const shared of [false, true])
    await new Promise((ran, fail) => app.schedule('job', new Date(), ran, { shared }).catch(fail))
  for (const name of ['mails', ['mails', 'eu']]) {
    const queue = app.queue<string>(name)
    await queue.enqueue('hello', { id: 'a', delayMs: 1 })
    await new Promise((handled) => queue.consume(handled))
  }
  await app.topic('news').publish(1)
  expect(await app.health()).toMatchObject({ status: 'up' })
  await app.close()
}

test('a service can make every call without a warning', async () => {
  expect(await credentials('orders', ...ALL_FLAGS)).toContain('Created the user orders')
  await useEverything(startService('orders'))
  expect(warnings).toEqual([])
})

test('it cannot touch the keys of a service with a similar name, or names that it was not given', async () => {
  await credentials('shop', '--queue=mails', '--shared=stock')
  const { kv, auth } = connectWith(readVariables('shop'))
  const scoped = ['locks', 'leaders', 'cron', 'once', 'semaphores', 'limiters', 'config']
  const keys = [
    ...scoped.flatMap((kind) =>
      ['shop2/a', 'sho/a', '@shared/stock2/a', '@shared/stock-2'].map((path) => `${kind}/${path}`),
    ),
    ...['cron/@shared/jobs/stock', 'queues/mails2/a', 'queues/mail/a', 'topics/mails/a', 'other'],
  ]
  for (const key of keys.map((path) => `conclave/${path}`))
    for (const call of [kv.get(key), kv.put(key, '')].map(outcomeOf))
      expect([key, await call]).toEqual([key, 'permission-denied'])
  expect(await outcomeOf(kv.get('conclave/services/billing/1'))).toBe('ok')
  expect(await outcomeOf(kv.put('conclave/services/billing/1', ''))).toBe('permission-denied')
  expect(await outcomeOf(auth.users.list())).toBe('permission-denied')
})

test('a second run gives the permissions for shards to a user that lacks them', async () => {
  await credentials('older')
  const { kv } = connectWith(readVariables('older'))
  const tryAll = () =>
    Promise.all(
      [
        kv.put('conclave/shards/older/a/added', ''),
        kv.get('conclave/shards/billing/a/added'),
        kv.put('conclave/shards/older2/a/added', ''),
      ].map(outcomeOf),
    )
  const denied = 'permission-denied'
  expect(await tryAll()).toEqual(['ok', 'ok', denied])
  const shards = ['--write=conclave/shards/older/', '--read=conclave/shards/']
  await credentials('older', '--revoke', ...shards)
  expect(await tryAll()).toEqual([denied, denied, denied])
  expect(await credentials('older')).toContain('+ read conclave/shards/*')
  expect(await tryAll()).toEqual(['ok', 'ok', denied])

  await credentials('older', '--revoke', ...shards, '--read=conclave/services/')
  await credentials('older')
  expect(await tryAll()).toEqual(['ok', denied, denied])
})

test('two services share a queue and a lock, and a second run adds to a running service', async () => {
  await credentials('sender', '--shared=stock')
  await credentials('mailer', '--queue=letters,other', '--shared=stock')
  const [sender, mailer] = [startService('sender'), startService('mailer')]
  const lock = await sender.lock('stock', { shared: true })
  expect(await outcomeOf(mailer.lock('stock', { shared: true, waitMs: 0 }))).toBe('busy')
  expect(await outcomeOf(sender.queue('letters').enqueue(1))).toBe('permission-denied')
  const before = readVariables('sender')
  expect(await credentials('sender', '--queue=letters')).toContain('Updated the user sender')
  expect(readVariables('sender')).toEqual(before)
  mailer.queue<number>('letters').consume(({ value }) => value + 1)
  expect(await sender.queue('letters').run(1)).toBe(2)
  await lock.release()

  await credentials('sender', '--revoke', '--queue=letters')
  expect(await outcomeOf(sender.queue('letters').enqueue(1))).toBe('permission-denied')
  await sender.lock('stock', () => {}, { shared: true })
})

test('a prefix may end in the star that the command prints, and other stars get a warning', async () => {
  await credentials('starred', '--read=colors/*', '--write=sizes/*,odd/**')
  const { kv } = connectWith(readVariables('starred'))
  const write = (key: string) => outcomeOf(kv.put(key, ''))
  expect(await outcomeOf(kv.get('colors/a'))).toBe('ok')
  expect([await write('sizes/a'), await write('odd/*')]).toEqual(['ok', 'ok'])
  expect(await write('odd/a')).toBe('permission-denied')

  // Releases up to 0.5 have granted `odd/*` with its star.
  await credentials('starred', '--write=both/**,both/*')
  await credentials('starred', '--revoke', '--write=odd/*,sizes/*,both/*')
  for (const key of ['odd/*', 'sizes/a', 'both/*', 'both/a'])
    expect(await write(key)).toBe('permission-denied')

  for (const flag of ['--write=*', '--read=a/*/b', '--queue=mail*'])
    expect((await attempt('starred', flag)).stderr).toContain('is no wildcard')
  expect(await write('anything')).toBe('permission-denied')
})

test('a refused registration names the permission that allows it', async () => {
  await credentials('shop')
  const app = startService('shop')
  const register = () => app.register({ name: 'shop-admin', port: 80, address: '10.0.0.1' })
  const error = await register().catch((error) => error)
  expect(error.code).toBe('permission-denied')
  await credentials('shop', ...error.message.match(/<user> (.*?)`/)[1].split(' '))
  await register()
})

test('a login as a user without a password is refused for good, and writes nothing', async () => {
  await credentials('guesser')
  const { kv } = connectWith({ ...readVariables('guesser'), CONCLAVE_USER: 'root' })
  const refusal = { code: 'unauthenticated', transient: false, outcomeUnknown: false }
  await expect(kv.put('a', '')).rejects.toMatchObject(refusal)
})

test('a viewer sees all services, and stays read-only', async () => {
  await credentials('watched')
  await startService('watched').lock('a')
  await credentials('ops', '--viewer')
  await credentials('ops', '--read=/skydns/')
  const client = connectWith(readVariables('ops'))
  expect((await new Inspector(client).locks()).items.map(({ name }) => name)).toContain('watched/a')
  expect(await outcomeOf(client.kv.get('/skydns/a'))).toBe('ok')
  expect(await outcomeOf(client.kv.put('conclave/locks/ops/a/1', ''))).toBe('permission-denied')
})

test('--revoke locks out a running service, and its old files stay useless after a new run', async () => {
  await credentials('leaked')
  const old = { ...readVariables('leaked') }
  const read = (name: string) => readFileSync(old[`CONCLAVE_${name}`]!)
  const tls = { ca: read('CACERT'), cert: read('CERT'), key: read('KEY') }
  const running = connectWith(old)
  await running.kv.put('conclave/config/leaked/a', '1')
  await credentials('leaked', '--revoke')
  expect(existsSync(join(folder, 'credentials', 'leaked'))).toBe(false)
  expect(await outcomeOf(running.kv.get('conclave/config/leaked/a'))).toBe('unauthenticated')

  await credentials('leaked')
  await startService('leaked').lock('a', () => {})
  for (const auth of [
    false,
    { username: 'leaked', password: old['CONCLAVE_PASSWORD']! },
  ] as const) {
    const client = connect({ endpoints: server.clientUrls, tls, auth, env: {} })
    cleanups.push(() => client.close())
    expect(await outcomeOf(client.lease.grant(5))).toBe('unauthenticated')
  }
})

test('the folder decides the password, as after a restore that has brought back an older one', async () => {
  await credentials('restored', '--mount-path=/etc/my service')
  const { CONCLAVE_PASSWORD: password, CONCLAVE_KEY: key } = readVariables('restored')
  expect(key).toBe('/etc/my service/key.pem')
  const root = connectAsRoot()
  await root.auth.users.changePassword('restored', 'older')
  expect((await attempt('restored')).stderr).toContain('had another password')
  await root.auth.users.delete('restored')
  await credentials('restored')
  expect(readVariables('restored')).toMatchObject({
    CONCLAVE_PASSWORD: password,
    CONCLAVE_KEY: key,
  })
})

test.each(['..', 'a b:c', 'bücher', "it's", '$HOME'])(
  'the service %s gets a folder of its own',
  async (name) => {
    const [, path] = /are in .*credentials.(.*)\.\n/.exec(await credentials(name))!
    await startService(name, connectWith(readVariables(path!))).lock('a', () => {})
  },
)

test.each([
  [[], 'needs the name of one service'],
  [['a', 'b'], 'needs the name of one service'],
  [['root', '--revoke'], 'cannot be named root'],
  [['@shared'], 'cannot be named @shared'],
  [['a/b'], "must not contain '/'"],
  [['a\nb'], 'without quotation marks and control characters'],
  [['orders', '--revoke', '--queue='], 'must not be empty'],
  [['orders', '--revoke', '--queue=unknown'], 'has none of these permissions'],
  [['unknown', '--revoke'], 'there is no user unknown'],
  [['unknown', '--new-password'], 'there is no user unknown'],
  [['orders', '--revoke', '--new-password'], 'writes no files'],
  [['orders', '--revoke', '--mount-path=/a'], 'writes no files'],
  [['orders', '--viewer'], 'is a service and may write'],
  [['unknown', '--viewer', '--queue=a'], 'may only read'],
])('%j is refused', async (args, message) => {
  await credentials('orders')
  const { code, stderr } = await attempt(...args)
  expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)])
  expect(existsSync(join(folder, 'credentials', 'unknown'))).toBe(false)
})

const etcd = findEtcd()

testWithTools({ etcd }, 'without a folder it prints the variables, also for etcd', async () => {
  const cluster = await ProcessCluster.start(1, {
    server: etcdServer(etcd!),
    flags: ['--bcrypt-cost=4'],
  })
  cleanups.push(() => cluster.stop())
  const endpoints = cluster.members.map(({ endpoint }) => endpoint)
  const conclave = (...args: string[]) => runInProcess([...args, `--endpoints=${endpoints}`])
  await conclave('user', 'add', 'root:secret')
  await conclave('auth', 'enable')
  expect((await conclave('credentials', 'orders')).stderr).toContain('--user root')
  const { stdout } = await conclave('credentials', 'orders', '--user=root:secret')
  const again = await conclave('credentials', 'orders', '--user=root:secret', ...ALL_FLAGS)
  expect(again).toMatchObject({
    code: 0,
    stdout: '',
    stderr: expect.stringContaining('keeps its password'),
  })
  await useEverything(startService('orders', connectWith(applyEnvFile(stdout, {}), endpoints)))
})

test('limits stay until they are changed, and du and doctor show their use', async () => {
  await credentials('small', '--write=small/', '--max-bytes=0.25MiB', '--max-leases=30')
  await credentials('small', '--max-keys=100', '--max-leases=default')
  await credentials('small')
  const env = { ...readVariables('small'), CONCLAVE_ENDPOINTS: `${server.clientUrls}` }
  const client = connectWith(env)
  for (let i = 0; i < 100; i++) await client.kv.put(`small/${i}`, '')
  expect(await outcomeOf(client.kv.put('small/more', ''))).toBe('no-space')
  const du = await runInProcess(['du', 'small/'], { env })
  expect(du.stdout).toMatch(/of 262 kB +100 of 100 +\d+ of 100000 +small\n$/)
  const doctor = await runInProcess(['doctor'], { env })
  expect(doctor.stdout).toContain('error [space] small: user at 100% of its limit on keys')
  await credentials('small', '--revoke')
  await credentials('small', '--write=small/')
  await connectWith(readVariables('small')).kv.put('small/more', '')
})

test.each([
  ['--revoke --viewer', 'not a viewer'],
  ['--revoke --prefix=other', 'none of these permissions'],
  ['--revoke --max-keys=100', '--max-keys=default'],
  ['--max-bytes=much', 'such as'],
  ['--max-bytes=0', 'at least 65536'],
])('%s leaves a service as it is', async (flags, message) => {
  await credentials('kept')
  expect((await attempt('kept', ...flags.split(' '))).stderr).toContain(message)
  await startService('kept').lock('order', () => {})
})

const connectAsRoot = () =>
  connectWith(
    applyEnvFile(readFileSync(join(folder, 'admin/env.sh'), 'utf8').replace(/.*/, ''), {}),
  )

/** Returns the roles of a user, each with its permissions. */
async function readAccess(name: string) {
  const { users, roles } = connectAsRoot().auth
  return Promise.all((await users.get(name)).roles.map((role) => roles.get(role)))
}

describe('advice mends its problem, and changes nothing else', () => {
  test.each(['its own prefix', 'a role that an operator wrote'])(
    'the refusal for a limit, to a user with %s',
    async (kind) => {
      const name = kind.replaceAll(' ', '-')
      const { users, roles } = connectAsRoot().auth
      await credentials('lender')
      let env = { ...readVariables('lender'), CONCLAVE_USER: name, CONCLAVE_PASSWORD: 'p' }
      if (kind === 'its own prefix') {
        await credentials(name, '--prefix=staging', `--write=${name}/`)
        env = readVariables(name) as typeof env
      } else {
        await users.add(name, 'p')
        await roles.add(name)
        await roles.grant(name, 'readwrite', { prefix: `${name}/` })
        await users.grantRole(name, name)
      }
      const withoutLimits = async () =>
        (await readAccess(name)).filter(({ permissions }) => permissions.length > 0)
      const before = await withoutLimits()
      await attempt(name, '--max-bytes=65536')
      const put = () => connectWith(env).kv.put(`${name}/a`, Buffer.alloc(100_000))
      const refusal = await put().catch(({ message }) => message)
      const [, advice] = /`conclave credentials (.*?)`/.exec(refusal)!
      const { stdout, stderr } = await attempt(...advice!.split(' '), '1MiB')
      expect(stdout + stderr).toContain('unchanged.\nIts limit on bytes is now 1048576.')
      await put()
      expect(await withoutLimits()).toEqual(before)
    },
  )

  test.each(['lost', 'foreign'])('the message about %s files', async (name) => {
    await credentials(name, '--prefix=staging', '--queue=mails', '--max-keys=500')
    const [before, path] = [await readAccess(name), join(folder, 'credentials', name)]
    if (name === 'foreign') {
      const other = await initCluster('--hosts=localhost', '--for=systemd')
      cpSync(join(other, 'admin/cert.pem'), join(path, 'cert.pem'))
    } else rmSync(path, { recursive: true })
    const { stderr } = await attempt(name)
    if (stderr.includes(`move ${path} away`)) rmSync(path, { recursive: true })
    expect(await credentials(name, ...stderr.match(/--[a-z-]+/g)!)).toContain('unchanged')
    await connectWith(readVariables(name)).kv.put('staging/queues/mails/a', '')
    expect(await readAccess(name)).toEqual(before)
  })

  test('the refusal of a name that could be under two prefixes', async () => {
    await credentials('twice', '--prefix=a')
    await credentials('twice', '--prefix=b')
    expect((await attempt('twice', '--queue=q')).stderr).toContain(
      'a and b: choose one with --prefix',
    )
    expect((await credentials('twice', '--queue=q', '--prefix=b')).match(/^ {2}[+-].*/gm)).toEqual([
      '  + read and write b/queues/q/*',
      '  + read and write b/queues/q,*',
    ])
  })

  test('the refusal of a permission that was granted in another way', async () => {
    await credentials('writer', '--write=w/', '--read=w/a/')
    const { stderr } = await attempt('writer', '--revoke', '--read=w/')
    expect(stderr).toContain('nothing was changed: it may read and write w/*.')
    expect(await credentials('writer', '--revoke', '--read=w/a/')).toContain(
      '  - read w/a/*\nwriter may still read and write w/*',
    )
    expect(await credentials('writer', '--revoke', '--write=w/,typo/')).toBe(
      'Took the permissions from writer.\n  - read and write w/*\nwriter had no permission to read and write typo/*.\n',
    )
  })
})
