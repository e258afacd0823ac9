/** A stand-in for kubectl, with the rules by which a StatefulSet replaces its pods. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Manifest } from '../../../cli/cluster/deploy/manifests.js'
import { toCommandLine } from '../../../cli/cluster/deploy/shell.js'
import { StandInCluster, type StandInHost } from './stand-in-cluster.js'

type Template = Manifest['spec']['template']

/**
 * Returns the pods of a folder. An image whose name contains `missing` does not start.
 *
 * @param kubectl the real program, which only renders the manifests.
 */
export async function createKubernetes(folder: string, kubectl: string): Promise<StandInCluster> {
  const cluster = await StandInCluster.create(folder)
  const objects = new Map<string, Manifest>()
  const pods = new Map<StandInHost, Template>()
  const applied = join(folder, '..', 'applied.json')
  const getSpec = () => objects.get('statefulset')!.spec
  const getRevision = () => JSON.stringify(getSpec().template)
  const sleeps = (host: StandInHost) => Boolean(pods.get(host)!.spec.containers[0]!.command)
  const runs = (host: StandInHost) => sleeps(host) || host.isStuck || host.server !== undefined
  const print = (value: unknown) => toCommandLine('printf', '%s', JSON.stringify(value) ?? '')

  async function replace(host: StandInHost): Promise<void> {
    await host.stop()
    pods.set(host, JSON.parse(getRevision()))
    if (sleeps(host) || getRevision().includes('missing')) return
    const { data } = objects.get('configmap')!
    const url = `https://${host.id}.${data['DOMAIN']}`
    await host.start({
      ...data,
      ETCD_NAME: host.id,
      ETCD_ADVERTISE_CLIENT_URLS: `${url}:2379`,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: `${url}:2380`,
    })
  }

  async function apply(items: Manifest[]): Promise<void> {
    // `apply` keeps a field that only a patch has set.
    const command = objects.get('statefulset')?.spec.template.spec.containers[0]?.command
    for (const item of items) objects.set(item.kind.toLowerCase(), item)
    if (command) Object.assign(getSpec().template.spec.containers[0]!, { command })
    for (const host of cluster.hosts) {
      for (const [name, text] of Object.entries(objects.get('secret')!.data))
        host.machine.writeFiles('/etc/conclave', { [name]: Buffer.from(text, 'base64') })
      if (!pods.has(host)) await replace(host)
    }
  }

  function get(kind: string): unknown {
    const object = objects.get(kind)
    if (kind !== 'pods') return object && { ...object, status: { updateRevision: getRevision() } }
    const items = [...pods].map(([host, template]) => ({
      metadata: { name: host.id, labels: { 'controller-revision-hash': JSON.stringify(template) } },
      spec: template.spec,
      status: { conditions: [{ type: 'Ready', status: runs(host) ? 'True' : 'False' }] },
    }))
    return { items }
  }

  const verbs: Record<string, (args: string[]) => unknown> = {
    kustomize: (args) => toCommandLine(kubectl, 'kustomize', ...args),
    apply: () => `cat >'${applied}' && kubectl applied`,
    applied: () => apply(JSON.parse(readFileSync(applied, 'utf8')).items),
    get: ([kind]) => print(get(kind!)),
    patch(args) {
      const { updateStrategy, template } = JSON.parse(args.at(-1)!).spec
      Object.assign(getSpec(), { updateStrategy })
      Object.assign(getSpec().template.spec.containers[0]!, template.spec.containers[0])
    },
    async delete(args) {
      for (const host of cluster.hosts) if (args.includes(host.id)) await replace(host)
    },
    async rollout() {
      if (getSpec().updateStrategy?.type === 'OnDelete') throw new Error('no rolling update')
      for (const host of cluster.hosts.toReversed()) {
        if (JSON.stringify(pods.get(host)) !== getRevision()) await replace(host)
        await cluster.waitUntilReady(host)
      }
    },
    exec([, id, ...args]) {
      const host = cluster.find(id!)
      if (!runs(host)) throw new Error('the container does not run')
      const words = args.slice(args.indexOf('--') + 1)
      return cluster.runOn(host, toCommandLine(...words), `data ${words.slice(4).join(' ')}`)
    },
  }
  cluster.addProgram('kubectl', async (words) => {
    const [verb, ...args] = words.slice(words[0] === '--namespace' ? 2 : 0)
    return String((await verbs[verb!]!(args)) ?? '')
  })
  return cluster
}
