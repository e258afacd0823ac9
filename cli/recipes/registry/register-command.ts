/**
 * `conclave register`: keeps any program in the Coordinators' registry.
 *
 * The instance is `starting` until a health check passes. The program never waits for the cluster.
 */

import { messageOf, sleep } from '../../../client/internal.js'
import { isRefusal } from '../../../doctor/internal.js'
import {
  checkCoordinatorOptions,
  checkOwn,
  createInstance,
  createInstanceName,
  findLocalAddress,
  type HealthCheck,
  hostPort,
  type Instance,
  type Registration,
  Registry,
  sidecarHttpCheck,
  tcpCheck,
  waitAtMost,
  waitForAbort,
} from '../../../recipes/internal.js'
import type { Action } from '../../core/cli-context.js'
import { badArguments, ExitCode, toCliError } from '../../core/cli-error.js'
import { onShutdownSignals } from '../../core/interruption.js'
import { SAME_SIGNAL_MS, toExitCode } from '../../etcd/commands/child.js'
import { RegisteredProgram } from './registered-program.js'
import { createLoggingClient, explainRefusal, toRegistryPrefix } from './registry-client.js'

/** The flags of `register`. Durations are in milliseconds. */
export interface RegisterFlags {
  readonly prefix: string
  readonly service?: string
  readonly port?: number
  readonly address?: string
  readonly instance?: string
  readonly serviceVersion?: string
  readonly protocol: string
  readonly weight: number
  readonly metadata?: Readonly<Record<string, string>>
  /** In seconds. */
  readonly ttl: number
  readonly healthPath?: string
  readonly healthInterval: number
  readonly healthTimeout: number
  readonly drain: number
}

/** Longest pause between checks until the first one passes, in milliseconds. */
const STARTING_INTERVAL_MS = 250
/** Time without a passed check after which the reason is logged, in milliseconds. */
const STARTING_WARNING_MS = 10_000
/** How long an outage may delay the signal to the program, or the exit, in milliseconds. */
const OUTAGE_DELAY_MS = 1_000
/** Time for the last output and the exit code, in milliseconds. */
const EXIT_DELAY_MS = 100
/** Signals that go to the program at once, besides SIGHUP. */
const FORWARDED_SIGNALS = ['SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const

/**
 * Runs `register`. Resolves with the program's exit code, or without a program with 0 after a signal.
 *
 * @throws {CliError} if a flag is invalid, or the cluster refuses the user. The program has ended then.
 */
export const registerCommand: Action<RegisterFlags> = async (context, words, flags) => {
  const argv = context.afterDashes
  if (words.length !== (argv?.length ?? 0) || argv?.length === 0)
    throw badArguments(
      'register takes a program only after --, as in: conclave register --service x --port 80 -- python3 app.py',
    )
  const { instance, check } = readFlags(flags)
  const client = createLoggingClient(context)
  const registry = new Registry(client, toRegistryPrefix(flags.prefix), { ttlSeconds: flags.ttl })
  const ended = new AbortController()
  let program: RegisteredProgram | undefined
  const interrupted = handleSignals(() => program)
  if (argv) program = new RegisteredProgram(argv, ({ message }) => client.log.warn(message))

  const register = async (): Promise<never> => {
    const address = flags.address ?? (await findLocalAddress(client.endpoints))
    interrupted.throwIfAborted()
    const registration = registry.add({ ...instance, address })
    void followHealth(registration, check, flags, AbortSignal.any([interrupted, ended.signal]))
    return keepRegistered(registration)
  }
  const shutDown = async (): Promise<number> => {
    await waitForAbort(interrupted)
    await leave(registry, flags.drain, ended.signal)
    program?.signal(interrupted.reason)
    return program?.exited ?? ExitCode.SUCCESS
  }
  try {
    const finished = Promise.race([shutDown(), ...(program ? [program.exited] : [])])
    const refused = register().catch((error) => {
      if (interrupted.aborted) return finished
      throw error
    })
    return await Promise.race([finished, refused])
  } finally {
    ended.abort()
    const closed = registry.close().catch(() => {})
    const leaving = waitAtMost(client, closed, OUTAGE_DELAY_MS)
    await program?.stop()
    if (await leaving) client.close()
    // After an exit with an open client, the member removes the instance without waiting for the TTL.
    else setTimeout(() => process.exit(), EXIT_DELAY_MS)
  }
}

/** Checks the flags before the program starts. The address is a placeholder unless a flag sets it. */
function readFlags(flags: RegisterFlags): { instance: Instance; check: HealthCheck } {
  const { service, port, protocol, weight, healthPath: path } = flags
  if (service === undefined || port === undefined)
    throw badArguments('register needs --service and --port')
  if (flags.healthInterval === 0 || flags.healthTimeout === 0)
    throw badArguments('--health-interval and --health-timeout must be longer than 0s')
  if (path !== undefined && !path.startsWith('/'))
    throw badArguments(`--health-path must start with '/', such as /healthz, not '${path}'`)
  try {
    const id = flags.instance ?? createInstanceName()
    checkCoordinatorOptions({ service, instance: id, prefix: flags.prefix })
    const { address = 'localhost', serviceVersion: version = '', metadata = {} } = flags
    const fields = { name: service, address, port, protocol, version, weight, metadata }
    return {
      instance: createInstance({ ...fields, status: 'starting' }, () => id),
      check: path === undefined ? tcpCheck() : sidecarHttpCheck(path),
    }
  } catch (error) {
    throw toCliError(error, ExitCode.BAD_ARGUMENTS)
  }
}

/**
 * Returns a signal that aborts at the first request to shut down, with the name of that signal as
 * its reason. A later request kills the program.
 */
function handleSignals(findProgram: () => RegisteredProgram | undefined): AbortSignal {
  const interrupted = new AbortController()
  let firstMs = 0
  onShutdownSignals((name) => {
    const program = findProgram()
    // Many servers reload their configuration on SIGHUP.
    if (name === 'SIGHUP' && program) program.signal(name)
    else if (!interrupted.signal.aborted) {
      firstMs = performance.now()
      interrupted.abort(name)
    } else if (performance.now() - firstMs >= SAME_SIGNAL_MS) {
      if (program === undefined) process.exit(toExitCode(name))
      program.signal('SIGKILL')
    }
  })
  if (process.platform !== 'win32')
    for (const name of FORWARDED_SIGNALS) process.on(name, () => findProgram()?.signal(name))
  return interrupted.signal
}

/** Rejects if the cluster refuses the user at first. The registration logs and retries the rest. */
async function keepRegistered(registration: Registration): Promise<never> {
  const { key, instance } = registration
  await registration.start({}).catch((error) => {
    if (!isRefusal(error)) return
    const permission = `readwrite on the prefix '${key.slice(0, -instance.id.length)}'`
    throw explainRefusal(error, `register '${instance.name}'`, permission)
  })
  return new Promise(() => {})
}

/** Sets the status `up` after the first passed check, and then follows the checks. Never rejects. */
async function followHealth(
  registration: Registration,
  check: HealthCheck,
  { healthInterval: everyMs, healthTimeout: timeoutMs }: RegisterFlags,
  signal: AbortSignal,
): Promise<void> {
  const { client, instance } = registration
  const { clock, log } = client
  let warnAtMs = clock.now() + STARTING_WARNING_MS
  while (!signal.aborted) {
    const problem = await check(instance, AbortSignal.timeout(Math.ceil(timeoutMs))).then(
      () => undefined,
      messageOf,
    )
    if (problem === undefined) break
    if (clock.now() >= warnAtMs) {
      warnAtMs = Number.POSITIVE_INFINITY
      log?.warn(
        `'${instance.name}' has not passed a health check at ${hostPort(instance)} yet: ${problem}. Check --address and --port.`,
      )
    }
    await sleep(clock, Math.min(everyMs, STARTING_INTERVAL_MS), signal)
  }
  if (signal.aborted) return
  // The registration writes the change later if this attempt fails.
  registration.update({ status: 'up' }).catch(() => {})
  const checks = checkOwn(registration, check, { everyMs, timeoutMs })
  await waitForAbort(signal)
  checks.close()
}

/** Removes the instance. If clients use it, gives them `drainMs` to notice. Never rejects. */
async function leave(registry: Registry, drainMs: number, signal: AbortSignal): Promise<void> {
  const [registration] = registry.registrations
  if (registration === undefined) return
  const waitMs = registration.instance.status === 'up' ? drainMs : 0
  const drained = registration.drain({ waitMs, signal }).catch(() => {})
  const left = Promise.race([drained, waitForAbort(signal)])
  await waitAtMost(registry.client, left, waitMs + OUTAGE_DELAY_MS)
}
