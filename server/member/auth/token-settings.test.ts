/** Tests the option `authToken` and the key files that it names. */

import { createPrivateKey } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { afterAll, expect, jest, test } from '@jest/globals'
import { silentLog } from '../../../client/host/log.js'
import { JwtFiles, makeToken } from '../../../test/support/auth/jwt-files.js'
import fc from '../../../test/support/fast-check.js'
import { SIGN_METHODS } from '../../host/auth/jwt.js'
import { loadJwtKeys } from '../../host/auth/jwt-jose.js'
import { loadTokenSettings } from './token-settings.js'

const files = new JwtFiles()
afterAll(() => files.remove())
const ec = files.createPair('ES256')
const rsa = files.createPair('RS256')
const pem = readFileSync(ec.priv, 'utf8')
const ES256 = 'jwt,sign-method=ES256'
const CLAIMS = { username: 'ann' }

const load = (text: string, log = silentLog) => loadTokenSettings({ log, loadJwtKeys }, text)

async function loadJwt(text: string, log = silentLog) {
  const settings = await load(text, log)
  if (settings.type !== 'jwt') throw new Error(`The type is ${settings.type}`)
  return settings
}

test.each(SIGN_METHODS)('%s signs and verifies tokens', async (method) => {
  const { priv } = /^[RP]S/.test(method) ? rsa : files.createPair(method)
  const { keys, ttlMs } = await loadJwt(`jwt,sign-method=${method},priv-key=${priv}`)
  expect(await keys.verify(await keys.sign!(CLAIMS), 0)).toEqual(CLAIMS)
  expect(ttlMs).toBe(300_000)
})

test.each([
  ['a byte order mark and CRLF', Buffer.from(`\ufeff${pem.replaceAll('\n', '\r\n')}`)],
  ['UTF-16LE', Buffer.from(`\ufeff${pem}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${pem}`, 'utf16le').swap16()],
])('reads a key with %s', async (_, bytes) => {
  const signer = await loadJwt(`${ES256},priv-key=${files.write(bytes)}`)
  const verifier = await loadJwt(`${ES256},pub-key=${ec.pub}`)
  expect(await verifier.keys.verify(await signer.keys.sign!(CLAIMS), 0)).toEqual(CLAIMS)
})

test('rejects a token that uses the public key as an HMAC secret', async () => {
  const { keys } = await loadJwt(`jwt,sign-method=RS256,pub-key=${rsa.pub}`)
  const token = makeToken(CLAIMS, 'HS256', readFileSync(rsa.pub, 'utf8'))
  expect(await keys.verify(token, 0)).toBeUndefined()
})

test('reads the TTL, and warns about unknown options', async () => {
  const warn = jest.fn()
  const { ttlMs } = await loadJwt(`${ES256},pub-key=${ec.pub},ttl=1m5s,tll=1`, {
    ...silentLog,
    warn,
  })
  expect(ttlMs).toBe(65_000)
  expect(warn.mock.calls).toMatchObject([['unknown JWT options', { keys: ['tll'] }]])
})

const encrypted = createPrivateKey(pem).export({
  format: 'pem',
  type: 'pkcs8',
  cipher: 'aes-128-cbc',
  passphrase: 'x',
})
const secretLine = pem.split('\n')[1]!

test.each([
  ["start with 'simple' or 'jwt,'", 'oauth'],
  ["sign-method is ''", 'jwt'],
  ["sign-method is 'none'", 'jwt,sign-method=none'],
  ['Option 2 after the type', `${ES256},priv-key=${secretLine}==`],
  ['ttl must be given only once', `${ES256},ttl=1s,ttl=2s`],
  ["ttl is '10'", `${ES256},ttl=10`],
  ["ttl is '-1s'", `${ES256},ttl=-1s`],
  ['missing key data', ES256],
  ['needs a file with a secret', `jwt,sign-method=HS256,priv-key=${files.write('')}`],
  ['could not read priv-key (ENOENT)', `${ES256},priv-key=${secretLine}`],
  ['could not read pub-key (EISDIR)', `${ES256},pub-key=${files.directory}`],
  ['must contain a private key', `${ES256},priv-key=${files.write(pem.slice(0, 120))}`],
  ['without a passphrase', `${ES256},priv-key=${files.write(encrypted)}`],
  ['more than 1048576 bytes', `${ES256},priv-key=${files.write(Buffer.alloc(2 ** 21))}`],
  ['type rsa, but ES256 needs prime256v1', `${ES256},priv-key=${rsa.priv}`],
  ['has 1024 bits', `jwt,sign-method=RS256,pub-key=${files.createPair('RS256', 1024).pub}`],
  ["keys don't match", `${ES256},priv-key=${ec.priv},pub-key=${files.createPair('ES256').pub}`],
])('fails with "%s", and does not show the key', async (message, text) => {
  const error = await load(text).catch((reason: unknown) => reason)
  expect(error).toMatchObject({ code: 'CONFIG_INVALID', message: expect.stringContaining(message) })
  expect(inspect(error)).not.toContain(secretLine)
})

test('random options without a key fail with a configuration error', async () => {
  const part = fc.constantFrom(
    ',',
    '=',
    ',ttl=',
    ',sign-method=ES256',
    '1',
    's',
    '.',
    '-',
    '__proto__',
    'ü',
  )
  const property = fc.property(fc.array(part), (parts) =>
    expect(load(`jwt${parts.join('')}`)).rejects.toMatchObject({ code: 'CONFIG_INVALID' }),
  )
  await fc.assert(property, { numRuns: 500 })
})
