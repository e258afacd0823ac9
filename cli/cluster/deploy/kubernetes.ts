/**
 * Deploys members to Kubernetes, through kubectl.
 *
 * Only a running pod gives access to its volumes, so a stopped member is a pod that runs `sleep`.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { CliContext } from '../../core/cli-context.js'
import type { ClusterFolder } from '../setup/cluster-folder.js'
import {
  findContainer,
  type Manifest,
  type Manifests,
  type PodSpec,
  renderManifests,
} from './manifests.js'
import { assertKeepsRevocations } from './member-certificates.js'
import type { MemberSettings } from './member-settings.js'
import { type DataStep, formatNames, type Platform, toDataArguments } from './platform.js'
import { failure, type Shell, type Streams, toCommandLine } from './shell.js'
import { confirmMajorityWithout } from './working-members.js'

const WAIT_MS_MAX = 600_000
/** Time in which a new pod usually becomes ready, in milliseconds. */
const START_MS = 120_000
const POLL_MS = 2_000
const ON_DELETE = { type: 'OnDelete', rollingUpdate: null }
const SLEEPING = {
  command: ['sleep', '86400'],
  args: null,
  startupProbe: null,
  livenessProbe: null,
  readinessProbe: null,
}

interface Pod {
  readonly metadata: { name: string; labels: Record<string, string>; deletionTimestamp?: string }
  readonly spec: PodSpec
  readonly status?: { conditions?: readonly { type: string; status: string }[] }
}

const isSleeping = ({ spec }: { spec: PodSpec }) => findContainer(spec)?.command?.[0] === 'sleep'
const isReady = ({ metadata, status }: Pod) =>
  metadata.deletionTimestamp === undefined &&
  status?.conditions?.find(({ type }) => type === 'Ready')?.status === 'True'
const isServing = (pod: Pod) => isReady(pod) && !isSleeping(pod)
const decode = (base64 = '') => Buffer.from(base64, 'base64').toString()

/** The pods of a folder. */
export class Kubernetes implements Platform {
  readonly members: readonly MemberSettings[]
  readonly #context: CliContext
  readonly #shell: Shell
  readonly #manifests: Manifests
  /** Whether {@link closeData} has members to start. */
  #hasStoppedForAccess = false

  /** Reads and checks the files of the pods. @throws {CliError} */
  static async load(context: CliContext, folder: ClusterFolder, shell: Shell): Promise<Kubernetes> {
    return new Kubernetes(context, shell, await renderManifests(folder, shell))
  }

  private constructor(context: CliContext, shell: Shell, manifests: Manifests) {
    this.members = manifests.members
    this.#context = context
    this.#shell = shell
    this.#manifests = manifests
  }

  async deploy(): Promise<void> {
    await this.#checkInstalled()
    if ((await this.#listPods()).some(isServing)) await this.#replaceServingPods()
    await this.#apply(this.members)
    this.#context.print(['Waiting for the members.'])
    await this.#waitForRollout()
    await this.#waitForRevocationList()
  }

  async openData(): Promise<void> {
    await this.#checkInstalled()
    const down = await this.#listWithout(isReady)
    if (down.length === 0) return
    if (down.length === this.members.length) await this.#apply([])
    this.#hasStoppedForAccess = true
    await this.#stop(down)
  }

  async closeData(): Promise<void> {
    if (this.#hasStoppedForAccess) await this.#apply(this.members)
  }

  runDataStep(member: MemberSettings, step: DataStep, streams?: Streams): Promise<string> {
    const script = readFileSync(join(member.path, 'data.sh'), 'utf8').replaceAll('\r', '')
    const words = ['sh', '-c', script, 'data.sh', ...toDataArguments(member, step)]
    return this.#exec(member, `run the step "${step[0]}"`, words, streams)
  }

  formatStopCommand({ id }: MemberSettings): string {
    return `kubectl --namespace ${this.#manifests.namespace} delete pod ${id}`
  }

  async stop(members: readonly MemberSettings[]): Promise<MemberSettings[]> {
    this.#hasStoppedForAccess = false
    await this.#checkInstalled()
    await this.#stop(members).catch((error) => this.#warn(error))
    return this.#listWithout((pod) => isReady(pod) && isSleeping(pod), members)
  }

  async start(members: readonly MemberSettings[]): Promise<MemberSettings[]> {
    try {
      await this.#apply(members)
      if (members.length === this.members.length) await this.#waitForRollout()
    } catch (error) {
      this.#warn(error as Error)
    }
    return this.#listWithout(isServing, members)
  }

  /** A rolling update would stop the last pods even while the first one is down. */
  async #replaceServingPods(): Promise<void> {
    const hasStartedPods = await this.#apply(this.members, true)
    const revision = await this.#readRevision()
    const isOutdated = (pod: Pod) => pod.metadata.labels['controller-revision-hash'] !== revision
    const outdated = (await this.#listPods())
      .filter(isOutdated)
      .map(({ metadata }) => metadata.name)
    for (const member of this.members.slice(this.#manifests.partition).toReversed()) {
      if (!outdated.includes(member.id)) continue
      await confirmMajorityWithout(this, member, hasStartedPods ? START_MS : undefined)
      this.#context.print([`Restarting ${member.id} with its new settings.`])
      await this.#deletePods([member], (_, isCurrent) => !isCurrent)
      await this.#waitUntil(`${member.id} is not ready`, async () => {
        const isDone = (pod: Pod) => isServing(pod) && !isOutdated(pod)
        return (await this.#listWithout(isDone, [member])).length === 0
      })
    }
  }

  /** Refuses to replace the members of another folder, or to take a revocation back. */
  async #checkInstalled(): Promise<void> {
    const { namespace, files } = this.#manifests
    const { path, variables } = this.members[0]!
    const secret = await this.#get('secret')
    if (secret === undefined && (await this.#get('statefulset')) === undefined) return
    const token = 'ETCD_INITIAL_CLUSTER_TOKEN'
    const isOwn =
      decode(secret?.data['key.pem']) === decode(files['key.pem']) ||
      (await this.#get('configmap'))?.data[token] === (variables[token] ?? '')
    if (!isOwn)
      throw failure(
        `the namespace ${namespace} has the members of another folder. Use that folder, another context of kubectl, or init with another --namespace.`,
      )
    assertKeepsRevocations(path, decode(secret?.data['crl.pem']))
  }

  /**
   * Applies the manifests, and replaces the outdated pods of `members` that serve nothing. A rolling
   * update would wait forever for the first of them, which cannot become ready alone.
   *
   * @param keepsOthers whether no rolling update follows, which would replace the other pods too.
   * @returns whether it has replaced a pod.
   */
  async #apply(
    members: readonly MemberSettings[],
    keepsOthers = members.length < this.members.length,
  ): Promise<boolean> {
    const installed = await this.#get('statefulset')
    if (installed && isSleeping(installed.spec.template)) await this.#patch({ command: null })
    const items = this.#manifests.objects.map((object) =>
      object.kind === 'StatefulSet' && keepsOthers
        ? { ...object, spec: { ...object.spec, updateStrategy: ON_DELETE } }
        : object,
    )
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items })
    await this.#kube('apply the manifests', ['apply', '--filename', '-'], { input })
    return this.#deletePods(members, (pod, isCurrent) => !isCurrent && !isServing(pod))
  }

  async #stop(members: readonly MemberSettings[]): Promise<void> {
    await this.#patch(SLEEPING)
    await this.#deletePods(members, (pod) => !isSleeping(pod) || !isReady(pod))
    await this.#waitUntil(`the pods ${formatNames(members)} do not run`, async () => {
      const missing = await this.#listWithout((pod) => isReady(pod) && isSleeping(pod), members)
      return missing.length === 0
    })
  }

  /** Changes fields of the container, but only for the pods that are deleted afterwards. */
  async #patch(fields: object): Promise<void> {
    const spec = {
      updateStrategy: ON_DELETE,
      template: { spec: { containers: [{ name: 'conclave', ...fields }] } },
    }
    const patch = ['--patch', JSON.stringify({ spec })]
    await this.#kube('change the StatefulSet', ['patch', 'statefulset', 'conclave', ...patch])
  }

  /** Returns the revision of the pods that the StatefulSet creates from now on. */
  async #readRevision(): Promise<string | undefined> {
    let revision: string | undefined
    // Until then, the controller would create the same pods again.
    await this.#waitUntil('Kubernetes has not acted on the StatefulSet', async () => {
      const { metadata, status } = (await this.#get('statefulset')) ?? {}
      revision = status?.updateRevision
      return status?.observedGeneration === metadata?.generation
    })
    return revision
  }

  /** Returns whether there was such a pod. */
  async #deletePods(
    members: readonly MemberSettings[],
    isChosen: (pod: Pod, isCurrent: boolean) => boolean,
  ): Promise<boolean> {
    const revision = await this.#readRevision()
    const names = (await this.#listPods())
      .filter((pod) => isChosen(pod, pod.metadata.labels['controller-revision-hash'] === revision))
      .map(({ metadata }) => metadata.name)
      .filter((name) => members.some(({ id }) => id === name))
    const flags = ['--ignore-not-found', `--timeout=${WAIT_MS_MAX}ms`]
    if (names.length > 0) await this.#kube('delete pods', ['delete', 'pods', ...names, ...flags])
    return names.length > 0
  }

  async #waitForRollout(): Promise<void> {
    const words = ['rollout', 'status', 'statefulset/conclave', `--timeout=${WAIT_MS_MAX}ms`]
    await this.#kube('wait for the pods', words).catch(() => {
      throw this.#describeFailure('the pods are not ready')
    })
  }

  /** The kubelet takes a minute or two to bring a changed Secret to a running pod. */
  async #waitForRevocationList(): Promise<void> {
    const list = decode(this.#manifests.files['crl.pem'])
    for (const member of list === '' ? [] : this.members)
      await this.#waitUntil(`${member.id} does not have the new crl.pem`, async () => {
        const read = this.#exec(member, 'read crl.pem', ['cat', '/etc/conclave/crl.pem'])
        return (await read) === list
      })
  }

  async #waitUntil(problem: string, isDone: () => Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + WAIT_MS_MAX
    while (!(await isDone())) {
      if (performance.now() > untilMs) throw this.#describeFailure(problem)
      await delay(POLL_MS)
    }
  }

  #describeFailure(problem: string): Error {
    return failure(
      `${problem}. See "kubectl --namespace ${this.#manifests.namespace} describe pods".`,
    )
  }

  #warn({ message }: Error): void {
    this.#context.printError([`Warning: ${message}`])
  }

  /** Returns the members that have no such pod. */
  async #listWithout(matches: (pod: Pod) => boolean, members = this.members) {
    const names = (await this.#listPods()).filter(matches).map(({ metadata }) => metadata.name)
    return members.filter(({ id }) => !names.includes(id))
  }

  async #listPods(): Promise<Pod[]> {
    const words = [
      'get',
      'pods',
      '--selector',
      'app.kubernetes.io/name=conclave',
      '--output',
      'json',
    ]
    return JSON.parse(await this.#kube('list the pods', words)).items
  }

  async #get(kind: string): Promise<Manifest | undefined> {
    const words = ['get', kind, 'conclave', '--ignore-not-found', '--output', 'json']
    const text = await this.#kube(`read the ${kind}`, words)
    return text.trim() === '' ? undefined : JSON.parse(text)
  }

  #exec({ id }: MemberSettings, action: string, words: readonly string[], streams?: Streams) {
    const exec = ['exec', '--stdin', id, '--container', 'conclave', '--', ...words]
    return this.#kube(`${action} on ${id}`, exec, streams)
  }

  #kube(action: string, words: readonly string[], streams?: Streams): Promise<string> {
    const line = toCommandLine('kube', '--namespace', this.#manifests.namespace, ...words)
    return this.#shell.run(action, line, streams)
  }
}
