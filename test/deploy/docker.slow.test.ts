/**
 * Runs the steps, the command and the health check of the Dockerfile in a temporary directory. npm
 * needs its registry, so these tests run only with CI=true.
 */

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { LocalMachine, type Variables } from '../support/deploy/local-machine.js'
import { NAMESPACE_TOOLS } from '../support/processes/host.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools, REGISTRY, testWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findTool } from '../support/tools/find-tool.js'
import { buildImage, type Image } from './dockerfile.js'

const BUILD_MS_MAX = 600_000

let machines: LocalMachine[]
let container: LocalMachine
let image: Image

/** Returns the words of an instruction in exec form. */
const words = (keyword: string): string[] =>
  JSON.parse(/\[.*/.exec(image.instructions[keyword]!)![0])
const exec = (command: string[], variables: Variables = {}) =>
  run(container.command(command, { ...image.variables, ...variables }), [])
const conclave = (...args: string[]) =>
  exec(['conclave', '--endpoints=http://localhost:2379', ...args])
const checkHealth = (variables?: Variables) => exec(words('HEALTHCHECK'), variables)

function start(variables: Variables = {}): void {
  container.start([...words('ENTRYPOINT'), ...words('CMD')], {
    // The server's defaults, stated here so that they are mapped to a free port.
    ETCD_LISTEN_PEER_URLS: 'http://localhost:2380',
    ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://localhost:2380',
    ...image.variables,
    ...variables,
  })
}

describeWithTools({ ...REGISTRY, tini: findTool('tini', 'TINI_BIN') }, 'the image', () => {
  beforeAll(async () => {
    machines = await LocalMachine.create('container', 'other')
    container = machines[0]!
    image = await buildImage(container.root, machines[1]!.root)
  }, BUILD_MS_MAX)
  afterEach(async () => {
    // SIGKILL would end only the init process. A second signal ends the member at once.
    if (container.member?.isUp) container.member.signal('SIGINT')
    await container.member?.end('SIGTERM')
  })
  afterAll(() => Promise.all(machines.map((machine) => machine.remove())))

  test('adds less than 40 MB to its base, and no development files', () => {
    const directory = container.map('/opt/conclave')
    const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    const unwanted = /^dist.*\.(test\.|map$|ts$)|^node_modules\/(typescript|jest)$/
    expect(paths.filter((path) => unwanted.test(path))).toEqual([])
    const bytes = paths.reduce((sum, path) => sum + statSync(join(directory, path)).size, 0)
    expect(bytes).toBeLessThan(40e6)
  })

  test('has a user other than root, who owns only the volume', () => {
    const { USER, VOLUME } = image.instructions
    expect(USER).toMatch(/^[1-9]\d*:[1-9]\d*$/)
    expect(image.owners).toEqual({ [VOLUME!]: USER })
  })

  testWithTools(
    NAMESPACE_TOOLS,
    'has an init process, which collects the orphans of a locked command',
    async () => {
      expect(image.packages).toEqual([words('ENTRYPOINT')[0]])
      start()
      await container.waitUntilReady()
      const script =
        'orphan=$(sleep 0.2 >&- & echo $!); while kill -0 $orphan; do sleep 0.1; done; exit 3'
      const lock = ['--endpoints=http://localhost:2379', 'lock', 'a', '--', 'sh', '-c', script]
      const unshare = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc']
      expect(await exec([...unshare, ...words('ENTRYPOINT'), ...lock])).toMatchObject({ code: 3 })
    },
  )

  test('keeps its keys in the volume across a restart', async () => {
    start()
    await container.waitUntilReady()
    expect(await conclave('put', 'a', 'kept')).toMatchObject({ code: 0 })
    expect(await container.member.end('SIGTERM')).toBe(0)
    expect(readdirSync(container.map(image.instructions['VOLUME']!))).toEqual(['data'])
    start()
    await container.waitUntilReady()
    expect((await conclave('get', 'a')).stdout).toBe('a\nkept\n')
  })

  test('is healthy and serves metrics while authentication is enabled', async () => {
    start({ ETCD_DATA_DIR: '/var/lib/conclave/with-users' })
    await container.waitUntilReady()
    expect(await conclave('user', 'add', 'root:secret')).toMatchObject({ code: 0 })
    expect(await conclave('auth', 'enable')).toMatchObject({ code: 0 })
    expect(await checkHealth()).toEqual({ code: 0, stdout: 'ok\n', stderr: '' })
    expect(await container.probe(2381, '/metrics')).toBe(true)
  })

  test('is unhealthy without a majority', async () => {
    start({
      ETCD_DATA_DIR: '/var/lib/conclave/minority',
      ETCD_INITIAL_CLUSTER: 'default=http://container:2380,other=http://other:2380',
    })
    await waitFor('/livez', () => container.probe(2381, '/livez'))
    const { code, stdout, stderr } = await checkHealth()
    expect(stdout + stderr).toMatch(/linearizable_read failed|did not respond/)
    expect(code).toBe(1)
  })

  test.each([
    ['a server', {}, 'ECONNREFUSED'],
    ['a metrics URL', { ETCD_LISTEN_METRICS_URLS: '' }, 'must contain an http URL'],
  ])('is unhealthy without %s, and says why', async (_, variables, reason) => {
    expect(await checkHealth(variables)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(reason),
    })
  })
})
