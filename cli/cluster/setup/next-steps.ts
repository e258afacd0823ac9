/** Describes the commands that follow `conclave init`. */

import { join } from 'node:path'
import { CONCLAVE_VERSION } from '../../../server/config/version.js'
import type { ClusterInfo } from './cluster-folder.js'
import { DEFAULT_FOLDER } from './default-folder.js'
import { quote } from './variables.js'

/** Points to the files for a service on Kubernetes. */
export const DEPLOYMENT_HINT =
  'The package conclave has a Deployment to copy, in deploy/kubernetes-service.'

/** Returns the flag that names a folder, with a space in front; nothing for the default one. */
export function formatDirFlag(dir: string): string {
  return dir === DEFAULT_FOLDER ? '' : ` --dir ${quote(dir)}`
}

/** Returns the command that brings a folder's files to the members. */
export function formatDeployCommand(dir: string): string {
  return `sh ${quote(join(dir, 'deploy.sh'))}`
}

/** Returns the line that runs a command, such as `doctor`, as the root of a folder. */
export function formatRootCommand({ platform }: ClusterInfo, dir: string, command: string): string {
  return platform === 'kubernetes'
    ? `conclave forward${formatDirFlag(dir)} ${command}`
    : `(. ${quote(join(dir, 'admin', 'env.sh'))} && conclave ${command})`
}

/** Returns the command that stores or updates the credentials of a service on Kubernetes. */
export function formatSecretCommand(folder: string, name: string): string {
  const secret = `conclave-${name.toLowerCase().replace(/[^a-z\d]+/g, '-')}`.replace(/-$/, '')
  return `kubectl create secret generic ${secret} --from-file ${quote(folder)} --dry-run=client -o yaml | kubectl apply -f -`
}

/** Returns the lines that `init` prints, and leaves in the folder. */
export function describeNextSteps(info: ClusterInfo, dir: string): string[] {
  const flag = formatDirFlag(dir)
  const orders = join(dir, 'credentials', 'orders')
  return [
    ...describePreparation(info, dir),
    'Members save hourly backups in /var/backups/conclave. Put that on other storage than their data.',
    '',
    'Start the members, and connect a service named orders:',
    `  ${formatDeployCommand(dir)}`,
    ...(info.platform === 'kubernetes'
      ? [
          `  ${formatRootCommand(info, dir, 'credentials orders')}`,
          `  ${formatSecretCommand(orders, 'orders')}`,
          DEPLOYMENT_HINT,
        ]
      : [
          `  conclave credentials orders${flag}`,
          `  node --env-file=${quote(join(orders, 'conclave.env'))} service.mjs`,
        ]),
    '',
    'Check the cluster, or run any other command as the user root:',
    `  ${formatRootCommand(info, dir, 'doctor')}`,
    '',
    'Renew the certificates before they expire:',
    `  conclave certs renew${flag} && ${formatDeployCommand(dir)}`,
    '',
    'List the backups, and restore the newest one or the one that you name:',
    `  ${formatDeployCommand(dir)} --backups`,
    `  ${formatDeployCommand(dir)} --restore`,
    '',
    `The keys in ${dir} give full access to the cluster. Keep the folder, and keep it secret.`,
  ]
}

function describePreparation({ platform, image }: ClusterInfo, dir: string): string[] {
  if (image !== undefined) return []
  const build = `  docker build -f deploy/docker/Dockerfile -t conclave:${CONCLAVE_VERSION} .`
  const lines = {
    systemd: [
      'On each machine, install Node and the file that "npm ci && npm pack" writes in the repository of conclave:',
      `  sudo npm install --global --prefix /usr/local ./conclave-${CONCLAVE_VERSION}.tgz`,
    ],
    compose: ['On each machine, build the image in the repository of conclave:', build],
    kubernetes: [
      `Build the image in the repository of conclave, push it, and put its name into ${join(dir, 'base', 'kustomization.yaml')}:`,
      build,
    ],
  }
  return [...lines[platform], '']
}
