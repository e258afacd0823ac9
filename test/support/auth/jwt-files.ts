/** Fixture: key files for JSON web tokens, and tokens that are made without the server's code. */

import { createHmac, generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SignMethod } from '../../../server/host/auth/jwt.js'

/** The secret for the HS methods. Its line break is part of it, as in etcd. */
export const JWT_SECRET = 'a secret that signs tokens in tests\n'

/** A temporary directory with keys. */
export class JwtFiles {
  readonly directory = mkdtempSync(join(tmpdir(), 'conclave-jwt-'))
  #count = 0

  /** Writes a new file and returns its path. */
  write(content: string | Uint8Array): string {
    const path = join(this.directory, `key-${++this.#count}`)
    writeFileSync(path, content)
    return path
  }

  /** Writes a new pair of keys and returns their paths. */
  createPair(method: SignMethod, modulusLength = 2048): { priv: string; pub: string } {
    if (method.startsWith('HS')) return { priv: this.write(JWT_SECRET), pub: '' }
    const { privateKey, publicKey } = generatePair(method, modulusLength)
    const type = method === 'EdDSA' ? 'pkcs8' : method.startsWith('ES') ? 'sec1' : 'pkcs1'
    return {
      priv: this.write(privateKey.export({ format: 'pem', type })),
      pub: this.write(publicKey.export({ format: 'pem', type: 'spki' })),
    }
  }

  /** Returns a value for `--auth-token` with new keys. */
  createOption(method: SignMethod): string {
    const { priv, pub } = this.createPair(method)
    return `jwt,sign-method=${method},priv-key=${priv},pub-key=${pub}`
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true })
  }
}

function generatePair(method: SignMethod, modulusLength: number) {
  if (method === 'EdDSA') return generateKeyPairSync('ed25519')
  if (!method.startsWith('ES')) return generateKeyPairSync('rsa', { modulusLength })
  return generateKeyPairSync('ec', { namedCurve: `P-${method.slice(2).replace('512', '521')}` })
}

/** Returns a token that is signed with an HS method, or not at all. */
export function makeToken(claims: unknown, alg = 'HS256', secret = JWT_SECRET): string {
  const content = [{ alg, typ: 'JWT' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  if (alg === 'none') return `${content}.`
  const hash = `sha${alg.slice(2)}`
  return `${content}.${createHmac(hash, secret).update(content).digest('base64url')}`
}

/** Returns the claims of a token without verifying it. */
export function decodeClaims(token: string): { username: string; revision: number; exp: number } {
  return JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString())
}
