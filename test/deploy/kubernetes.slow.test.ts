/**
 * Runs the pods of the manifests as processes, with their arguments, variables and probes: those in
 * `deploy/kubernetes`, and those that `conclave init` writes.
 */

import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { parse, parseAllDocuments } from 'yaml'
import { CONCLAVE_VERSION } from '../../server/config/version.js'
import { initCluster } from '../support/cluster-folder.js'
import { LocalMachine, type Variables } from '../support/deploy/local-machine.js'
import { COMMAND, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'

const NAMESPACE = 'staging'

type Named = { readonly name: string }

const kubectl = findTool('kubectl', 'KUBECTL_BIN')
const read = (name: string) => readFileSync(`deploy/kubernetes/${name}`, 'utf8')
const parseObjects = (text: string) =>
  parseAllDocuments(text).map((document) => parse(document.toString()))
const render = (folder: string) =>
  parseObjects(execFileSync(kubectl!, ['kustomize', folder], { encoding: 'utf8' }))
const kustomization = parse(read('kustomization.yaml'))
const init = (...flags: string[]) =>
  initCluster('--for=kubernetes', `--namespace=${NAMESPACE}`, ...flags)
const [secured, large] = [
  await init(),
  await init('--hosts=a,b,c,d,e', '--image=example.com/c@sha256:1'),
]

describe('deploy/kubernetes', () => {
  test('names the image of this version', () => {
    expect(kustomization.images).toMatchObject([{ name: 'conclave', newTag: CONCLAVE_VERSION }])
  })

  testManifests((kustomization.resources as string[]).map(read).flatMap(parseObjects))
})

describeWithTools({ kubectl }, 'conclave init --for kubernetes', () => {
  test('runs a member on each of the given nodes, with the given image', () => {
    const objects = render(large)
    const { metadata, spec } = objects.find(({ kind }) => kind === 'StatefulSet')
    const { affinity, containers } = spec.template.spec
    const { nodeSelectorTerms } =
      affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution
    expect([metadata.namespace, spec.replicas, containers[0].image]).toEqual([
      NAMESPACE,
      5,
      'example.com/c@sha256:1',
    ])
    expect(nodeSelectorTerms).toMatchObject(
      [...'abcde'].map((node) => ({ matchFields: [{ values: [node] }] })),
    )
    const { data } = objects.find(({ kind }) => kind === 'ConfigMap')
    expect(data.ETCD_INITIAL_CLUSTER.split(',')).toHaveLength(5)
  })

  test('has no address in front of the members, and no key of the authority or of root', () => {
    const objects = render(secured)
    expect(
      objects.flatMap(({ kind, spec }) => (kind === 'Service' ? [spec.clusterIP] : [])),
    ).toEqual(['None'])
    const keys = Object.values<string>(objects.find(({ kind }) => kind === 'Secret').data)
      .map((text) => Buffer.from(text, 'base64').toString())
      .filter((text) => text.includes('PRIVATE KEY'))
    expect(keys).toEqual([readFileSync(`${secured}/members/all/key.pem`, 'utf8')])
  })

  testManifests(render(secured), secured)
})

/** @param clusterFolder has the certificate of root, if the members require one. */
function testManifests(objects: ReturnType<typeof parseObjects>, clusterFolder?: string): void {
  const find = (kind: string, name = 'conclave') =>
    objects.find((object) => object.kind === kind && object.metadata.name === name)
  const statefulSet = find('StatefulSet').spec
  const headless = find('Service', statefulSet.serviceName).spec
  const [container] = statefulSet.template.spec.containers
  const [volume] = container.volumeMounts
  const findPort = (name: string): number =>
    container.ports.find((port: Named) => port.name === name).containerPort
  const hostName = (ordinal: number) =>
    `conclave-${ordinal}.${statefulSet.serviceName}.${NAMESPACE}.svc`

  let pods: LocalMachine[]

  /** Starts a container as the kubelet does: a variable can refer only to earlier ones. */
  function start(pod: LocalMachine, configChanges: Variables = {}): void {
    const fields: Variables = {
      'metadata.name': `conclave-${pods.indexOf(pod)}`,
      'metadata.namespace': NAMESPACE,
    }
    const { data } = find('ConfigMap', container.envFrom[0].configMapRef.name)
    const variables = { ...data, ...configChanges }
    const expand = (text: string) =>
      text.replace(/\$\((\w+)\)/g, (all, name) => variables[name] ?? all)
    for (const { name, value, valueFrom } of container.env)
      variables[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : expand(value)
    for (const { name, mountPath } of container.volumeMounts) {
      const { secret } =
        statefulSet.template.spec.volumes?.find((one: Named) => one.name === name) ?? {}
      if (secret === undefined) mkdirSync(pod.map(`${mountPath}/lost+found`), { recursive: true })
      else
        for (const [file, text] of Object.entries<string>(find('Secret', secret.secretName).data))
          pod.writeFiles(mountPath, { [file]: Buffer.from(text, 'base64') })
    }
    pod.clusterFolder = clusterFolder
    pod.start(['node', COMMAND, ...container.args.map(expand)], variables)
  }

  type ProbeName = 'startupProbe' | 'livenessProbe' | 'readinessProbe'

  function passes(pod: LocalMachine, name: ProbeName): Promise<boolean> {
    const { httpGet, timeoutSeconds } = container[name]
    return pod.probe(findPort(httpGet.port), httpGet.path, timeoutSeconds * 1000)
  }

  const waitForProbe = (pod: LocalMachine, name: ProbeName) =>
    waitFor(name, () => passes(pod, name))
  const get = async (pod: LocalMachine, key: string) =>
    (await pod.withClient(({ kv }) => kv.get(key)))?.text()

  describe('the manifests', () => {
    test('refer to the labels, ports and volume of the pods', () => {
      const { labels } = statefulSet.template.metadata
      expect(statefulSet.selector.matchLabels).toEqual(labels)
      expect(find('PodDisruptionBudget').spec.selector.matchLabels).toEqual(labels)
      expect(find('NetworkPolicy').spec.podSelector.matchLabels).toEqual(labels)
      for (const { selector, ports } of objects.flatMap((one) =>
        one.kind === 'Service' ? one.spec : [],
      )) {
        expect(selector).toEqual(labels)
        for (const { port, targetPort } of ports) expect(findPort(targetPort)).toBe(port)
      }
      expect(statefulSet.volumeClaimTemplates[0].metadata.name).toBe(volume.name)
    })

    test('let members find each other before they are ready, and keep a majority', () => {
      expect(statefulSet.podManagementPolicy).toBe('Parallel')
      expect(headless).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true })
      expect(find('PodDisruptionBudget').spec.maxUnavailable).toBeLessThan(statefulSet.replicas / 2)
    })
  })

  describe('the pods, step by step', () => {
    beforeAll(async () => {
      const hostNames = Array.from({ length: statefulSet.replicas }, (_, i) => hostName(i))
      pods = await LocalMachine.create(...hostNames)
    })
    afterAll(() => Promise.all(pods.map((pod) => pod.remove())))

    test('a single pod is live but not ready', async () => {
      start(pods[0]!)
      await waitForProbe(pods[0]!, 'startupProbe')
      await waitForProbe(pods[0]!, 'livenessProbe')
      expect(await passes(pods[0]!, 'readinessProbe')).toBe(false)
      expect(pods[0]!.member.stderr).not.toMatch(/unrecognized|no effect/)
    })

    test('all pods form one cluster', async () => {
      for (const pod of pods.slice(1)) start(pod)
      for (const pod of pods) await waitForProbe(pod, 'readinessProbe')
      await pods[0]!.withClient(({ kv }) => kv.put('first', 'kept'))
      for (const pod of pods) expect(await get(pod, 'first')).toBe('kept')
    })

    test('the cluster accepts writes during a rolling update', async () => {
      for (const pod of pods.toReversed()) {
        expect(await pod.member.end('SIGTERM')).toBe(0)
        const other = pods.find((each) => each !== pod)!
        await other.withClient(({ kv }) => kv.put('down', pod.member.name))
        start(pod, { ETCD_INITIAL_CLUSTER_STATE: 'existing' })
        await waitForProbe(pod, 'readinessProbe')
        expect(await get(pod, 'down')).toBe(pod.member.name)
      }
    })

    test('a pod that has lost its volume starts only after its member was replaced', async () => {
      const pod = pods[2]!
      const { memberId: id } = await pod.withClient(
        async (client) => (await client.maintenance.status()).header,
      )
      await pod.member.end()
      rmSync(pod.map(volume.mountPath), { recursive: true })
      start(pod, { ETCD_INITIAL_CLUSTER_STATE: 'existing' })
      await waitFor('the exit', () => !pod.member.isUp, 60_000)
      expect(pod.member.exitCode).toBe(1)
      await pods[0]!.withClient(async ({ cluster }) => {
        // The cluster refuses changes until its members have been connected for five seconds.
        const retry = (change: () => Promise<unknown>) =>
          waitFor('the membership change', () =>
            change().then(
              () => true,
              () => false,
            ),
          )
        await retry(() => cluster.remove(id))
        await retry(() =>
          cluster.add(pod.map(`${clusterFolder ? 'https' : 'http'}://${hostName(2)}:2380`)),
        )
      })
      pod.member.start()
      await waitForProbe(pod, 'readinessProbe')
      expect(await get(pod, 'first')).toBe('kept')
    })

    test('the pod of a removed member stays live, so that it is not restarted', async () => {
      const pod = pods[2]!
      const { header } = await pod.withClient(({ maintenance }) => maintenance.status())
      await waitFor('the removal', () =>
        pods[0]!
          .withClient(({ cluster }) => cluster.remove(header.memberId))
          .then(
            () => true,
            () => false,
          ),
      )
      await waitFor('the message', () => pod.member.stderr.includes('is idle'))
      await waitForProbe(pod, 'livenessProbe')
      expect(await passes(pod, 'readinessProbe')).toBe(false)
      expect(await pod.member.end('SIGTERM')).toBe(0)
      start(pod, { ETCD_INITIAL_CLUSTER_STATE: 'existing' })
      await waitFor('the message after a restart', () => pod.member.stderr.includes('is idle'))
    })
  })
}
