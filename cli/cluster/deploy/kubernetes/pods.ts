/** Reads the state of a pod. */

import { findContainer, type PodSpec } from './manifests.js'

/** The fields of a pod that a deployment reads. */
export interface Pod {
  readonly metadata: {
    name: string
    uid: string
    labels: Record<string, string>
    deletionTimestamp?: string
  }
  readonly spec: PodSpec & { nodeName?: string }
  readonly status?: {
    conditions?: readonly { type: string; status: string; message?: string }[]
    containerStatuses?: readonly ContainerStatus[]
  }
}

interface ContainerStatus {
  readonly name: string
  readonly restartCount: number
  readonly state?: {
    running?: object
    waiting?: { reason?: string; message?: string }
    terminated?: { exitCode: number; reason?: string }
  }
  readonly lastState?: ContainerStatus['state']
}

/** Returns the pod with a name. */
export function findPod(pods: readonly Pod[], name: string): Pod | undefined {
  return pods.find(({ metadata }) => metadata.name === name)
}

/** Returns the status of the member's container. */
export function findStatus({ status }: Pod): ContainerStatus | undefined {
  return status?.containerStatuses?.find(({ name }) => name === 'conclave')
}

/** Whether a pod or a template runs `sleep` instead of a member. */
export function isSleeping({ spec }: { spec: PodSpec }): boolean {
  return findContainer(spec)?.command?.[0] === 'sleep'
}

/** Whether commands can run in the pod. */
export function isRunning(pod: Pod | undefined): boolean {
  return pod !== undefined && !isGoing(pod) && findStatus(pod)?.state?.running !== undefined
}

/** Whether the pod is being deleted, or its node does not respond. */
export function isGoing(pod: Pod): boolean {
  return pod.metadata.deletionTimestamp !== undefined || isCutOff(pod)
}

/** Whether the pod runs a member that is ready. */
export function isServing(pod: Pod | undefined): boolean {
  return isRunning(pod) && hasCondition(pod!, 'Ready') && !isSleeping(pod!)
}

/** Whether the pod runs, but without its member. */
export function isStopped(pod: Pod | undefined): boolean {
  return isRunning(pod) && isSleeping(pod!)
}

/** Whether the pod has the template with this revision. */
export function hasRevision(pod: Pod | undefined, revision: string | undefined): boolean {
  return pod?.metadata.labels['controller-revision-hash'] === revision
}

/** Says what Kubernetes reports about a pod, as the end of a sentence that begins with its name. */
export function describePod(pod: Pod | undefined): string {
  if (pod === undefined) return 'does not exist'
  const { nodeName } = pod.spec
  if (isCutOff(pod)) return `is on the node ${nodeName}, which does not respond`
  if (isGoing(pod)) return `is stopping on the node ${nodeName}`
  const unscheduled = pod.status?.conditions?.find(({ type }) => type === 'PodScheduled')?.message
  if (nodeName === undefined)
    return `has no node${unscheduled ? `: ${unscheduled.replace(/\.? (no new claims|preemption:).*|\.$/, '')}` : ''}`
  const { state, lastState } = findStatus(pod) ?? {}
  const { reason = 'ContainerCreating', message } = state?.waiting ?? {}
  const exit = state?.terminated ?? (reason === 'CrashLoopBackOff' && lastState?.terminated)
  if (exit) return `has exited with code ${exit.exitCode} (${exit.reason ?? reason})`
  if (state?.running) return isServing(pod) ? 'is ready' : 'runs, but is not ready'
  if (reason === 'ContainerCreating') return `is starting on the node ${nodeName}`
  if (lacksImage(pod))
    return `cannot pull the image ${findContainer(pod.spec)?.image} (${message ?? reason})`
  return `cannot start (${message ?? reason})`
}

/** Whether the node has failed to get the image. */
export function lacksImage(pod: Pod): boolean {
  return /Image/.test(findStatus(pod)?.state?.waiting?.reason ?? '')
}

/** If a node falls silent, Kubernetes changes only the condition `Ready` of its pods. */
function isCutOff(pod: Pod): boolean {
  return hasCondition(pod, 'ContainersReady') && !hasCondition(pod, 'Ready')
}

function hasCondition({ status }: Pod, name: string): boolean {
  return status?.conditions?.find(({ type }) => type === name)?.status === 'True'
}
