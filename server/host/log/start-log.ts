/** Describes a member's version and effective configuration for the first line of its log. */

import type { LogFields } from '../../../client/host/log.js'
import type { MemberConfig } from '../../config/config.js'
import { OPTION_LIST } from '../../config/options.js'
import { CONCLAVE_VERSION, ETCD_VERSION } from '../../config/version.js'
import type { TlsConfig, TlsSideConfig } from '../tls/config.js'

/** Returns the versions and all settings, spelled like flags. Contains no keys. */
export function describeStart(config: MemberConfig, tls: TlsConfig, storage: string): LogFields {
  const { discoverCluster, hasExplicitPeerUrls, ...settings }: Record<string, unknown> = {
    ...config,
  }
  for (const [name, { isSecret, toLog }] of OPTION_LIST)
    if (isSecret) delete settings[name]
    else if (toLog && name in settings) settings[name] = toLog(settings[name])
  const fields = {
    conclaveVersion: CONCLAVE_VERSION,
    etcdVersion: ETCD_VERSION,
    nodeVersion: process.versions.node,
    storage,
    ...settings,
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
