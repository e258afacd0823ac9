/** Validates the TLS options. Error messages contain etcd's where etcd has the same check. */

import type { SecureVersion } from 'node:tls'
import { ConfigError } from '../../config/config.js'
import { type MemberTlsOptions, TLS_OPTIONS } from '../../config/options.js'
import { isTlsUrl, type ListenUrls, listClientSideUrls } from '../../config/urls.js'
import { toOpensslCiphers } from './cipher-suites.js'
import type { TlsProtocol } from './context.js'
import type { KeyPairFiles, TlsFile } from './files.js'

/** TLS settings for either clients or peers. */
export interface TlsSideConfig {
  /** Whether the member creates its own certificate. It then verifies no others. */
  readonly isSelfSigned: boolean
  readonly keyPair?: KeyPairFiles | undefined
  /** Replaces `keyPair` on connections that the member opens. */
  readonly outgoingKeyPair?: KeyPairFiles | undefined
  readonly ca?: TlsFile | undefined
  readonly crl?: TlsFile | undefined
  readonly requiresCertificate: boolean
  /** Empty: all are allowed. */
  readonly allowedCommonNames: readonly string[]
  /** Empty: all are allowed. */
  readonly allowedHosts: readonly string[]
}

/** Valid TLS settings of a member. */
export interface TlsConfig {
  readonly client: TlsSideConfig
  readonly peer: TlsSideConfig
  readonly protocol: TlsProtocol
  readonly isCommonNameUser: boolean
  readonly checksPeerAddress: boolean
  readonly selfSignedYears: number
  /** Messages for the log, about options that protect less than they seem to. */
  readonly warnings: readonly string[]
}

/** The options of each side. */
const OPTION_NAMES = {
  client: {
    auto: 'autoTls',
    keyPair: ['certFile', 'keyFile'],
    outgoingKeyPair: ['clientCertFile', 'clientKeyFile'],
    ca: 'trustedCaFile',
    crl: 'clientCrlFile',
    certAuth: 'clientCertAuth',
    hosts: 'clientCertAllowedHostname',
  },
  peer: {
    auto: 'peerAutoTls',
    keyPair: ['peerCertFile', 'peerKeyFile'],
    outgoingKeyPair: ['peerClientCertFile', 'peerClientKeyFile'],
    ca: 'peerTrustedCaFile',
    crl: 'peerCrlFile',
    certAuth: 'peerClientCertAuth',
    hosts: 'peerCertAllowedHostname',
  },
} as const

/** Whether settings apply to clients or to peers. */
export type TlsSide = keyof typeof OPTION_NAMES
type FileOption = Extract<keyof MemberTlsOptions, `${string}File`>

const SELF_SIGNED_YEARS_MAX = 1000
const SELF_SIGNED: TlsSideConfig = {
  isSelfSigned: true,
  requiresCertificate: false,
  allowedCommonNames: [],
  allowedHosts: [],
}

/** Adds the defaults and validates the options, without reading files. @throws {ConfigError} */
export function resolveTlsConfig(options: MemberTlsOptions, urls: ListenUrls): TlsConfig {
  const client = resolveSide('client', options, listClientSideUrls(urls))
  const peer = resolveSide('peer', options, urls.listenPeerUrls)
  const years =
    options.selfSignedCertValidityYears ?? TLS_OPTIONS.selfSignedCertValidityYears.default
  const areYearsValid = Number.isInteger(years) && years > 0 && years <= SELF_SIGNED_YEARS_MAX
  if ((client.isSelfSigned || peer.isSelfSigned) && !areYearsValid)
    throw new ConfigError(
      `\`selfSignedCertValidityYears\` must be a whole number from 1 to ${SELF_SIGNED_YEARS_MAX}, not ${years}`,
    )
  return {
    client: client.isSelfSigned ? SELF_SIGNED : client,
    peer: peer.isSelfSigned ? SELF_SIGNED : peer,
    protocol: resolveProtocol(options),
    isCommonNameUser: options.clientCertAuth === true,
    checksPeerAddress: options.peerSkipClientSanVerification !== true,
    selfSignedYears: years,
    warnings: [
      ...findWarnings('client', client, options, [
        ...urls.listenClientUrls,
        ...urls.listenClientHttpUrls,
      ]),
      ...findWarnings('peer', peer, options, urls.listenPeerUrls),
    ],
  }
}

function resolveSide(
  side: TlsSide,
  options: MemberTlsOptions,
  urls: readonly string[],
): TlsSideConfig {
  const names = OPTION_NAMES[side]
  const keyPair = toKeyPair(options, names.keyPair)
  const isSelfSigned = keyPair === undefined && options[names.auto] === true
  const tlsUrl = urls.find(isTlsUrl)
  if (tlsUrl !== undefined && keyPair === undefined && !isSelfSigned)
    throw new ConfigError(
      side === 'client'
        ? `TLS key/cert (\`certFile\`, \`keyFile\`) must be provided for client url ${tlsUrl} with HTTPS scheme`
        : `cannot listen on TLS for ${tlsUrl.replace(/^\w+:\/\//, '')}: KeyFile and CertFile are not presented: set \`peerCertFile\` and \`peerKeyFile\``,
    )
  const allowedCommonNames = side === 'peer' ? (options.peerCertAllowedCn ?? []) : []
  const allowedHosts = options[names.hosts] ?? []
  if (allowedCommonNames.length > 0 && allowedHosts.length > 0)
    throw new ConfigError(
      'AllowedCNs and AllowedHostnames are mutually exclusive: set either `peerCertAllowedCn` or `peerCertAllowedHostname`',
    )
  const ca = toFile(options, names.ca)
  return {
    isSelfSigned,
    keyPair,
    outgoingKeyPair: toKeyPair(options, names.outgoingKeyPair, 'ClientKeyFile and ClientCertFile'),
    ca,
    crl: toFile(options, names.crl),
    requiresCertificate: ca !== undefined || options[names.certAuth] === true,
    allowedCommonNames,
    allowedHosts,
  }
}

function toFile(options: MemberTlsOptions, option: FileOption): TlsFile | undefined {
  const path = options[option]
  // Messages contain the path, and must not contain a key.
  if (path?.includes('-----BEGIN'))
    throw new ConfigError(`\`${option}\` must be the path of a file, not its content`)
  return path ? { option, path } : undefined
}

function toKeyPair(
  options: MemberTlsOptions,
  names: readonly [FileOption, FileOption],
  etcdNames = 'KeyFile and CertFile',
): KeyPairFiles | undefined {
  const [cert, key] = names.map((name) => toFile(options, name))
  if (cert !== undefined && key !== undefined) return { cert, key }
  if (cert === undefined && key === undefined) return undefined
  const [given, missing] = cert === undefined ? [names[1], names[0]] : names
  throw new ConfigError(
    `${etcdNames} must both be present: set \`${missing}\` as well as \`${given}\``,
  )
}

function* findWarnings(
  side: TlsSide,
  config: TlsSideConfig,
  options: MemberTlsOptions,
  urls: readonly string[],
): Iterable<string> {
  const { isSelfSigned, keyPair, ca, crl, requiresCertificate } = config
  const hasRules =
    crl !== undefined || config.allowedCommonNames.length + config.allowedHosts.length > 0
  if (keyPair !== undefined && options[OPTION_NAMES[side].auto])
    yield `ignoring ${side} auto TLS since certs given`
  if (isSelfSigned && (requiresCertificate || hasRules))
    yield `${side} certificates are not checked with auto TLS: set a certificate file and a key file`
  else if (hasRules && !requiresCertificate)
    yield `${side}s can connect without a certificate, despite the allowed names or the revocation list: set a trusted CA file`
  else if (requiresCertificate && ca === undefined)
    yield `${side} certificates of all public authorities are accepted: set a trusted CA file`
  const plainUrls = urls.filter((url) => !isTlsUrl(url))
  if (plainUrls.length > 0 && (keyPair !== undefined || isSelfSigned || requiresCertificate))
    yield `the TLS settings do not apply to ${side}s on ${plainUrls.join(', ')}: use https or unixs`
}

function resolveProtocol(options: MemberTlsOptions): TlsProtocol {
  const { tlsMinVersion, tlsMaxVersion, cipherSuites = [] } = options
  const minVersion = toVersion('tlsMinVersion', tlsMinVersion || TLS_OPTIONS.tlsMinVersion.default)
  const maxVersion = toVersion('tlsMaxVersion', tlsMaxVersion || TLS_OPTIONS.tlsMaxVersion.default)
  if (minVersion > maxVersion)
    throw new ConfigError(
      `\`tlsMinVersion\`: min version (${tlsMinVersion}) is greater than max version (${tlsMaxVersion})`,
    )
  if (minVersion === 'TLSv1.3' && cipherSuites.length > 0)
    throw new ConfigError(
      '`cipherSuites`: cipher suites cannot be configured when only TLS1.3 is enabled',
    )
  return { minVersion, maxVersion, ciphers: toOpensslCiphers(cipherSuites) }
}

function toVersion(option: keyof MemberTlsOptions, text: string): SecureVersion {
  if (text === 'TLS1.2') return 'TLSv1.2'
  if (text === 'TLS1.3') return 'TLSv1.3'
  throw new ConfigError(
    `\`${option}\`: unexpected TLS version ${JSON.stringify(text)} (must be one of: TLS1.2, TLS1.3)`,
  )
}
