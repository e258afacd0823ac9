/** Configuration files as people write and save them, and invalid ones. */

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import { ConfigError, type MemberOptions, resolveConfig } from '../../../server/config/config.js'
import { SeededRandom } from '../../../test/support/random.js'
import { loadServerCommand } from './server-options.js'

const directory = await mkdtemp(join(tmpdir(), 'config-file-'))
const path = join(directory, 'server.yml')
afterAll(() => rm(directory, { recursive: true, force: true }))

async function load(contents: string | Buffer) {
  await writeFile(path, contents)
  return loadServerCommand(['--config-file', path], {})
}

const FILE = `# A comment
name: zürich
data-dir:
discovery:
listen-client-urls: https://127.0.0.1:2,https://127.0.0.1:1
log-outputs: [stdout]
feature-gates: InitialCorruptCheck=true
client-transport-security: &tls
  cert-file: a.crt
  client-cert-auth: true
peer-transport-security:
  <<: *tls
  allowed-cn:
    - m1
    - m2
`

test.each<[string, string | Buffer]>([
  ['UTF-8', FILE],
  ['a byte order mark and CRLF', `\ufeff${FILE.replaceAll('\n', '\r\n')}`],
  ['CR', FILE.replaceAll('\n', '\r')],
  ['UTF-16LE', Buffer.from(`\ufeff${FILE}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${FILE}`, 'utf16le').swap16()],
])('reads a file with %s', async (_, contents) => {
  const command = await load(contents)
  expect(command).toMatchObject({ logOutputs: ['stdout'], warnings: [] })
  expect(command.options).toEqual({
    name: 'zürich',
    listenClientUrls: ['https://127.0.0.1:1', 'https://127.0.0.1:2'],
    advertiseClientUrls: ['http://localhost:2379'],
    initialCorruptCheck: true,
    certFile: 'a.crt',
    clientCertAuth: true,
    peerCertFile: 'a.crt',
    peerClientCertAuth: true,
    peerCertAllowedCn: ['m1', 'm2'],
  })
})

test.each<[string, MemberOptions]>([
  ['name: 007', { name: '007' }],
  ['Name: no', { name: 'no' }],
  ['pre-vote: no', { preVote: false }],
  ['quota-backend-bytes: 8.589934592e+09', { quotaBackendBytes: 2 ** 33 }],
  ['corrupt-check-time: 5000000000', { corruptCheckTimeMs: 5000 }],
  ['experimental-corrupt-check-time: 5s', { corruptCheckTimeMs: 5000 }],
  ['{"socket-options": {"reuse-port": true}, "name": null}', { socketReusePort: true }],
  [
    'discovery-config: {token: t, client: {endpoints: ["127.0.0.1:1"]}}',
    { initialClusterToken: 't' },
  ],
])('reads %s', async (contents, options) => {
  expect((await load(contents)).options).toMatchObject({ ...options })
})

test('the file replaces flags and variables, and warnings name what was ignored', async () => {
  await writeFile(path, 'nmae: m1')
  const { options, warnings } = await loadServerCommand(['--name=m2'], {
    ETCD_CONFIG_FILE: path,
    ETCD_PRE_VOTE: 'invalid',
  })
  expect(options.name).toBeUndefined()
  expect(warnings).toEqual([
    'ignored because there is a configuration file: --name, ETCD_PRE_VOTE',
    "unrecognized key in the configuration file: 'nmae'",
  ])
})

test.each<[string, string | Buffer]>([
  ['the file must contain settings of the form "key: value"', 'ETCD_NAME=m1'],
  ['the file must contain settings of the form "key: value"', ''],
  ["election-timeout must be a whole number, not 'soon'", 'election-timeout: soon'],
  ['name must be a single value', 'name: [a, b]'],
  ['invalid YAML at line 2, column 28 (missing char)', 'name: a\ndiscovery-password: "secret'],
  [
    "the key 'client-transport-security.ca-file' is not supported: correct or remove it",
    'client-transport-security: {ca-file: a}',
  ],
  ['the file is not in UTF-8: save it as UTF-8', Buffer.from(FILE, 'latin1')],
  ['the file is not in UTF-8: save it as UTF-8', Buffer.from(FILE, 'utf16le')],
  ['line 2 has a no-break space: use a plain space', 'name: a\ndata-dir:\u00a0b'],
  ['invalid YAML at line 1, column 21 (unknown alias)', 'discovery-password: *secret'],
  ['the file is larger than 1 MiB', '#'.repeat(2 ** 20 + 1)],
])('fails with: %s', async (message, contents) => {
  await expect(load(contents)).rejects.toMatchObject({
    message: `--config-file ${path}: ${message}`,
    exitCode: 1,
  })
})

test('a damaged file is read, or rejected with a message of one line', async () => {
  const random = new SeededRandom(1)
  for (let i = 0; i < 200; i++) {
    const at = random.between(0, FILE.length)
    const text =
      FILE.slice(0, at) +
      random.pick([...'[]{}:&*!|"\t\n?~']) +
      FILE.slice(at + random.between(0, 9))
    try {
      resolveConfig((await load(text)).options)
    } catch (error) {
      expect(error).toBeInstanceOf(ConfigError)
      expect((error as Error).message).not.toMatch(/\n|undefined|is not a function/)
    }
  }
})

test('drops the passwords in URLs, which a member would print', async () => {
  const url = 'http://root:hun,ter/2@127.0.0.1:1'
  const loaded = await load(`initial-cluster: a=${url},b=${url}0\nadvertise-client-urls: ${url}`)
  expect(JSON.stringify(loaded)).toContain('"b":["http://127.0.0.1:10"]')
  expect(JSON.stringify(loaded)).not.toMatch(/hun|ter\/2/)
})
