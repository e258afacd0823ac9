/** Signs and verifies JSON web tokens with the package `jose`, which is loaded on first use. */

import type { LoadJwtKeys } from './jwt.js'

/** The last operation in this process. They run one by one: the disk uses the same threads. */
let last: Promise<unknown> = Promise.resolve()

function enqueue<T>(work: () => Promise<T>): Promise<T> {
  const result = last.then(work)
  last = result.catch(() => {})
  return result
}

/** The {@link LoadJwtKeys} of a production member. */
export const loadJwtKeys: LoadJwtKeys = async (options) => {
  const { readJwtKeyFiles } = await import('./jwt-key-files.js')
  const { signingKey, verifyingKey } = await readJwtKeyFiles(options)
  const { SignJWT } = await import('jose/jwt/sign')
  const { jwtVerify } = await import('jose/jwt/verify')
  const header = { alg: options.signMethod, typ: 'JWT' }
  return {
    sign:
      signingKey &&
      ((claims) => enqueue(() => new SignJWT(claims).setProtectedHeader(header).sign(signingKey))),
    verify(token, wallMs) {
      const rules = { algorithms: [header.alg], currentDate: new Date(wallMs) }
      return enqueue(() => jwtVerify(token, verifyingKey, rules)).then(
        ({ payload }) => payload,
        () => undefined,
      )
    },
  }
}
