/**
 * The servers that the client is tested against: ours through the pipeline, ours with unary calls,
 * and etcd. The first two are the same server with a different client option.
 *
 * `CONCLAVE_TEST_SERVER` selects them: one name, several names separated by commas, or `all` (the
 * default).
 */

import type { ConnectOptions } from '../../../client/index.js'
import { etcdServer, OUR_COMMAND, type ServerProgram } from '../processes/process-cluster.js'
import { findCurrentEtcd } from '../tools/current-etcd.js'
import { findEtcd } from '../tools/find-tool.js'

/** A feature that a server may lack. */
export type Feature = 'downgrade'

/** A feature that some servers will never have. Its tests are listed as differences there. */
export type Difference = 'pipeline'

/** A server, and how the client connects to it. */
export interface ServerKind {
  readonly name: KindName
  /** For the names of tests. Default: the name. */
  readonly title?: string
  /** Undefined if it is not installed. */
  readonly program: ServerProgram | undefined
  readonly flags: readonly string[]
  readonly options: Partial<ConnectOptions>
  readonly missingFeatures: readonly Feature[]
  readonly differences: readonly Difference[]
}

/** The names on the command line. */
export const KIND_NAMES = ['conclave', 'conclave-unary', 'etcd'] as const

/** See {@link KIND_NAMES}. */
export type KindName = (typeof KIND_NAMES)[number]

const etcd = findEtcd()

const KINDS: readonly ServerKind[] = [
  {
    name: 'conclave',
    program: OUR_COMMAND,
    flags: [],
    options: {},
    missingFeatures: [],
    differences: [],
  },
  {
    name: 'conclave-unary',
    program: OUR_COMMAND,
    flags: [],
    options: { pipeline: 'off' },
    missingFeatures: [],
    differences: ['pipeline'],
  },
  {
    name: 'etcd',
    program: etcd === undefined ? undefined : etcdServer(etcd),
    flags: ['--log-level=error'],
    options: {},
    // Debian has etcd 3.4, which has no downgrade.
    missingFeatures: ['downgrade'],
    differences: ['pipeline'],
  },
]

const currentEtcd = findCurrentEtcd()

/** etcd 3.7, for the subjects that also run on it. */
export const CURRENT_ETCD: ServerKind = {
  name: 'etcd',
  title: 'etcd 3.7',
  program: currentEtcd === undefined ? undefined : etcdServer(currentEtcd),
  flags: ['--log-level=error'],
  options: {},
  missingFeatures: [],
  differences: ['pipeline'],
}

/** Returns the selected servers. @throws if a name is unknown. */
export function selectServerKinds(
  text = process.env['CONCLAVE_TEST_SERVER'] ?? 'all',
): ServerKind[] {
  if (text === 'all') return [...KINDS]
  return text.split(',').map((name) => {
    const kind = KINDS.find((one) => one.name === name)
    if (kind === undefined)
      throw new Error(`no server is named "${name}": ${KIND_NAMES.join(', ')} or all`)
    return kind
  })
}

/** Returns each selected server that is installed once, for tests that start their own clusters. */
export function selectServerPrograms(): [name: KindName, program: ServerProgram][] {
  return selectServerKinds().flatMap(({ name, program }, i, all) =>
    program === undefined || all.findIndex((kind) => kind.program === program) < i
      ? []
      : [[name, program]],
  )
}
