/** Creates the files of the members for each platform, from those in `deploy/`. */

import type { KeyPair } from '../../../server/host/tls/files.js'
import { type ClusterInfo, issueFiles } from './cluster-folder.js'
import { isLoopbackHost, toMemberName, toUrl } from './hosts.js'
import {
  type Files,
  inFolder,
  readTemplate,
  readTemplates,
  replaceIn,
  setVariables,
} from './templates.js'

/** Lines for the settings of a member in a container. */
export const IDLE_SETTING = `
# A removed member that exits would be restarted forever.
ETCD_IDLE_AFTER_REMOVAL=true
`

/** What the files of all members depend on. */
export interface ClusterPlan extends ClusterInfo {
  /** The host in each member's URLs. */
  readonly hosts: readonly string[]
  readonly authority: KeyPair
  /** Milliseconds for which new certificates are valid. */
  readonly validMs: number
}

/** Returns the hosts of the pods on Kubernetes. */
export function listPodHosts(namespace: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `conclave-${i}.conclave-members.${namespace}.svc`)
}

/** Returns the files of the member on a machine. */
export function createMachineFiles(
  plan: ClusterPlan,
  host: string,
  state: 'new' | 'existing',
): Files {
  const anyAddress = plan.hosts.some((one) => one.includes(':')) ? '::' : '0.0.0.0'
  const listenHost = isLoopbackHost(host) ? host : anyAddress
  const settings = readTemplate('cluster/conclave.env')
  return {
    ...issueMemberFiles(plan, [host]),
    host: `${host}\n`,
    'conclave.env': setVariables(plan.platform === 'compose' ? settings + IDLE_SETTING : settings, {
      ETCD_NAME: toMemberName(host),
      ETCD_LISTEN_CLIENT_URLS: toUrl(listenHost, 2379),
      ETCD_ADVERTISE_CLIENT_URLS: toUrl(host, 2379),
      ETCD_LISTEN_PEER_URLS: toUrl(listenHost, 2380),
      ETCD_INITIAL_ADVERTISE_PEER_URLS: toUrl(host, 2380),
      ETCD_INITIAL_CLUSTER: formatMembers(plan.hosts, toMemberName),
      ETCD_INITIAL_CLUSTER_STATE: state,
      ...toIdSettings(plan),
    }),
    'member.sh': readTemplate('cluster/member.sh'),
    'service.sh': readTemplate(`${plan.platform}/service.sh`),
    ...(plan.platform === 'systemd'
      ? { 'conclave.service': readTemplate('systemd/conclave.service') }
      : { 'compose.yaml': createComposeFile(plan.image) }),
  }
}

/**
 * Returns the manifests, and the files that all pods share.
 *
 * @param nodes the nodes on which the pods may run; empty for any.
 */
export function createKubernetesFiles(plan: ClusterPlan, nodes: readonly string[]): Files {
  const { hosts, image } = plan
  const namespace = JSON.stringify(plan.namespace)
  const domain = hosts[0]!.replace(/^[^.]*\./, '')
  const files = {
    ...readTemplates('kubernetes-secure'),
    ...inFolder('base', readTemplates('kubernetes')),
  }
  const change = (path: string, pattern: RegExp, replacement: string) => {
    files[path] = replaceIn(files[path]!, pattern, replacement)
  }
  change('kustomization.yaml', /^namespace: .*/m, `namespace: ${namespace}`)
  change('kustomization.yaml', /count: 3/, `count: ${hosts.length}`)
  change('namespace.yaml', /name: .*/, `name: ${namespace}`)
  if (image !== undefined)
    change('base/kustomization.yaml', /# Replace this.*\n.*\n.*newTag.*/, `newName: "${image}"`)
  if (nodes.length > 0) files['stateful-set-patch.yaml'] += formatNodeAffinity(nodes)
  const variables = setVariables(readTemplate('cluster/conclave.env'), {
    ETCD_NAME: undefined,
    ETCD_ADVERTISE_CLIENT_URLS: undefined,
    ETCD_INITIAL_ADVERTISE_PEER_URLS: undefined,
    ETCD_INITIAL_CLUSTER: formatMembers(hosts, (host) => host.split('.')[0]!),
    // The kubelet's probes have no certificate.
    ETCD_LISTEN_METRICS_URLS: 'http://0.0.0.0:2381',
    // A new pod has another address, and DNS follows only later.
    ETCD_PEER_SKIP_CLIENT_SAN_VERIFICATION: 'true',
    ...toIdSettings(plan),
  })
  const shared = {
    ...issueMemberFiles(plan, [`*.${domain}`]),
    'conclave.env': `${variables}\n# The host name of each pod ends in this.\nDOMAIN=${domain}\n`,
  }
  return { ...files, ...inFolder('members/all', shared) }
}

function toIdSettings({ id }: ClusterInfo): Record<string, string> {
  return { ETCD_INITIAL_CLUSTER_TOKEN: id, ETCD_BACKUP_DIR: `/var/backups/conclave/${id}` }
}

function issueMemberFiles({ authority, validMs }: ClusterPlan, hosts: readonly string[]): Files {
  const spec = {
    subject: { O: 'conclave', CN: 'conclave-member' },
    usage: ['server', 'client'],
    // For tunnels such as `kubectl port-forward`.
    hosts: [...new Set([...hosts, 'localhost', '127.0.0.1', '::1'])],
    validMs,
  } as const
  return { ...issueFiles(spec, authority), 'data.sh': readTemplate('cluster/data.sh') }
}

function formatMembers(hosts: readonly string[], toName: (host: string) => string): string {
  return hosts.map((host) => `${toName(host)}=${toUrl(host, 2380)}`).join()
}

function createComposeFile(image: string | undefined): string {
  const text = readTemplate('compose/compose.yaml')
  if (image === undefined) return text
  return replaceIn(text, /image: .*\n.*\n *pull_policy: never/, `image: "${image}"`)
}

function formatNodeAffinity(nodes: readonly string[]): string {
  const terms = nodes.map(
    (node) =>
      `        - matchFields: [{ key: metadata.name, operator: In, values: ["${node}"] }]\n`,
  )
  return `- op: add
  path: /spec/template/spec/affinity/nodeAffinity
  value:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
${terms.join('')}`
}
