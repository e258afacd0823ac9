/** The files with which an operator connects as root: `admin/` in the cluster's folder. */

import { resolve } from 'node:path'
import type { KeyPair } from '../../../server/host/tls/files.js'
import { type ClusterInfo, issueFiles } from './cluster-folder.js'
import type { Files } from './templates.js'
import { formatVariables, toConnectionVariables } from './variables.js'

/** Returns the endpoints for the machine with the folder. On Kubernetes, it forwards a port. */
export function listAdminEndpoints({ platform, endpoints }: ClusterInfo): readonly string[] {
  return platform === 'kubernetes' ? ['https://127.0.0.1:2379'] : endpoints
}

/** Creates the key and the certificate of root. */
export function issueAdminFiles(validMs: number, authority: KeyPair): Files {
  const subject = { O: 'conclave', CN: 'root' }
  return issueFiles({ subject, usage: ['client'], validMs }, authority)
}

/** Returns the script that sets the variables of root, by its path in the cluster's folder. */
export function createAdminScript(info: ClusterInfo, dir: string): Files {
  const toPath = (name: string) => resolve(dir, 'admin', name)
  const exports = formatVariables(
    toConnectionVariables(listAdminEndpoints(info), toPath),
    'export ',
  )
  return { 'admin/env.sh': `unset CONCLAVE_USER CONCLAVE_PASSWORD\n${exports}` }
}
