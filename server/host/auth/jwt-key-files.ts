/** Reads the keys for JSON web tokens, and checks that they fit the algorithm and each other. */

import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { ConfigError } from '../../config/config.js'
import type { JwtKeyOptions, SignMethod } from './jwt.js'

const FILE_BYTES_MAX = 2 ** 20

/** RFC 7518 requires this size. */
const RSA_BITS_MIN = 2048

/** The curve of each algorithm that does not use RSA, as OpenSSL names it. */
const CURVES: Partial<Record<SignMethod, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
  EdDSA: 'ed25519',
}

type KeyOption = 'priv-key' | 'pub-key'

/** Reads the keys. @throws {ConfigError}, which never contains the content of a file. */
export async function readJwtKeyFiles({
  signMethod,
  privateKeyFile,
  publicKeyFile,
}: JwtKeyOptions): Promise<{ signingKey: KeyObject | undefined; verifyingKey: KeyObject }> {
  if (signMethod.startsWith('HS')) {
    const bytes = privateKeyFile && (await readBytes('priv-key', privateKeyFile))
    if (!bytes || bytes.length === 0)
      throw keyError(`auth: missing key data. ${signMethod} needs a file with a secret as priv-key`)
    const secret = createSecretKey(bytes)
    return { signingKey: secret, verifyingKey: secret }
  }
  const signingKey = await readKey('priv-key', privateKeyFile, signMethod)
  const publicKey = await readKey('pub-key', publicKeyFile, signMethod)
  const verifyingKey = signingKey === undefined ? publicKey : createPublicKey(signingKey)
  if (verifyingKey === undefined)
    throw keyError('auth: missing key data. Set priv-key, or pub-key to only verify tokens')
  if (publicKey !== undefined && !publicKey.equals(verifyingKey))
    throw keyError(
      `auth: public and private keys don't match (${publicKeyFile}, ${privateKeyFile}). Omit pub-key, or use the keys of one pair`,
    )
  return { signingKey, verifyingKey }
}

async function readKey(
  option: KeyOption,
  path: string | undefined,
  signMethod: SignMethod,
): Promise<KeyObject | undefined> {
  if (path === undefined) return undefined
  const key = parseKey(option, path, decodePem(await readBytes(option, path)))
  const { namedCurve, modulusLength = 0 } = key.asymmetricKeyDetails ?? {}
  const type = namedCurve ?? key.asymmetricKeyType
  const expected = CURVES[signMethod] ?? 'rsa'
  if (type !== expected)
    throw keyError(`${option} ${path} has the type ${type}, but ${signMethod} needs ${expected}`)
  if (type === 'rsa' && modulusLength < RSA_BITS_MIN)
    throw keyError(`${option} ${path} has ${modulusLength} bits. Use at least ${RSA_BITS_MIN}`)
  return key
}

/** PEM is ASCII, so this removes only byte order marks and the zero bytes of UTF-16. */
function decodePem(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/[^\n -~]/g, '')
}

function parseKey(option: KeyOption, path: string, pem: string): KeyObject {
  const isPrivate = option === 'priv-key'
  try {
    return isPrivate ? createPrivateKey(pem) : createPublicKey(pem)
  } catch {
    const expected = isPrivate
      ? 'a private key without a passphrase'
      : 'a public key or certificate'
    throw keyError(`${option} ${path} must contain ${expected}, in PEM format`)
  }
}

async function readBytes(option: KeyOption, path: string): Promise<Buffer> {
  const bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX })).catch(
    ({ code }: NodeJS.ErrnoException) => {
      // The value is left out, because it may be the secret itself instead of a path.
      throw keyError(`could not read ${option} (${code}). It must be the path of a readable file`)
    },
  )
  if (bytes.length > FILE_BYTES_MAX)
    throw keyError(
      `${option} ${path} has more than ${FILE_BYTES_MAX} bytes. Use a file with one key`,
    )
  return bytes
}

function keyError(problem: string): ConfigError {
  return new ConfigError(`Invalid key in \`authToken\`: ${problem}`)
}
