/** `conclave proc run`: controls the processes of a running manager. */

import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import { sendRequest } from './control.js'
import type { ProcessStatus } from './managed-process.js'
import { procError } from './proc-error.js'
import type { ProcOptions } from './proc-options.js'
import type { Action } from './process-manager.js'
import { isReady } from './readiness.js'

const POLL_INTERVAL_MS = 100

/**
 * Runs the command in `words`. Returns the lines to print.
 *
 * @throws {CliError} if the command is invalid or fails.
 */
export async function controlProcesses(
  words: readonly string[],
  options: ProcOptions,
): Promise<string[]> {
  const [verb = '', ...names] = words
  const send = async (action: Action) => {
    const processes = await sendRequest(options.p, action, names)
    if (processes === undefined) throw noManager(options.p)
    return processes
  }
  switch (verb) {
    case 'start':
    case 'stop':
    case 'restart':
      if (names.length === 0)
        throw procError(`run ${verb} needs the name of a process. See 'conclave proc run list'.`)
      await send(verb)
      return []
    case 'stop-all':
    case 'restart-all':
      if (names.length > 0) throw procError(`run ${verb} takes no names: remove '${names[0]}'`)
      await send(verb === 'stop-all' ? 'stop' : 'restart')
      return []
    case 'list':
      return (await send('status')).map(({ name }) => name)
    case 'status':
      return formatStatus(await send('status'), options)
    case 'wait':
      await waitUntilReady(names, options)
      return []
    default:
      throw procError(
        `run needs start, stop, stop-all, restart, restart-all, list, status or wait, not '${verb}'`,
      )
  }
}

function formatStatus(processes: readonly ProcessStatus[], options: ProcOptions): string[] {
  if (options.json) return [JSON.stringify(processes)]
  const width = Math.max(...processes.map(({ name }) => name.length))
  return processes.map(({ name, state, pid, port, uptimeSeconds, lastExit }) => {
    const mark = state === 'running' ? '*' : ' '
    if (!options.long) return mark + name
    const details = [
      state,
      lastExit,
      pid && `pid ${pid}, up ${uptimeSeconds} s`,
      port && `port ${port}`,
    ]
    return `${mark}${name.padEnd(width)}  ${details.filter(Boolean).join(', ')}`
  })
}

/** Also waits for the manager, which a script may have started in the background just now. */
async function waitUntilReady(names: readonly string[], options: ProcOptions): Promise<void> {
  const deadlineMs = performance.now() + options['wait-timeout'] * 1000
  let hasConnected = false
  for (;;) {
    const isLastAttempt = performance.now() >= deadlineMs
    const processes = await sendRequest(options.p, 'status', names)
    if (processes !== undefined) {
      hasConnected = true
      const expected = processes.filter(({ state }) => names.length > 0 || state !== 'stopped')
      const pending = await findPending(expected)
      if (pending.length === 0) return
      if (isLastAttempt)
        throw procError(
          `not ready after ${options['wait-timeout']} s: ${pending.join(', ')}. See the log, or raise -wait-timeout.`,
        )
    } else if (hasConnected || isLastAttempt) throw noManager(options.p)
    await sleep(nodeClock, POLL_INTERVAL_MS)
  }
}

/** Describes the processes that are not ready yet. Throws if one has failed or is stopped. */
async function findPending(processes: readonly ProcessStatus[]): Promise<string[]> {
  const probes = processes.map(async ({ name, state, lastExit, readyUrl }) => {
    if (state === 'failed' || state === 'stopped')
      throw procError(
        `${name} is not running (${lastExit ?? 'not started'}). Start it with 'run start ${name}'.`,
      )
    const isDone = state === 'exited' || readyUrl === undefined || (await isReady(readyUrl))
    return isDone ? [] : [`${name} at ${readyUrl}`]
  })
  return (await Promise.all(probes)).flat()
}

function noManager(port: number): Error {
  return procError(
    `no process manager listens on 127.0.0.1:${port}. Run 'conclave proc start' first, or pass its port with -p.`,
  )
}
