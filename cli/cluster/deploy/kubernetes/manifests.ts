/** Renders the manifests of a folder, and checks the settings that they give each pod. */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { isSeq, parseAllDocuments, parseDocument } from 'yaml'
import { type ClusterFolder, writeFiles } from '../../setup/cluster-folder.js'
import type { Variables } from '../../setup/variables.js'
import { checkMember, digestSettings, type MemberSettings } from '../member-settings.js'
import { failure, type Shell } from '../shell.js'

const CRL = 'members/all/crl.pem'

/** A readiness probe for a pod in which no member listens. */
export const NEVER_READY = { httpGet: { path: '/readyz', port: 2381 } } as const

/** The fields of a pod's specification that a deployment reads. */
export interface PodSpec {
  readonly containers: readonly {
    readonly name: string
    readonly image: string
    readonly imagePullPolicy?: string
    readonly command?: readonly string[]
    readonly securityContext?: object
    readonly resources?: object
    readonly volumeMounts?: readonly { name: string; mountPath: string; subPathExpr?: string }[]
    readonly env?: readonly {
      name: string
      value?: string
      valueFrom?: { fieldRef?: { fieldPath: string } }
    }[]
  }[]
  readonly volumes?: readonly { name: string; persistentVolumeClaim?: { claimName: string } }[]
  readonly affinity?: { nodeAffinity?: object }
}

/** The fields of a StatefulSet, a ConfigMap or a Secret that a deployment uses. */
export interface Manifest {
  readonly kind: string
  readonly metadata: { name: string; namespace: string; generation: number }
  readonly data: Variables
  readonly spec: {
    replicas: number
    updateStrategy?: { type: string; rollingUpdate?: { partition?: number } }
    template: { metadata: { annotations?: Variables }; spec: PodSpec }
    volumeClaimTemplates?: readonly { metadata: { name: string } }[]
  }
  readonly status?: { observedGeneration?: number; updateRevision?: string }
}

/** What a folder deploys. */
export interface Manifests {
  readonly objects: readonly Manifest[]
  /** One of the objects. */
  readonly statefulSet: Manifest
  readonly namespace: string
  /** The files of the Secret, in base64. */
  readonly files: Variables
  readonly members: readonly MemberSettings[]
  /** Number of pods, from the first, that an update leaves as they are. */
  readonly partition: number
}

/** Returns the member's container. */
export function findContainer({ containers }: PodSpec): PodSpec['containers'][number] | undefined {
  return containers.find(({ name }) => name === 'conclave')
}

/** Replaces each `$(NAME)` that names a variable, as the kubelet does. */
export function expandVariables(text: string, variables: Variables): string {
  return text.replace(/\$\((\w+)\)/g, (all, name: string) => variables[name] ?? all)
}

/** Renders and checks the manifests. @throws {CliError} */
export async function renderManifests(folder: ClusterFolder, shell: Shell): Promise<Manifests> {
  await addRevocationList(folder)
  const text = await shell.run(`render the manifests in ${folder.path}`, 'kube kustomize "$folder"')
  const objects = parseAllDocuments(text).map((document) => document.toJS() as Manifest)
  const find = (kind: string): Manifest => {
    const found = objects.find((one) => one.kind === kind && one.metadata.name === 'conclave')
    if (found !== undefined) return found
    throw failure(`the manifests in ${folder.path} lack the ${kind} conclave: keep that name`)
  }
  const statefulSet = find('StatefulSet')
  const { metadata, spec } = statefulSet
  const { namespace } = metadata
  const files = find('Secret').data
  if (!(spec.replicas > 0))
    throw failure(`${folder.path} has no members: set the count in kustomization.yaml`)
  if (findContainer(spec.template.spec) === undefined)
    throw failure(`the pods in ${folder.path} lack the container conclave: keep that name`)
  const members: MemberSettings[] = []
  for (let i = 0; i < spec.replicas; i++) {
    const read = () => {
      const fields = { 'metadata.name': `conclave-${i}`, 'metadata.namespace': namespace }
      const variables = resolveVariables(find('ConfigMap').data, spec.template.spec, fields)
      checkValues(variables, files)
      return variables
    }
    members.push(await checkMember(`conclave-${i}`, join(folder.path, 'members', 'all'), read))
  }
  // Unlike kustomize's digest, this one changes only if the members must restart.
  const pod = spec.template.metadata
  pod.annotations = { ...pod.annotations, 'conclave/settings': digestSettings(members[0]!) }
  const { type = 'RollingUpdate', rollingUpdate } = spec.updateStrategy ?? {}
  const partition = type === 'OnDelete' ? members.length : (rollingUpdate?.partition ?? 0)
  // A deployment changes the strategy, and `apply` resets only the fields that it is given.
  if (type !== 'OnDelete')
    spec.updateStrategy = { type, rollingUpdate: { ...rollingUpdate, partition } }
  return { objects, statefulSet, namespace, files, members, partition }
}

/** Lists `crl.pem` among the files of the Secret once it exists. kustomize has no optional files. */
async function addRevocationList({ path }: ClusterFolder): Promise<void> {
  const text = readFileSync(join(path, 'kustomization.yaml'), 'utf8')
  if (!existsSync(join(path, CRL)) || text.includes(CRL)) return
  const document = parseDocument(text)
  if (document.errors.length > 0) return
  const secrets: { name: string }[] = document.toJS().secretGenerator ?? []
  const index = secrets.findIndex(({ name }) => name === 'conclave')
  const files = document.getIn(['secretGenerator', index, 'files'])
  if (!isSeq(files)) return
  files.add(CRL)
  await writeFiles(path, { 'kustomization.yaml': document.toString({ lineWidth: 0 }) })
}

/** As in the kubelet, a variable can refer to earlier ones. Values of other objects are left out. */
function resolveVariables(shared: Variables, spec: PodSpec, fields: Variables): Variables {
  const variables = { ...shared }
  for (const { name, value, valueFrom } of findContainer(spec)?.env ?? [])
    variables[name] =
      (value && expandVariables(value, variables)) ??
      fields[valueFrom?.fieldRef?.fieldPath ?? ''] ??
      ''
  return variables
}

function checkValues(variables: Variables, files: Variables): void {
  for (const [name, value] of Object.entries(variables)) {
    if (/\s/.test(name) || /^["'\s]|\s#|\s$/.test(value))
      throw new Error(
        `kustomize takes quotes, spaces and comments for a part of ${name}: remove them`,
      )
    const [, file] = /^\/etc\/conclave\/([^/]+)$/.exec(value) ?? []
    if (file !== undefined && files[file] === undefined)
      throw new Error(`${name} names ${file}: add that to the Secret in kustomization.yaml`)
  }
}
