/** Interface for signing and verifying JSON web tokens (JWT). */

/** The signature algorithms that etcd supports. */
export const SIGN_METHODS = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'HS256', 'HS384', 'HS512'],
] as const

/** One of {@link SIGN_METHODS}. */
export type SignMethod = (typeof SIGN_METHODS)[number]

/** The algorithm and the paths of its keys. */
export interface JwtKeyOptions {
  readonly signMethod: SignMethod
  /** A private key in PEM format. For the HS methods, all bytes of the file are the secret. */
  readonly privateKeyFile: string | undefined
  /** A public key or a certificate in PEM format. Default: derived from the private key. */
  readonly publicKeyFile: string | undefined
}

/** The content of a token. */
export type JwtClaims = Readonly<Record<string, unknown>>

/** Signs and verifies tokens with one algorithm, outside of the event loop. */
export interface JwtKeys {
  /** Returns a signed token. Undefined without a private key. */
  readonly sign: ((claims: JwtClaims) => Promise<string>) | undefined
  /**
   * Returns the claims of a token; undefined if it is malformed, has another algorithm or
   * signature, or is not valid at this time.
   *
   * @param wallMs milliseconds since 1970.
   */
  verify(token: string, wallMs: number): Promise<JwtClaims | undefined>
}

/** Reads the keys. @throws {ConfigError} if they are missing or do not fit the algorithm. */
export type LoadJwtKeys = (options: JwtKeyOptions) => Promise<JwtKeys>
