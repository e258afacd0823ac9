/** Tests client options, set by the program or the environment. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { ConclaveError, type ConnectOptions, connect } from '../index.js'
import { resolveOptions } from './options.js'

const resolved = (env: Record<string, string>, options: ConnectOptions = {}) =>
  resolveOptions({ env, ...options })

/** Returns the `invalid-argument` error that a call throws. */
const rejection = (call: () => unknown): ConclaveError => {
  try {
    call()
  } catch (error) {
    if (error instanceof ConclaveError && error.code === 'invalid-argument') return error
    throw error
  }
  throw new Error('the options were accepted')
}

describe('without arguments', () => {
  test('a client uses the defaults', () => {
    const { addresses, channel, timeoutMs, credentials, discovery } = resolved({})
    expect(addresses).toEqual(['http://127.0.0.1:2379'])
    expect(channel).toMatchObject({
      connectTimeoutMs: 2_000,
      keepAliveIntervalMs: 10_000,
      keepAliveTimeoutMs: 5_000,
    })
    expect({ timeoutMs, credentials, discovery }).toEqual({ timeoutMs: 5_000 })
  })

  test('a client reads the environment of the process', () => {
    process.env['CONCLAVE_ENDPOINTS'] = 'http://a:1,http://b:2'
    try {
      const client = connect()
      expect(client.endpoints).toEqual(['http://a:1', 'http://b:2'])
      client.close()
    } finally {
      delete process.env['CONCLAVE_ENDPOINTS']
    }
  })
})

describe('the environment', () => {
  test("has the same format as etcdctl's, and CONCLAVE_ variables take precedence", () => {
    const env = {
      ETCDCTL_ENDPOINTS: 'a, http://b:1 ,https://c',
      ETCDCTL_DIAL_TIMEOUT: '1.5s',
      ETCDCTL_COMMAND_TIMEOUT: '1m30s',
      CONCLAVE_COMMAND_TIMEOUT: '250ms',
      ETCDCTL_KEEPALIVE_TIME: '2h',
      ETCDCTL_KEEPALIVE_TIMEOUT: '500us',
      CONCLAVE_USER: '',
      ETCDCTL_USER: 'me:se:cret',
    }
    const { addresses, channel, timeoutMs, credentials } = resolved(env)
    expect(addresses).toEqual(['http://a', 'http://b:1', 'https://c'])
    expect(timeoutMs).toBe(250)
    expect(channel).toMatchObject({
      connectTimeoutMs: 1_500,
      keepAliveIntervalMs: 7_200_000,
      keepAliveTimeoutMs: 0.5,
    })
    expect(credentials).toEqual({ username: 'me', password: 'se:cret' })
  })

  test("is overridden by the program's options", () => {
    const env = { CONCLAVE_ENDPOINTS: 'x', CONCLAVE_COMMAND_TIMEOUT: '9s', CONCLAVE_USER: 'a:b' }
    const { addresses, timeoutMs, credentials } = resolved(env, {
      endpoints: 'y',
      timeoutMs: 1,
      auth: false,
    })
    expect({ addresses, timeoutMs, credentials }).toEqual({ addresses: ['http://y'], timeoutMs: 1 })
  })

  test('is ignored with a custom transport', () => {
    process.env['ETCDCTL_USER'] = 'a:b'
    try {
      const transport = {
        connect: (): never => {
          throw new Error('a connection was opened')
        },
      }
      const { credentials } = resolveOptions({ endpoints: 'a', transport })
      expect(credentials).toBeUndefined()
    } finally {
      delete process.env['ETCDCTL_USER']
    }
  })

  test('takes a timeout of 0 for none, and an endpoint without a host', () => {
    const env = {
      ETCDCTL_DIAL_TIMEOUT: '0',
      ETCDCTL_COMMAND_TIMEOUT: '0s',
      ETCDCTL_ENDPOINTS: ':1',
    }
    const { channel, timeoutMs, addresses } = resolved(env)
    expect(Math.min(channel.connectTimeoutMs!, timeoutMs)).toBeGreaterThan(7 * 86_400_000)
    expect(addresses).toEqual(['http://:1'])
  })

  test.each([
    ['ENDPOINTS', 'ftp://x'],
    ['ENDPOINTS', ' , '],
    ['DIAL_TIMEOUT', '5'],
    ['DIAL_TIMEOUT', '-5s'],
    ['COMMAND_TIMEOUT', 'soon'],
    ['KEEPALIVE_TIME', '5 s'],
    ['KEEPALIVE_TIMEOUT', '5sm'],
    ['INSECURE_TRANSPORT', 'maybe'],
    ['INSECURE_SKIP_TLS_VERIFY', '2'],
    ['CACERT', '/no/such/file'],
    ['USER', 'me'],
    ['USER', ':secret'],
  ])('is rejected if %s=%s, and the message names the variable', (name, value) => {
    for (const prefix of ['CONCLAVE_', 'ETCDCTL_'])
      expect(rejection(() => resolved({ [prefix + name]: value })).message).toContain(prefix + name)
  })

  test('is not quoted in an error if it may contain the password', () => {
    const env = { ETCDCTL_USER: ':secret' }
    expect(rejection(() => resolved(env)).message).not.toContain('secret')
  })
})

describe('endpoints', () => {
  test('without a scheme use https if tls is set', () => {
    const env = { ETCDCTL_INSECURE_TRANSPORT: 'false' }
    expect(resolved(env).addresses).toEqual(['https://127.0.0.1:2379'])
    expect(resolved({}, { endpoints: 'a:1', tls: true }).addresses).toEqual(['https://a:1'])
    expect(resolved({}, { endpoints: ['a', 'a'] }).addresses).toEqual(['http://a'])
  })

  test.each<[string, ConnectOptions]>([
    ['an empty array', { endpoints: [] }],
    ['an http address with tls', { endpoints: 'http://a', tls: true }],
    ['an address together with a discovery', { endpoints: 'a', discovery: { domain: 'b' } }],
    ['a discovery with an empty domain', { discovery: { domain: '' } }],
    ['a discovery without a domain', { discovery: {} as never }],
    ['an array with undefined', { endpoints: [undefined] as never }],
    ['a number', { endpoints: 7 as never }],
    ['a port above 65535', { endpoints: 'a:99999' }],
    ['a port that is not a number', { endpoints: 'a:b' }],
    ['an IPv6 address without brackets', { endpoints: '::1' }],
    ['a URL with a query', { endpoints: 'http://a:1?b' }],
  ])('cannot be %s', (_name, options) => {
    rejection(() => resolved({}, options))
  })
})

test.each([null, 'http://a:1', ['http://a:1']])('connect(%j) is rejected', (options) => {
  rejection(() => connect(options as never))
})

test('a password in an address is rejected, and the message does not contain it', () => {
  expect(rejection(() => connect({ endpoints: 'http://me:secret@a:1' })).message).not.toMatch(
    /secret/,
  )
})

describe('credentials and times', () => {
  test.each<[string, ConnectOptions]>([
    ['an empty user name', { auth: { username: '', password: 'x' } }],
    ['a user without a password', { auth: { username: 'a' } as never }],
    ['a timeout of 0', { timeoutMs: 0 }],
    ['an infinite connect timeout', { connectTimeoutMs: Number.POSITIVE_INFINITY }],
    ['a negative interval', { syncIntervalMs: -1 }],
  ])('cannot include %s', (_name, options) => {
    rejection(() => resolved({}, options))
  })
})

describe('the check of names and types', () => {
  const endpoints = 'https://a'
  test.each<[object, RegExp]>([
    [{ hosts: 'a' }, /^Unknown option 'hosts'\. Known: endpoints, discovery, /],
    [{ endpoint: 'a' }, /^Unknown option 'endpoint'\. Did you mean 'endpoints'\?$/],
    [{ timeoutMS: 1 }, /^Unknown option 'timeoutMS'\. Did you mean 'timeoutMs'\?$/],
    [{ endpoints, tls: { rejectUnauthorized: false } }, /'tls\.rejectUnauthorized'\. Known: ca, /],
    [
      { endpoints, tls: { servername: 'a' } },
      /'tls\.servername'\. Did you mean 'tls\.serverName'\?$/,
    ],
    [{ auth: { user: 'a', password: 'b' } }, /Unknown option 'auth\.user'/],
    [{ retry: { backoffMin: 1 } }, /'retry\.backoffMin'\. Did you mean 'retry\.backoffMinMs'/],
    [{ discovery: { domain: 'a', service: 'b' } }, /Unknown option 'discovery\.service'/],
    [{ log: true }, /^log must be an object with the methods debug, info, warn, error, not true/],
    [{ log: { debug() {} } }, /^log must be an object with the methods debug, /],
    [
      { transport: 'grpc' },
      /^transport must be an object with the methods connect, not the string/,
    ],
    [{ clock: null }, /^clock must be an object with the methods now, wall, after, soon, not null/],
    [{ env: 'A=1' }, /^env must be an object, not the string 'A=1'/],
    [{ retry: null }, /^retry must be an object, not null/],
    [{ auth: true }, /^auth must be an object, not true/],
    [{ tls: 'yes' }, /^tls must be an object, not the string 'yes'/],
    [{ endpoints, tls: { ca: 7 } }, /^tls\.ca must be PEM text \(.*\), not 7/],
    [
      { endpoints, tls: { insecureSkipVerify: 'no' } },
      /^tls\.insecureSkipVerify must be true or false/,
    ],
    [{ requireLeader: 'yes' }, /^requireLeader must be true or false, not the string 'yes'/],
    [{ pipeline: Symbol('off') }, /^pipeline must be one of auto, off, require, not Symbol\(off\)/],
    [
      { sessionTtlSeconds: 1n },
      /^sessionTtlSeconds must be an integer from 1 to 9000000000 seconds, not 1n/,
    ],
  ])('rejects %j with a message that names the option', (options, message) => {
    expect(rejection(() => connect({ env: {}, ...options })).message).toMatch(message)
  })

  test('ignores an undefined option, whatever its name', () => {
    connect({ env: {}, hosts: undefined, log: undefined } as object).close()
  })

  test('rejects unknown events', () => {
    const client = connect({ env: {} })
    const watcher = client.watch('a')
    const cache = client.cache('a')
    const to = (name: unknown) => name as 'error'
    expect(rejection(() => watcher.on(to('data'), () => {})).message).toMatch(
      /^Unknown event 'data'\. Known: put, delete, /,
    )
    expect(rejection(() => watcher.on(to('deleted'), () => {})).message).toMatch(
      /Did you mean 'delete'\?$/,
    )
    expect(rejection(() => cache.on(to('changes'), () => {})).message).toMatch(
      /Did you mean 'change'\?$/,
    )
    expect(rejection(() => cache.on(to(Symbol('x')), () => {})).message).toMatch(
      /^The event must be a string, not Symbol\(x\)/,
    )
    expect(rejection(() => cache.on('change', null as never)).message).toMatch(/function, not null/)
    client.close()
  })
})

describe('the default of a back-off bound', () => {
  test('adapts to the other bound', () => {
    expect(resolved({}, { retry: { backoffMaxMs: 10 } }).retry).toMatchObject({
      minMs: 10,
      maxMs: 10,
    })
    const { retry } = resolved({}, { retry: { backoffMinMs: 9_000 } })
    expect(retry).toMatchObject({ minMs: 9_000, maxMs: 9_000 })
    rejection(() => resolved({}, { retry: { backoffMinMs: 20, backoffMaxMs: 10 } }))
  })
})

describe('certificates', () => {
  let directory: string
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'conclave-options-'))
    writeFileSync(join(directory, 'not.pem'), 'no certificate')
  })
  afterAll(() => rmSync(directory, { recursive: true, force: true }))

  test.each<[string, (at: string) => ConnectOptions['tls']]>([
    ['a missing file', (at) => ({ caFile: `${at}/none` })],
    ['ca together with caFile', (at) => ({ ca: 'x', caFile: `${at}/not.pem` })],
    ['a certificate without its key', () => ({ cert: 'x' })],
    ['an invalid CA certificate', () => ({ ca: 'x' })],
    ['an invalid client certificate', () => ({ cert: 'x', key: 'y' })],
  ])('are rejected before a connection is opened: %s', (_name, tls) => {
    const endpoints = 'https://a'
    expect(rejection(() => resolved({}, { endpoints, tls: tls(directory)! })).message).toMatch(
      /tls/,
    )
  })

  test('are rejected with a message that names the variable, if a variable set them', () => {
    const env = {
      CONCLAVE_CERT: join(directory, 'not.pem'),
      ETCDCTL_KEY: join(directory, 'not.pem'),
    }
    expect(rejection(() => resolved(env)).message).toContain('ETCDCTL_KEY')
    const { message } = rejection(() => resolved({ CONCLAVE_CERT: env.CONCLAVE_CERT }))
    expect(message).toMatch(/ CONCLAVE_CERT is .*needs both a certificate and its key\.$/)
  })
})

describe('time options', () => {
  test('never make pings more frequent than etcd allows', () => {
    expect(resolved({ ETCDCTL_KEEPALIVE_TIME: '2s' }).channel.keepAliveIntervalMs).toBe(10_000)
    const given = resolveOptions({ keepAliveIntervalMs: 500, env: {} })
    expect(given.channel.keepAliveIntervalMs).toBe(10_000)
  })

  test('can turn off the time limit for requests', () => {
    expect(resolveOptions({ timeoutMs: Number.POSITIVE_INFINITY, env: {} }).timeoutMs).toBe(
      Number.POSITIVE_INFINITY,
    )
  })
})
