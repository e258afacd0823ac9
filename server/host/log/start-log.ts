/** Describes a member's version and effective configuration for the first line of its log. */

import type { LogFields } from '../../../client/host/log.js'
import type { MemberConfig } from '../../config/config.js'
import { QUOTA_BYTES_DEFAULT } from '../../config/limits.js'
import { CONCLAVE_VERSION, ETCD_VERSION } from '../../config/version.js'
import type { TlsConfig, TlsSideConfig } from '../tls/config.js'

/** Returns the versions and all settings, spelled like flags. Contains no keys. */
export function describeStart(config: MemberConfig, tls: TlsConfig, storage: string): LogFields {
  const { discoverCluster, hasExplicitPeerUrls, authToken, ...settings } = config
  const fields = {
    conclaveVersion: CONCLAVE_VERSION,
    etcdVersion: ETCD_VERSION,
    nodeVersion: process.versions.node,
    storage,
    ...settings,
    quotaBackendBytes: config.quotaBackendBytes || QUOTA_BYTES_DEFAULT,
    // Its options name key files.
    authToken: authToken.split(',')[0],
    clientTls: describeTls(tls.client),
    peerTls: describeTls(tls.peer),
  }
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
      value,
    ]),
  )
}

function describeTls({ isSelfSigned, keyPair, ca, crl, requiresCertificate }: TlsSideConfig) {
  if (isSelfSigned) return 'auto'
  if (keyPair === undefined) return 'none'
  return {
    'cert-file': keyPair.cert.path,
    'trusted-ca-file': ca?.path,
    'crl-file': crl?.path,
    'client-cert-auth': requiresCertificate,
  }
}
