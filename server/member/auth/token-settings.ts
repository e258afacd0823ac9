/** Parses etcd's `--auth-token`: a type, followed by `name=value` pairs, separated by commas. */

import { ConfigError } from '../../config/config.js'
import { GoSyntaxError, parseDurationMs } from '../../config/go-values.js'
import { OPTIONS } from '../../config/options.js'
import { type JwtKeys, SIGN_METHODS } from '../../host/auth/jwt.js'
import type { Host } from '../../host/host.js'

/** The tokens that a member issues and accepts. With `none`, users need a certificate. */
export type TokenSettings =
  | { readonly type: 'simple' | 'none' }
  | { readonly type: 'jwt'; readonly keys: JwtKeys; readonly ttlMs: number }

const JWT_OPTIONS = ['sign-method', 'priv-key', 'pub-key', 'ttl']

/** Parses the option `authToken`, and loads the keys that it names. @throws {ConfigError} */
export async function loadTokenSettings(
  { log, loadJwtKeys }: Pick<Host, 'log' | 'loadJwtKeys'>,
  text: string,
): Promise<TokenSettings> {
  const [type, ...pairs] = text.split(',')
  const options = parsePairs(pairs)
  if (type === 'simple') return { type }
  if (type === '') return { type: 'none' }
  if (type !== 'jwt') throw optionError("It must start with 'simple' or 'jwt,'")
  if (loadJwtKeys === undefined) throw optionError("A test cluster supports only 'simple'")
  const unknown = [...options.keys()].filter((name) => !JWT_OPTIONS.includes(name))
  if (unknown.length > 0) log.warn('unknown JWT options', { keys: unknown, known: JWT_OPTIONS })
  const method = options.get('sign-method') ?? ''
  const signMethod = SIGN_METHODS.find((known) => known === method)
  if (signMethod === undefined)
    throw optionError(`sign-method is '${method}', but must be one of ${SIGN_METHODS.join(', ')}`)
  const ttlMs = parseTtlMs(options.get('ttl'))
  const privateKeyFile = options.get('priv-key') || undefined
  const publicKeyFile = options.get('pub-key') || undefined
  return { type, ttlMs, keys: await loadJwtKeys({ signMethod, privateKeyFile, publicKeyFile }) }
}

function parsePairs(pairs: readonly string[]): Map<string, string> {
  const options = new Map<string, string>()
  for (const pair of pairs) {
    const [name = '', value, ...rest] = pair.split('=')
    // The text is left out, because it may be a key instead of its path.
    if (value === undefined || rest.length > 0)
      throw optionError(`Option ${options.size + 1} after the type must have the form name=value`)
    if (options.has(name)) throw optionError(`${name} must be given only once`)
    options.set(name, value)
  }
  return options
}

function parseTtlMs(text: string | undefined): number {
  if (!text) return OPTIONS.authTokenTtlMs.default
  try {
    const ttlMs = parseDurationMs(text)
    if (ttlMs > 0) return ttlMs
  } catch (error) {
    if (!(error instanceof GoSyntaxError)) throw error
  }
  throw optionError(`ttl is '${text}', but must be a positive duration such as 10m`)
}

function optionError(problem: string): ConfigError {
  return new ConfigError(`Could not use \`authToken\`: auth: invalid auth options. ${problem}`)
}
