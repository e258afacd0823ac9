/** The life of a pod on its node: its network, the restarts of its container, and its status. */

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { change } from './api.js'
import { Container, type PodNetwork } from './container.js'
import { type Image, pullImage } from './image.js'
import { ADDRESS, runShell, STATE } from './machine.js'
import { isOff } from './nodes.js'
import type { PodObject } from './objects.js'
import { findMissingConfigMap, syncVolumes } from './pod-inputs.js'
import { runProbes } from './probes.js'

/** Time between two updates of a pod's Secrets. A real kubelet takes 60 to 90 s. */
const SYNC_SECONDS = 5
/** Time between two attempts to create a container. */
const RETRY_SECONDS = 2
const BACK_OFF_SECONDS_MAX = 300

type Waiting = { readonly reason: string; readonly message?: string }
type Terminated = { readonly exitCode: number; readonly reason: string; readonly finishedAt: Date }
type State = { waiting?: Waiting; running?: { startedAt: Date }; terminated?: Terminated }

let podCount = 0

/** A pod that has a node. */
export class Pod {
  readonly network: PodNetwork
  /** The running container, or the last one. */
  container: Container | undefined
  /** One for each start of the container. */
  readonly logFiles: string[] = []
  readonly #deleted = new AbortController()
  readonly #path: string
  #lastExit: Terminated | undefined
  #reported = Promise.resolve()

  constructor(readonly object: PodObject) {
    const number = podCount++
    this.network = { name: `pod${number}`, ip: `198.18.${1 + (number >> 8)}.${number % 256}` }
    this.#path = `/api/v1/namespaces/${object.metadata.namespace}/pods/${object.metadata.name}`
  }

  get isOff(): boolean {
    return isOff(this.object.spec.nodeName!)
  }

  /** Runs the pod, and resolves once it has been deleted. */
  async run(): Promise<void> {
    const { name, ip } = this.network
    await runShell(`ip netns add ${name} && ip link add ${name} type veth peer name eth0 netns ${name}
      printf '%s\\n' 'link set lo up' 'link set eth0 up' 'address add ${ip}/32 dev eth0' \\
        'route add default via ${ADDRESS} dev eth0 onlink' | ip -n ${name} -batch -`)
    const timer = setInterval(() => syncVolumes(this.object), 1000 * SYNC_SECONDS)
    await this.#runContainers()
    clearInterval(timer)
    await this.#waitForPower()
    const terminated = this.#lastExit ?? describeExit(137)
    await this.#report({ terminated }, false, terminated.exitCode === 0 ? 'Succeeded' : 'Failed')
    await runShell(`ip link delete ${name} && ip netns delete ${name}`)
    if (!this.#deleted.signal.aborted) await once(this.#deleted.signal, 'abort')
    const preconditions = { uid: this.object.metadata.uid }
    await this.#waitForPower()
    await change('DELETE', this.#path, { gracePeriodSeconds: 0, preconditions })
  }

  /** Runs the `preStop` hook, then sends SIGTERM, and SIGKILL at the end of the grace period. */
  async delete(graceSeconds: number): Promise<void> {
    const { container } = this
    setTimeout(() => container?.signal('SIGKILL'), 1000 * graceSeconds)
    if (this.#deleted.signal.aborted) return
    this.#deleted.abort()
    if (!container?.isRunning) return
    const hook = this.object.spec.containers[0].lifecycle?.preStop
    if (hook?.exec) await once(container.exec(hook.exec.command), 'exit')
    if (hook?.sleep) await sleep(1000 * hook.sleep.seconds)
    container.signal('SIGTERM')
  }

  /** Kills the container without a packet to its peers, as a power cut does. */
  async cutOff(): Promise<void> {
    if (!this.container?.isRunning) return
    await runShell(`ip link set ${this.network.name} down || true`)
    this.container.signal('SIGKILL')
  }

  async #runContainers(): Promise<void> {
    const { metadata, spec } = this.object
    for (let backOffSeconds = 0; ;) {
      const image = await this.#waitForInputs()
      if (image === undefined) return
      const terminated = describeExit(await this.#runContainer(image))
      this.#lastExit = terminated
      const restarts = { Always: true, OnFailure: terminated.exitCode !== 0, Never: false }
      if (this.#deleted.signal.aborted || !restarts[spec.restartPolicy]) return
      const message = `back-off ${backOffSeconds}s restarting failed container=${spec.containers[0].name} pod=${metadata.name}_${metadata.namespace}(${metadata.uid})`
      const waiting = { reason: 'CrashLoopBackOff', message }
      await this.#report(backOffSeconds > 0 ? { waiting } : { terminated })
      await this.#pause(backOffSeconds || 1)
      backOffSeconds = Math.min(BACK_OFF_SECONDS_MAX, 2 * backOffSeconds || 10)
    }
  }

  /** Resolves to the image once the container can start, or to undefined if the pod is deleted. */
  async #waitForInputs(): Promise<Image | undefined> {
    const { name, ip } = this.network
    const imageName = this.object.spec.containers[0].image
    if (this.container === undefined)
      await this.#report({ waiting: { reason: 'ContainerCreating' } })
    for (let pulls = 0; ; await this.#pause(RETRY_SECONDS)) {
      await this.#waitForPower()
      await runShell(`ip link set ${name} up && ip route replace ${ip} dev ${name}`)
      if (this.#deleted.signal.aborted) return undefined
      if (this.isOff || !syncVolumes(this.object)) continue
      const [image, missing] = [pullImage(imageName), findMissingConfigMap(this.object)]
      if (image !== undefined && missing === undefined) return image
      const waiting = image
        ? { reason: 'CreateContainerConfigError', message: `configmap "${missing}" not found` }
        : describeFailedPull(imageName, pulls++)
      await this.#report({ waiting })
    }
  }

  #runContainer(image: Image): Promise<number> {
    const { metadata, spec } = this.object
    const { network, logFiles } = this
    const logFile = `${STATE}/logs/${metadata.namespace}.${metadata.name}.${network.name}.${logFiles.length}`
    logFiles.push(logFile)
    const container = new Container(this.object, image, network, logFile)
    this.container = container
    const running = { startedAt: new Date() }
    void this.#report({ running })
    void runProbes({
      container,
      spec: spec.containers[0],
      ip: network.ip,
      onReadiness: (isReady) => void this.#report({ running }, isReady),
      onFailure: () => {
        if (this.#deleted.signal.aborted) return
        container.signal('SIGTERM')
        setTimeout(() => container.signal('SIGKILL'), 1000 * spec.terminationGracePeriodSeconds)
      },
    })
    return container.exited
  }

  /** Sends the status, after those before it. Nothing here fulfills a readiness gate. */
  #report(state: State, ready = false, phase = this.container ? 'Running' : 'Pending') {
    if (this.isOff) return
    const { metadata, spec } = this.object
    const { name, image } = spec.containers[0]
    const { ip } = this.network
    const conditions = Object.entries({
      ContainersReady: ready,
      Ready: ready && !spec.readinessGates?.length,
    }).map(([type, is]) => ({
      type,
      status: is ? 'True' : 'False',
      lastTransitionTime: new Date(),
    }))
    const restartCount = Math.max(0, this.logFiles.length - 1)
    const lastState = state.terminated ? {} : { terminated: this.#lastExit }
    const containerStatuses = [{ name, image, imageID: '', ready, state, lastState, restartCount }]
    const addresses = { hostIP: ADDRESS, podIP: ip, podIPs: [{ ip }] }
    const status = { phase, conditions, containerStatuses, ...addresses }
    this.#reported = this.#reported.then(() =>
      change('PATCH', `${this.#path}/status`, { metadata: { uid: metadata.uid }, status }),
    )
    return this.#reported
  }

  /** Ends early if the pod is deleted. */
  async #pause(seconds: number): Promise<void> {
    await sleep(1000 * seconds, undefined, { signal: this.#deleted.signal }).catch(() => {})
  }

  async #waitForPower(): Promise<void> {
    while (this.isOff) await sleep(200)
  }
}

function describeExit(exitCode: number): Terminated {
  return { exitCode, reason: exitCode === 0 ? 'Completed' : 'Error', finishedAt: new Date() }
}

function describeFailedPull(image: string, earlierPulls: number): Waiting {
  return earlierPulls === 0
    ? { reason: 'ErrImagePull', message: `failed to pull and unpack image "${image}": not found` }
    : { reason: 'ImagePullBackOff', message: `Back-off pulling image "${image}"` }
}
