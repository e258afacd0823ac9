/** Reads the metrics and health checks of a member, from its own machine. */

import type { MemberSettings } from './member-settings.js'
import type { Platform } from './platform.js'

/** Returns the body of a page; an empty text if the member does not respond. @throws {CliError} */
export function readPage(
  platform: Platform,
  member: MemberSettings,
  path: string,
): Promise<string> {
  const { config, variables } = member
  const urls = [
    ...config.listenMetricsUrls,
    ...config.listenClientHttpUrls,
    ...config.listenClientUrls,
  ]
  const base = urls.find((url) => url.startsWith('http')) ?? ''
  const url = base.replace('//0.0.0.0', '//127.0.0.1').replace('[::]', '[::1]') + path
  const { ETCD_CERT_FILE: cert = '', ETCD_KEY_FILE: key = '' } = variables
  const files = url.startsWith('https') ? [cert, key] : []
  return platform.runDataStep(member, ['metrics', url, ...files], { isQuiet: true })
}
