/**
 * Changes the members' StatefulSet.
 *
 * Kubernetes' rolling update would stop the last pod even while the first one is down, and would wait
 * forever for a pod that cannot become ready alone. So a command holds the update with the strategy
 * `OnDelete`, deletes the pods itself, and releases the update when it ends.
 */

import { pause } from '../interruption.js'
import type { MemberSettings } from '../member-settings.js'
import { failure } from '../shell.js'
import { type Kubectl, OPTIONAL_MS } from './kubectl.js'
import { findContainer, type Manifest, type Manifests, NEVER_READY } from './manifests.js'
import { POLL_MS, WAIT_MS_MAX } from './pod-waiter.js'
import { findPod, hasRevision, isGoing, isRunning, isSleeping, type Pod } from './pods.js'

const ON_DELETE = { type: 'OnDelete', rollingUpdate: null }
const APPLY = ['apply', '--filename', '-']

/** The StatefulSet, and the objects that are applied with it. Methods fail with a `CliError`. */
export class StatefulSet {
  readonly #kubectl: Kubectl
  readonly #manifests: Manifests
  #isHeld = false

  constructor(kubectl: Kubectl, manifests: Manifests) {
    this.#kubectl = kubectl
    this.#manifests = manifests
  }

  /** Fails if Kubernetes would refuse the change. Returns false if it could not be asked. */
  async checkChange(): Promise<boolean> {
    const words = [...APPLY, '--dry-run=server']
    const { isOk, output } = await this.#kubectl.attempt(
      words,
      this.#manifests.statefulSet,
      OPTIONAL_MS,
    )
    // Before the first deployment, the namespace may not exist.
    if (isOk || !/ is invalid\b/.test(output)) return isOk || output.includes('(NotFound)')
    throw failure(
      /Forbidden: updates to|immutable/.test(output)
        ? 'the folder changes the storage (volumeClaimTemplates) or another field of the StatefulSet that Kubernetes cannot update. Nothing was installed. Take the change back, or follow "Change the storage" in docs/operations/deployment/kubernetes.md.'
        : `Kubernetes refuses the manifests: ${output}\nNothing was installed.`,
    )
  }

  /** Applies the Namespace, unless the user has rights only inside it. */
  async applyNamespace(): Promise<void> {
    for (const object of this.#manifests.objects.filter(({ kind }) => kind === 'Namespace')) {
      const { isOk, output } = await this.#kubectl.attempt(APPLY, object)
      if (!isOk && !output.includes('(Forbidden)'))
        throw failure(`could not apply the namespace: ${output}`)
    }
  }

  /** Applies the manifests with their own strategy, so Kubernetes replaces the outdated pods. */
  async apply(): Promise<void> {
    await this.#apply({})
    this.#isHeld = false
  }

  /** Applies the manifests, but only for the pods that are deleted afterwards. */
  async hold(containers: 'members' | 'sleeping'): Promise<void> {
    this.#isHeld = true
    if (containers === 'members') await this.#removeSleep()
    const { template } = this.#manifests.statefulSet.spec
    const changed = containers === 'sleeping' ? toSleeping(template) : template
    await this.#apply({ updateStrategy: ON_DELETE, template: changed })
  }

  /**
   * Ends a hold without stopping a pod that runs. The outdated ones keep their template, also if
   * Kubernetes has to create them again, until the manifests are applied the next time.
   */
  async release(): Promise<void> {
    const { members, partition, statefulSet } = this.#manifests
    if (!this.#isHeld || statefulSet.spec.updateStrategy?.type === 'OnDelete') return
    const installed = await this.#kubectl.get('statefulset')
    if (installed === undefined || isSleeping(installed.spec.template)) return
    const revision = await this.readRevision()
    const pods = await this.#kubectl.listPods()
    const last = members.findLastIndex(({ id }) => {
      const pod = findPod(pods, id)
      // A member that a restore has left stopped may have other data than the rest.
      const isKept = isRunning(pod) || (pod !== undefined && isSleeping(pod) && !isGoing(pod))
      return isKept && !hasRevision(pod, revision)
    })
    const rollingUpdate = { partition: Math.max(partition, last + 1) }
    await this.#patch({ updateStrategy: { type: 'RollingUpdate', rollingUpdate } })
    this.#isHeld = false
  }

  /** Returns the revision of the pods that the StatefulSet creates from now on. */
  async readRevision(signal?: AbortSignal): Promise<string | undefined> {
    for (const untilMs = performance.now() + WAIT_MS_MAX; performance.now() < untilMs;) {
      const { metadata, status } = (await this.#kubectl.get('statefulset')) ?? {}
      if (status?.observedGeneration === metadata?.generation) return status?.updateRevision
      await pause(POLL_MS, signal)
    }
    throw failure(
      `Kubernetes has not acted on the StatefulSet. See "${this.#kubectl.format('describe statefulset conclave')}".`,
    )
  }

  /** Has the chosen pods created again from the current template. It does not wait for that. */
  async replacePods(
    members: readonly MemberSettings[],
    isChosen: (pod: Pod, isCurrent: boolean) => boolean,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const revision = await this.readRevision(signal)
    const pods = (await this.#kubectl.listPods()).filter(
      (pod) =>
        members.some(({ id }) => id === pod.metadata.name) &&
        isChosen(pod, hasRevision(pod, revision)),
    )
    if (pods.length === 0) return
    const names = pods.map(({ metadata }) => metadata.name)
    // As the first process of a container, `sleep` ignores SIGTERM.
    const flags = ['--ignore-not-found', ...(pods.every(isSleeping) ? ['--now'] : [])]
    await this.#kubectl.run('delete pods', ['delete', 'pods', ...names, '--wait=false', ...flags])
  }

  async #apply(fields: object): Promise<void> {
    const { objects, statefulSet } = this.#manifests
    const items = objects
      .filter(({ kind }) => kind !== 'Namespace')
      .map((one) => (one === statefulSet ? { ...one, spec: { ...one.spec, ...fields } } : one))
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items })
    await this.#kubectl.run('apply the manifests', APPLY, { input })
  }

  /** Version 0.5 has added `sleep` by a patch, which applying the manifests would keep. */
  async #removeSleep(): Promise<void> {
    const installed = await this.#kubectl.get('statefulset')
    if (installed === undefined || !isSleeping(installed.spec.template)) return
    const template = { spec: { containers: [{ name: 'conclave', command: null }] } }
    await this.#patch({ updateStrategy: ON_DELETE, template })
  }

  async #patch(spec: object): Promise<void> {
    const words = ['patch', 'statefulset', 'conclave', '--patch', JSON.stringify({ spec })]
    await this.#kubectl.run('change the StatefulSet', words)
  }
}

function toSleeping(template: Manifest['spec']['template']) {
  const member = findContainer(template.spec)!
  const sleeping = {
    readinessProbe: NEVER_READY,
    ...member,
    command: ['sleep', '86400'],
    // Only null removes a field that was not set by `kubectl apply`, but by Flux, for example.
    args: null,
    startupProbe: null,
    livenessProbe: null,
  }
  const containers = template.spec.containers.map((one) => (one === member ? sleeping : one))
  return { ...template, spec: { ...template.spec, containers } }
}
