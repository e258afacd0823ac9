/** Translates the names of cipher suites that etcd accepts to those of OpenSSL. */

import { ConfigError } from '../../config/config.js'

/** Suites with forward secrecy and authenticated encryption. */
const MODERN_SUITES = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 'ECDHE-ECDSA-AES128-GCM-SHA256',
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: 'ECDHE-RSA-AES128-GCM-SHA256',
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: 'ECDHE-RSA-AES256-GCM-SHA384',
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-ECDSA-CHACHA20-POLY1305',
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: 'ECDHE-RSA-CHACHA20-POLY1305',
}

const TLS_1_2_SUITES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    ...MODERN_SUITES,
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305: 'ECDHE-ECDSA-CHACHA20-POLY1305',
    TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305: 'ECDHE-RSA-CHACHA20-POLY1305',
    TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA: 'ECDHE-ECDSA-AES128-SHA',
    TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA: 'ECDHE-ECDSA-AES256-SHA',
    TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256: 'ECDHE-ECDSA-AES128-SHA256',
    TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA: 'ECDHE-RSA-AES128-SHA',
    TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA: 'ECDHE-RSA-AES256-SHA',
    TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256: 'ECDHE-RSA-AES128-SHA256',
    TLS_RSA_WITH_AES_128_CBC_SHA: 'AES128-SHA',
    TLS_RSA_WITH_AES_256_CBC_SHA: 'AES256-SHA',
    TLS_RSA_WITH_AES_128_CBC_SHA256: 'AES128-SHA256',
    TLS_RSA_WITH_AES_128_GCM_SHA256: 'AES128-GCM-SHA256',
    TLS_RSA_WITH_AES_256_GCM_SHA384: 'AES256-GCM-SHA384',
  }),
)

/** Always enabled, as in etcd. */
const TLS_1_3_SUITES = [
  'TLS_AES_128_GCM_SHA256',
  'TLS_AES_256_GCM_SHA384',
  'TLS_CHACHA20_POLY1305_SHA256',
]

/** Suites that may be listed, but are never used. */
const BROKEN_SUITES = [
  'TLS_RSA_WITH_RC4_128_SHA',
  'TLS_RSA_WITH_3DES_EDE_CBC_SHA',
  'TLS_ECDHE_ECDSA_WITH_RC4_128_SHA',
  'TLS_ECDHE_RSA_WITH_RC4_128_SHA',
  'TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA',
]

/**
 * Returns the `ciphers` option of `node:tls`. An empty list selects the modern suites.
 *
 * @throws {ConfigError} if a name is unknown, or all suites use RC4 or 3DES.
 */
export function toOpensslCiphers(names: readonly string[]): string {
  if (names.length === 0) return toOpensslCiphers(Object.keys(MODERN_SUITES))
  const usable = names.filter((name) => !BROKEN_SUITES.includes(name))
  const unknown = usable.find((name) => !TLS_1_2_SUITES.has(name) && !TLS_1_3_SUITES.includes(name))
  const advice = 'use suites such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'
  if (unknown !== undefined)
    throw new ConfigError(
      `\`cipherSuites\`: unexpected TLS cipher suite ${JSON.stringify(unknown)}: ${advice}`,
    )
  if (usable.length === 0)
    throw new ConfigError(`\`cipherSuites\`: RC4 and 3DES are not supported (${names}): ${advice}`)
  return [...TLS_1_3_SUITES, ...usable.flatMap((name) => TLS_1_2_SUITES.get(name) ?? [])].join(':')
}
