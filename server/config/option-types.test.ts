/** Tests that options with wrong names or types are rejected, for programs without type checks. */

import { expect, test } from '@jest/globals'
import { startTestCluster } from '../../testing/index.js'
import { startCluster } from '../start-cluster.js'
import { startServer } from '../start-server.js'
import { ConfigError } from './config.js'

const functions = { startServer, startCluster, startTestCluster } as unknown as Readonly<
  Record<string, (options: unknown) => Promise<unknown>>
>

test.each<[string, unknown, string]>([
  ['startServer', { certFile: 'a.pem' }, 'certFile'],
  ['startServer', { dataDirectory: 'data' }, 'dataDirectory'],
  [
    'startServer',
    { log: 'info' },
    "`log` must be a logger such as createLog('info'), not the string 'info'",
  ],
  ['startServer', { preVote: 'no' }, "`preVote` must be true or false, not the string 'no'"],
  ['startServer', { quotaBackendBytes: '2GB' }, "must be a number, not the string '2GB'"],
  ['startServer', { listenClientUrls: 'http://a:1' }, '`listenClientUrls` must be a list of URLs'],
  ['startServer', { initialCluster: { m1: 'http://a:1' } }, '`initialCluster` must be an object'],
  ['startServer', { storage: 'ram' }, "`storage` must be 'disk' or 'memory', not 'ram'"],
  ['startServer', 'data', "options must be an object, not the string 'data'"],
  ['startCluster', { sizes: 3 }, 'sizes'],
  ['startCluster', { sockets: 'no' }, '`sockets` must be true or false'],
  ['startTestCluster', { dataDir: 'data' }, 'dataDir'],
  ['startTestCluster', { size: '3' }, "`size` must be a number, not the string '3'"],
])('%s(%j) is rejected', async (name, options, message) => {
  const starting = functions[name]!(options)
  await expect(starting).rejects.toThrow(ConfigError)
  await expect(starting).rejects.toThrow(message)
})

test.each([
  ['startCluster', { size: 10 }, '`size` must be a whole number from 1 to 9, not 10'],
  ['startCluster', { port: 65_535 }, '`port` must be a whole number from 1 to 65530, not 65535'],
])('%s(%j) is out of range', async (name, options, message) => {
  await expect(functions[name]!(options)).rejects.toThrow(message)
})
