/**
 * Tests a program that has installed conclave with `npm install ../conclave`. That only links the
 * package, so conclave and the program load different copies of grpc-js and node-cron. Needs
 * `dist`: run `npm run build` first.
 */

import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { ROOT, runNode } from '../../test/support/packed.js'

let project: string

beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), 'conclave-linked-'))
  const packages = join(project, 'node_modules')
  const installed = (name: string) => join(ROOT, 'node_modules', name)
  for (const name of ['@grpc/grpc-js', 'node-cron'])
    await cp(installed(name), join(packages, name), { recursive: true })
  for (const name of ['@grpc/proto-loader', '@js-sdsl/ordered-map']) {
    await mkdir(dirname(join(packages, name)), { recursive: true })
    await symlink(installed(name), join(packages, name))
  }
  await symlink(ROOT, join(packages, 'conclave'))
})
afterAll(() => rm(project, { recursive: true, force: true }))

async function run(program: string): Promise<string> {
  const path = join(project, 'main.mjs')
  await writeFile(
    path,
    `import { connect } from 'conclave'
import { startCluster } from 'conclave/server'
const cluster = await startCluster({ size: 1, storage: 'memory', sockets: false })
const client = connect({ endpoints: cluster.endpoints, transport: cluster.transport })
${program}
client.close()
await cluster.stop()
`,
  )
  const { stdout, stderr, code } = await runNode(['--no-warnings', path], project)
  expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
  return stdout
}

test("the program's own grpc-js finds services, and its credentials work in checks", async () => {
  const output = await run(`
import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js'
import { grpcCheck, registerConclaveResolver } from 'conclave/grpc'
import { Registry } from 'conclave/recipes'
const same = (bytes) => bytes
const server = new Server()
const method = { path: '/test.Echo/Say', requestStream: false, responseStream: false,
  requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same }
server.addService({ say: method }, { say: ({ request }, answer) => answer(null, request) })
const port = await new Promise((resolve, reject) =>
  server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) => error ? reject(error) : resolve(port)))
const registry = new Registry(client, 'services')
const registration = await registry.register({ name: 'echo', address: '127.0.0.1', port })
const resolver = registerConclaveResolver(registry)
const echo = new Client(resolver.target('echo'), credentials.createInsecure())
const answer = await new Promise((resolve, reject) =>
  echo.makeUnaryRequest(method.path, same, same, Buffer.from('hello'), (error, value) => error ? reject(error) : resolve(value)))
console.log(answer.toString())
const check = grpcCheck({ credentials: credentials.createInsecure() })
await check(registration.instance, new AbortController().signal).catch((error) => console.log(error.code))
echo.close()
resolver.close()
await registry.close()
server.forceShutdown()
`)
  // Status 12 (unimplemented) shows that the check reached the server, which has no health service.
  expect(output).toBe('hello\n12\n')
})

test.each([
  ['import', "import cron from 'node-cron'"],
  [
    'require',
    "import { createRequire } from 'node:module'\nconst cron = createRequire(import.meta.url)('node-cron')",
  ],
])(
  'distribute() configures the copy of node-cron that the program loads with %s',
  async (_kind, load) => {
    const output = await run(`
${load}
import { distribute } from 'conclave/node-cron'
distribute(client)
const ran = new Promise((resolve) => {
  const task = cron.schedule('* * * * * *', () => resolve(task), { name: 'beat', distributed: true })
})
await (await ran).destroy()
console.log((await client.kv.getAll('node-cron/beat')).kvs.length > 0)
`)
    expect(output).toBe('true\n')
  },
)

test('NestJS fails with advice on a linked clone', async () => {
  const copy = join(project, 'node_modules/@nestjs/core')
  await cp(join(ROOT, 'node_modules/@nestjs/core'), copy, { recursive: true })
  await symlink(join(ROOT, 'node_modules'), join(dirname(copy), 'node_modules'))
  const output = await run(`const { NestFactory } = await import('@nestjs/core')
const { ConclaveModule } = await import('conclave/nestjs')
const module = ConclaveModule.forRoot({ client, service: 'a' })
await NestFactory.createApplicationContext(module, { logger: false, abortOnError: false })
  .catch((error) => console.log(error.message))`)
  expect(output).toContain('npm pack')
})
