/**
 * `conclave up`: runs a cluster on this machine, one process for each member.
 *
 * The first signal stops all members gracefully, and the second one kills them. Members also stop
 * if this process is killed. If a member exits by itself, the others keep running.
 * `conclave proc run` stops and starts single members. With a program, the cluster outlasts it.
 */

import type { Writable } from 'node:stream'
import pRetry from 'p-retry'
import { GrpcTransport } from '../../../client/host/transport-grpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { isPortFree } from '../../../server/host/network/free-port.js'
import { DEFAULT_UI_PORT } from '../../recipes/ui/listen-address.js'
import type { ListeningDashboard } from '../../recipes/ui/listen-dashboard.js'
import { DEFAULT_CONTROL_PORT, listenForControl } from '../proc/control.js'
import type { ProcessLog } from '../proc/managed-process.js'
import { readControlPort } from '../proc/proc-options.js'
import { describeExit } from '../proc/process-group.js'
import { ProcessManager, STOP_TIMEOUT_MS } from '../proc/process-manager.js'
import { CONCLAVE_ARGV } from '../proc/resolve-command.js'
import {
  createLocalMembers,
  findDataConflict,
  findMembersWithoutData,
  type LocalClusterOptions,
  type LocalMember,
} from './local-cluster.js'
import { UserProgram } from './user-program.js'

/** Options for {@link upCommand}. */
export interface UpOptions extends LocalClusterOptions {
  readonly dataDir: string
  /** Whether to serve the dashboard. */
  readonly ui: boolean
  /** Default: `warn`, or `error` with a program. */
  readonly logLevel?: string
  /** Passed to `conclave server`. */
  readonly autoCompactionMode?: string
  /** Passed to `conclave server`. */
  readonly autoCompactionRetention?: string
}

const READY_POLL_INTERVAL_MS = 100
const READY_TIMEOUT_MS = 30_000

/**
 * Runs the cluster until a signal arrives, or until the program has ended. Resolves with the exit
 * code.
 *
 * @param argv a program and its arguments.
 */
export async function upCommand(options: UpOptions, argv?: readonly string[]): Promise<number> {
  const members = createLocalMembers(options)
  const problem = await findProblem(options.dataDir, members)
  if (problem !== undefined) {
    process.stderr.write(`conclave: ${problem}\n`)
    return 1
  }
  const manager = createManager(members, { logLevel: argv ? 'error' : 'warn', ...options })
  // A cluster on other ports leaves the default control port to the default cluster.
  const controlPort =
    readControlPort(process.env) ?? (options.port === undefined ? DEFAULT_CONTROL_PORT : 0)
  const control = await listenForControl(manager, controlPort)
  if (argv !== undefined)
    return runWithProgram(manager, members, argv, options).finally(() => control.close())
  const ready = waitForLeader(members, manager.stopping).then(async (leader) => {
    if (leader === undefined) return undefined
    printReady(members, leader, options.dataDir)
    const flag = control.port === DEFAULT_CONTROL_PORT ? '' : ` -p ${control.port}`
    // Scripts read the lines on stdout.
    process.stderr.write(`       conclave proc${flag} run stop ${leader}\n`)
    return startDashboard(members, options, 'open:  ')
  })
  const { wasSignalled, exits } = await manager.run()
  control.close()
  await (await ready)?.stop()
  if (wasSignalled) process.stdout.write('stopped\n')
  return wasSignalled && exits.every(({ status }) => status === 0) ? 0 : 1
}

async function runWithProgram(
  manager: ProcessManager,
  members: readonly LocalMember[],
  argv: readonly string[],
  options: UpOptions,
): Promise<number> {
  const program = new UserProgram(argv)
  const ended = new AbortController()
  const running = manager.run([], ended.signal)
  let dashboard: ListeningDashboard | undefined
  try {
    const leader = await waitForLeader(
      members,
      AbortSignal.any([manager.stopping, program.interrupted]),
    )
    if (leader === undefined) return program.exitCodeWithoutRun
    dashboard = await startDashboard(members, options, 'conclave: dashboard at ')
    if (program.interrupted.aborted) return program.exitCodeWithoutRun
    const { dataDir } = options
    const endpoints = formatEndpoints(members)
    // Standard output belongs to the program.
    process.stderr.write(`conclave: ready, data in ${dataDir}, CONCLAVE_ENDPOINTS=${endpoints}\n`)
    return await program.run({ CONCLAVE_ENDPOINTS: endpoints })
  } finally {
    await dashboard?.stop()
    ended.abort()
    await running
  }
}

/** Starts the dashboard unless it is turned off, and prints its address after `label`. */
async function startDashboard(
  members: readonly LocalMember[],
  { ui, port }: UpOptions,
  label: string,
): Promise<ListeningDashboard | undefined> {
  if (!ui) return undefined
  const { startLocalDashboard } = await import('./local-dashboard.js')
  const endpoints = members.map(({ clientUrl }) => clientUrl)
  // A cluster on other ports leaves the default port to the default cluster.
  const dashboard = await startLocalDashboard(endpoints, port === undefined ? DEFAULT_UI_PORT : 0)
  process.stderr.write(`${label}${dashboard.url}\n`)
  return dashboard
}

function createManager(members: readonly LocalMember[], options: UpOptions): ProcessManager {
  const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',')
  const specs = members.map((member) => ({
    name: member.name,
    argv: [...CONCLAVE_ARGV, 'server', ...createArguments(member, cluster, options)],
    port: Number(new URL(member.clientUrl).port),
    readyUrl: `${member.clientUrl}/health`,
  }))
  return new ProcessManager(specs, {
    log: createUpLog(process.stderr),
    stopTimeoutMs: STOP_TIMEOUT_MS,
    stopSignal: 'SIGTERM',
    choosePolicy: () => 'keep',
    // The user may want to start a stopped member again.
    endsWhenIdle: (exits) => !exits.some(({ wasRequested }) => wasRequested),
  })
}

/** Returns the reason why the cluster cannot start, or undefined if it can. Writes no data. */
async function findProblem(
  dataDir: string,
  members: readonly LocalMember[],
): Promise<string | undefined> {
  let conflict: LocalClusterOptions | undefined
  try {
    conflict = await findDataConflict(dataDir, members)
  } catch (error) {
    return `cannot read the data in ${dataDir}: ${(error as Error).message}`
  }
  if (conflict !== undefined) {
    const { size, port } = conflict
    const flags =
      port === undefined ? `--size ${size} and no --port` : `--size ${size} --port ${port}`
    return `${dataDir} holds the data of a cluster that was started with ${flags}. Use these flags, or choose another --data-dir.`
  }
  const [lost] = findMembersWithoutData(dataDir, members)
  if (lost !== undefined)
    return `the data of ${lost} is missing from ${dataDir}, but other members have data. Restore ${dataDir}/${lost}, or move ${dataDir} away to start an empty cluster.`
  for (const url of members.flatMap(({ clientUrl, peerUrl }) => [clientUrl, peerUrl]))
    if (!(await isPortFree(Number(new URL(url).port))))
      return `${url} is already in use. Stop the process that is using it, or choose other ports with --port.`
  return undefined
}

function createArguments(member: LocalMember, cluster: string, options: UpOptions): string[] {
  const { name, clientUrl, peerUrl } = member
  return [
    ['name', name],
    ['data-dir', `${options.dataDir}/${name}`],
    ['listen-client-urls', clientUrl],
    ['advertise-client-urls', clientUrl],
    ['listen-peer-urls', peerUrl],
    ['initial-advertise-peer-urls', peerUrl],
    ['initial-cluster', cluster],
    ['initial-cluster-token', 'conclave-up'],
    ['log-level', options.logLevel],
    ['auto-compaction-mode', options.autoCompactionMode],
    ['auto-compaction-retention', options.autoCompactionRetention],
  ].flatMap(([flag, value]) => (value === undefined ? [] : [`--${flag}=${value}`]))
}

function formatEndpoints(members: readonly LocalMember[]): string {
  return members.map(({ clientUrl }) => clientUrl.slice('http://'.length)).join(',')
}

function printReady(members: readonly LocalMember[], leader: string, dataDir: string): void {
  const endpoints = formatEndpoints(members)
  const count = `${members.length} member${members.length > 1 ? 's' : ''}`
  process.stdout.write(`ready: ${count}, ${leader} leads, data in ${dataDir}\n`)
  process.stdout.write(`try:   conclave --endpoints=${endpoints} put greeting hello\n`)
}

/** Waits until every member knows the leader. Returns its name, or undefined after a timeout. */
async function waitForLeader(
  members: readonly LocalMember[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const transport = new GrpcTransport()
  const channels = members.map(({ clientUrl }) => transport.connect(clientUrl))
  const findLeader = async (): Promise<string> => {
    const timeoutMs = 1000
    const statuses = await Promise.all(
      channels.map((channel) => channel.call(Maintenance.status, {}, { timeoutMs })),
    )
    const index = statuses.findIndex(({ header, leader }) => header?.memberId === leader)
    if (index < 0 || statuses.some(({ leader }) => leader === 0n)) throw new Error('no leader yet')
    return members[index]!.name
  }
  const retries = READY_TIMEOUT_MS / READY_POLL_INTERVAL_MS
  try {
    return await pRetry(findLeader, {
      retries,
      minTimeout: READY_POLL_INTERVAL_MS,
      factor: 1,
      signal,
    })
  } catch {
    if (signal.aborted) return undefined
    process.stderr.write(
      `not ready: no leader after ${READY_TIMEOUT_MS / 1000} s. See the members' messages, or use --log-level info.\n`,
    )
    return undefined
  } finally {
    for (const channel of channels) channel.close()
  }
}

/** Creates a log with lines such as `infra1 | 12:00:05 warn: message key=value`. */
function createUpLog(output: Writable): ProcessLog {
  const print = (name: string, text: string) => output.write(`${name} | ${text}\n`)
  return {
    output,
    onStart: () => {},
    onLine: (name, line) => print(name, formatRecord(line)),
    onExit: (name, exit) => {
      if (!exit.wasRequested || exit.wasKilled) print(name, `exited (${describeExit(exit)})`)
    },
  }
}

/** Formats a JSON log record. Other lines, such as stack traces, stay as they are. */
function formatRecord(line: string): string {
  try {
    const { time, ts, level, msg, ...fields } = JSON.parse(line)
    if (![time, level, msg].every((value) => typeof value === 'string')) return line
    const message = /\p{Cc}/u.test(msg) ? JSON.stringify(msg) : msg
    const pairs = Object.entries(fields).map(([key, value]) => `${key}=${formatValue(value)}`)
    return [new Date(time).toTimeString().slice(0, 8), `${level}:`, message, ...pairs].join(' ')
  } catch {
    return line
  }
}

function formatValue(value: unknown): string {
  return typeof value === 'string' && /^[\w.:/-]+$/.test(value) ? value : JSON.stringify(value)
}
