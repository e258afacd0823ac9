/** The output of `conclave server --help` and `--version`. */

import { CONCLAVE_VERSION, ETCD_VERSION } from '../../../server/config/version.js'
import { FEATURE_GATES, FLAGS_WITHOUT_EFFECT, GATES_WITHOUT_EFFECT } from './etcd-flags.js'
import { SERVER_FLAGS } from './server-flags.js'

/** Go's names of the platforms and processors that Node names differently. */
const GO_NAMES: Readonly<Record<string, string>> = { x64: 'amd64', ia32: '386', win32: 'windows' }

/** Formats the versions. etcd's tools take everything after `etcd Version:` as a version number. */
export function formatVersion(): string {
  const { arch, platform, version: node } = process
  return [
    `conclave Version: ${CONCLAVE_VERSION}`,
    `etcd Version: ${ETCD_VERSION}`,
    `Node Version: ${node}`,
    `Node OS/Arch: ${platform}/${arch}`,
    'Git SHA: Not provided',
    'Go Version: none',
    `Go OS/Arch: ${GO_NAMES[platform] ?? platform}/${GO_NAMES[arch] ?? arch}`,
    '',
  ].join('\n')
}

/** Formats the help, with one line for each flag and feature gate. */
export function formatHelp(): string {
  return [
    'Usage: conclave server [flags]',
    '       conclave server gateway|grpc-proxy start [flags]',
    '',
    "Starts one member. The flags are etcd's, and can also be set in the environment, as ETCD_<FLAG>.",
    formatTable([
      ...Object.entries(SERVER_FLAGS).map(([name, { placeholder, help, defaultText }]) => [
        `--${name} <${placeholder}>`,
        defaultText ? `${help} (default ${defaultText})` : help!,
      ]),
      ['--version', 'Print the version and exit'],
    ]),
    'Feature gates (default false):',
    formatTable(Object.entries(FEATURE_GATES)),
    'Flags and feature gates of etcd that are accepted and have no effect:',
    formatTable([
      ...Object.entries(FLAGS_WITHOUT_EFFECT).map(([name, [, reason]]) => [`--${name}`, reason]),
      ...Object.entries(GATES_WITHOUT_EFFECT),
    ]),
  ].join('\n')
}

function formatTable(rows: readonly (readonly string[])[]): string {
  const width = Math.max(...rows.map(([name]) => name!.length))
  return `\n${rows.map(([name, text]) => `  ${name!.padEnd(width)}  ${text}\n`).join('')}`
}
