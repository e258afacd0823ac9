/** Runs `conclave register` with real programs. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { Client } from '../../client/index.js'
import { Coordinator } from '../../recipes/index.js'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { enableUsers, ROOT, USER } from '../support/auth/enable-users.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { runInProcess } from '../support/tools/own-command.js'
import { startConclave } from './programs.js'

/** Prints the signals that it gets, and exits with 7 on SIGINT and SIGTERM. */
const SERVER = `
for (const name of ['SIGHUP', 'SIGINT', 'SIGTERM'])
  process.on(name, () => { console.log(name); if (name !== 'SIGHUP') process.exit(7) })
require('node:http').createServer((_, response) => response.end('hello'))
  .listen(process.argv[1], '127.0.0.1', () => console.log('listening', process.pid))`
const PREFIX = 'conclave/services/x/'

let cluster: ProcessCluster
let client: Client

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, { flags: ['--bcrypt-cost=4'] })
  await enableUsers({ endpoints: cluster.endpoints }, PREFIX)
  client = connectPatiently({ endpoints: cluster.endpoints, auth: ROOT, log: silentLog })
})

afterAll(async () => {
  client?.close()
  await cluster?.stop()
})

function register(flags: string, env: NodeJS.ProcessEnv = {}, ...argv: string[]) {
  const login = { CONCLAVE_USER: USER.username, CONCLAVE_PASSWORD: USER.password }
  const variables = { CONCLAVE_ENDPOINTS: cluster.endpoints.join(), ...login, ...env }
  // With this TTL, no test passes by waiting for the lease.
  return startConclave(`register --ttl 600 ${flags}`, variables, ...argv)
}

async function registerServer(flags = '--service x', env: NodeJS.ProcessEnv = {}) {
  const port = `${(await findFreePorts(1))[0]}`
  return register(`${flags} --port ${port} --`, env, process.execPath, '-e', SERVER, port)
}

async function readInstances() {
  const { kvs } = await client.kv.getAll({ prefix: PREFIX })
  return kvs.map((kv) => kv.json<{ status: string }>())
}

const waitForStatus = (status: string) =>
  waitFor(`'${status}'`, async () => (await readInstances()).map((i) => i.status).join() === status)

test('a Coordinator finds the program, which gets the signal and sets the exit code', async () => {
  const wrapper = await registerServer('--service x --drain 0s')
  const app = new Coordinator({ service: 'caller', client })
  cleanups.push(() => app.close())
  await waitForStatus('up')
  expect(await (await app.fetch('http://x/')).text()).toBe('hello')
  expect(await wrapper.end('SIGINT')).toBe(7)
  expect(wrapper.output).toMatch(/^listening \d+\nSIGINT\n$/)
  await waitForStatus('')
})

test('the drain ends by itself, and a program that SIGTERM kills gives the code 143', async () => {
  const [port] = await findFreePorts(1)
  const server = `require('node:net').createServer().listen(${port}, '127.0.0.1')`
  const flags = `--service x --port ${port} --drain 2s --`
  const wrapper = register(flags, {}, process.execPath, '-e', server)
  await waitForStatus('up')
  expect(await wrapper.end('SIGTERM')).toBe(143)
  await waitForStatus('')
})

test('during the drain, only SIGHUP reaches the program, and a later signal kills it', async () => {
  const wrapper = await registerServer('--service x --drain 10m')
  await waitForStatus('up')
  wrapper.signal('SIGTERM')
  await waitForStatus('draining')
  wrapper.signal('SIGHUP')
  await wrapper.waitForOutput('SIGHUP')
  const timer = setInterval(() => wrapper.signal('SIGTERM'), 100)
  cleanups.push(() => clearInterval(timer))
  await wrapper.ended
  expect(wrapper.output).not.toContain('SIGTERM')
  await waitForStatus('')
})

test('a sidecar is up only while its checks pass', async () => {
  let [status, checks] = [503, 0]
  const server = createServer((request, response) => {
    if (request.url === '/healthz') checks++
    response.writeHead(status).end()
  }).listen(0, '127.0.0.1')
  cleanups.push(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const sidecar = register(
    `--service x --port ${port} --health-path /healthz --health-interval 20ms --drain 0s ` +
      '--instance one --service-version 1.2 --weight 0.5 --metadata zone=a --metadata q=a=b',
  )
  await waitFor('failed checks', () => checks > 5)
  await waitForStatus('starting')
  for (const next of [200, 500, 200]) {
    status = next
    await waitForStatus(next === 200 ? 'up' : 'down')
  }
  const fields = { Addr: `127.0.0.1:${port}`, id: 'one', version: '1.2', weight: 0.5 }
  expect(await readInstances()).toMatchObject([{ ...fields, meta: { zone: 'a', q: 'a=b' } }])
  expect(await sidecar.end('SIGTERM')).toBe(0)
  await waitForStatus('')
})

test('the death of the program removes the instance, and sets the exit code', async () => {
  const wrapper = await registerServer()
  await Promise.all([waitForStatus('up'), wrapper.waitForOutput('\n')])
  process.kill(Number(/listening (\d+)/.exec(wrapper.output)![1]), 'SIGKILL')
  expect(await wrapper.ended).toBe(137)
  await waitForStatus('')
})

test('a kill removes the instance, and stops the program', async () => {
  const wrapper = await registerServer()
  await waitForStatus('up')
  await wrapper.end('SIGKILL')
  expect(wrapper.output).toContain('SIGTERM')
  await waitForStatus('')
})

test('the program starts in an outage, is registered after it, and stops in the next', async () => {
  const [member] = cluster.members
  await member!.end()
  const wrapper = await registerServer('--service x --drain 0s')
  await wrapper.waitForOutput('listening')
  member!.start()
  await waitForStatus('up')
  await member!.pause()
  cleanups.push(
    () => client.kv.delete({ prefix: PREFIX }),
    () => member!.signal('SIGCONT'),
  )
  expect(await wrapper.end('SIGTERM')).toBe(7)
})

test.each([
  ['--service y', {}, 1, /permission denied.*readwrite on the prefix 'conclave\/services\/y\/'/],
  ['--service x', { CONCLAVE_PASSWORD: 'wrong' }, 2, /register 'x': .*authentication failed/],
  ['--service x', { CONCLAVE_USER: '' }, 1, /user name is empty. Set CONCLAVE_USER/],
])('a refusal stops the program: %s %j', async (flags, env, code, message) => {
  const wrapper = await registerServer(flags, env)
  expect(await wrapper.ended).toBe(code)
  expect(wrapper.output).toMatch(message)
})

test('a missing program is an error', async () => {
  const wrapper = register(`--service x --port ${await findFreePorts(1)} -- no-such-program`)
  expect(await wrapper.ended).toBe(127)
  expect(wrapper.output).toContain('cannot run "no-such-program"')
})

test.each([
  ['--service x', /needs --service and --port/],
  ['--service x --port 0', /must be from 1 to 65535/],
  ['--service a/b --port 1', /must not contain '\/'/],
  ['--service x --port 1 --address http://a', /address must be a host name/],
  ['--service x --port 1 --weight 2000000', /weight must be/],
  ['--service x --port 1 --metadata zone', /must be name=value/],
  ['--service x --port 1 --health-path healthz', /must start with '\/'/],
  ['--service x --port 1 --version 1.2', /--service-version/],
  ['--service x --port 1 program', /only after --/],
])('register %s is refused', async (flags, message) => {
  const { code, stderr } = await runInProcess(['register', ...flags.split(' ')])
  expect(stderr).toMatch(message)
  expect(code).not.toBe(0)
})
