/** Loads the certificates of a member, for its listeners and for its connections to peers. */

import { join } from 'node:path'
import { parseAddress } from '../../../client/host/grpc/address.js'
import { IS_NODE } from '../../../client/host/runtime/is-node.js'
import type { TlsTarget } from '../../../client/host/tls/connect.js'
import type { MemberConfig } from '../../config/config.js'
import { isTlsUrl, type ListenUrls, listClientSideUrls } from '../../config/urls.js'
import type { Host } from '../host.js'
import type { ListenTlsOptions } from '../network/listener.js'
import { CertificateRules } from './certificate-rules.js'
import type { TlsConfig, TlsSide } from './config.js'
import { trackRules } from './connection-report.js'
import { createTlsContext, type MemberTlsContext } from './context.js'
import { trackCertificates } from './expiry.js'
import { hasExpired, readKeyPair, type TlsFile } from './files.js'
import { verifyInMemory } from './memory-handshake.js'
import { checkPeerAddress } from './peer-address.js'
import { createReloadingContext } from './reloading-context.js'

/** Returns the TLS settings for a new connection to a host. */
export type TlsConnector = (host: string) => TlsTarget

/** The loaded TLS settings of a member. */
export interface MemberTls {
  /** Undefined if no client URL uses TLS. */
  readonly clients: ListenTlsOptions | undefined
  readonly peers: ListenTlsOptions
  readonly peerConnector: TlsConnector
}

/**
 * Reads the files, and creates self-signed certificates. The data directory must be locked.
 *
 * @throws {ConfigError} if a file is invalid.
 */
export async function loadMemberTls(
  host: Host,
  member: MemberConfig,
  config: TlsConfig,
): Promise<MemberTls> {
  for (const warning of config.warnings) host.log.warn(warning)
  const { outgoingKeyPair, ca, isSelfSigned, requiresCertificate } = config.peer
  const rules = new CertificateRules(config.peer, host.log)
  trackRules(member, 'peer', rules)
  const getContext = await loadContext('peer', host, member, config)
  const getOutgoingContext = outgoingKeyPair
    ? createReloadingContext(outgoingKeyPair, ca, config.protocol, host.log)
    : getContext
  // Peers do not verify self-signed certificates, so their expiry has no effect.
  if (config.peer.keyPair) trackCertificates(member, 'peer', getContext)
  if (outgoingKeyPair) trackCertificates(member, 'peer-client', getOutgoingContext)
  if (config.peer.keyPair) {
    const { cert } = config.peer.keyPair
    await warnIfRefused(cert, getContext(), 'server', getOutgoingContext(), host.log)
    if (requiresCertificate) {
      const file = outgoingKeyPair?.cert ?? cert
      await warnIfRefused(file, getOutgoingContext(), 'client', getContext(), host.log)
    }
  }
  return {
    clients: await loadClientTls(host, member, config),
    peers: {
      certificate: getContext,
      requireClientCertificate: requiresCertificate,
      async verifyClient(certificate, socket) {
        rules.admit(certificate, socket)
        if (config.checksPeerAddress) await checkPeerAddress(certificate.leaf, socket)
        return undefined
      },
    },
    peerConnector: (name) => ({
      context: getOutgoingContext(),
      name,
      insecureSkipVerify: isSelfSigned,
      check: (certificate, socket) => rules.admit(certificate, socket),
    }),
  }
}

type TlsHost = Pick<Host, 'log' | 'isVolatile'>
type TlsOwner = ListenUrls &
  Pick<MemberConfig, 'dataDir' | 'advertiseClientUrls' | 'initialAdvertisePeerUrls'>

/** Loads the settings for client URLs; undefined if none uses TLS. @throws {ConfigError} */
export async function loadClientTls(
  host: TlsHost,
  member: TlsOwner,
  config: TlsConfig,
): Promise<ListenTlsOptions | undefined> {
  if (!listClientSideUrls(member).some(isTlsUrl)) return undefined
  const { outgoingKeyPair, requiresCertificate } = config.client
  if (outgoingKeyPair !== undefined) readKeyPair(outgoingKeyPair)
  const rules = new CertificateRules(config.client, host.log)
  trackRules(member, 'client', rules)
  const getContext = await loadContext('client', host, member, config)
  trackCertificates(member, 'client', getContext)
  if (config.client.keyPair) {
    // The authorities that clients trust are not known, so the certificate vouches for itself.
    const context = getContext()
    const verifier = createTlsContext({ clientCa: context.cert! }, config.protocol)
    await warnIfRefused(config.client.keyPair.cert, context, 'server', verifier, host.log)
  }
  return {
    certificate: getContext,
    requireClientCertificate: requiresCertificate,
    async verifyClient(certificate, socket) {
      rules.admit(certificate, socket)
      return config.isCommonNameUser ? certificate.commonName : undefined
    },
  }
}

/** Only warns, because the other side may trust other authorities than this member. */
async function warnIfRefused(
  file: TlsFile,
  holder: MemberTlsContext,
  role: 'server' | 'client',
  verifier: MemberTlsContext,
  log: TlsHost['log'],
): Promise<void> {
  // An expired certificate has a warning of its own, and Deno would refuse valid ones here.
  if (!IS_NODE || hasExpired({ cert: holder.cert! })) return
  await verifyInMemory(holder, role, verifier).catch(({ message }: Error) => {
    log.warn(`the TLS certificate fails verification as that of a ${role}`, {
      file: file.path,
      reason: message,
    })
  })
}

async function loadContext(
  side: TlsSide,
  { log, isVolatile }: TlsHost,
  member: TlsOwner,
  config: TlsConfig,
): Promise<() => MemberTlsContext> {
  const { protocol, selfSignedYears } = config
  const { isSelfSigned, keyPair, ca } = config[side]
  if (!isSelfSigned) return createReloadingContext(keyPair, ca, protocol, log)
  const { createSelfSigned, ensureSelfSignedFiles } = await import('./self-signed.js')
  const urls =
    side === 'client'
      ? [...listClientSideUrls(member), ...member.advertiseClientUrls]
      : [...member.listenPeerUrls, ...member.initialAdvertisePeerUrls]
  const hosts = [...new Set(urls.map((url) => parseAddress(url).host))]
  if (isVolatile) {
    const context = createTlsContext(createSelfSigned(hosts, selfSignedYears), protocol)
    return () => context
  }
  const toFile = (name: string) => ({
    option: 'dataDir',
    path: join(member.dataDir, 'fixtures', side, name),
  })
  const files = { cert: toFile('cert.pem'), key: toFile('key.pem') }
  await ensureSelfSignedFiles(files, hosts, selfSignedYears)
  return createReloadingContext(files, undefined, protocol, log)
}
