/** `conclave proc start`: runs the processes of a Procfile in the foreground. */

import { constants } from 'node:os'
import type { Writable } from 'node:stream'
import type { Terminal } from '../../core/cli-context.js'
import { listenForControl } from './control.js'
import { loadProcesses } from './load-processes.js'
import { procError } from './proc-error.js'
import { createProcLog } from './proc-log.js'
import type { ProcOptions } from './proc-options.js'
import type { ProcessExit } from './process-group.js'
import { type EXIT_POLICIES, ProcessManager } from './process-manager.js'
import { hasShell, SHELL } from './shell.js'

/** Runs the named processes, or all if there are no names. Resolves with the exit code. */
export async function startProcesses(
  names: readonly string[],
  options: ProcOptions,
  { stdout, stderr, env }: Terminal,
): Promise<number> {
  if (!hasShell()) throw procError(`a Procfile needs ${SHELL}. On Windows, use WSL.`)
  const specs = await loadProcesses(options, env)
  const missing = new Set(specs.flatMap(({ missingEtcd }) => missingEtcd ?? []))
  if (missing.size > 0)
    stderr.write(`conclave: ${[...missing].join(', ')} not found, running conclave instead\n`)
  const policy = options['any-exit'] as (typeof EXIT_POLICIES)[number]
  const allNames = specs.map(({ name }) => name)
  const manager = new ProcessManager(specs, {
    log: createProcLog(allNames, options, stdout as Writable, env),
    stopTimeoutMs: options.t * 1000,
    choosePolicy: ({ status }) => (options['exit-on-error'] && status !== 0 ? 'stop' : policy),
    endsWhenIdle: () => options['exit-on-stop'] || !options['rpc-server'],
  })
  const control = options['rpc-server']
    ? await listenForControl(manager, options.p, options.given.has('p'))
    : undefined
  if (control !== undefined && control.port !== options.p) {
    const reason = options.p === 0 ? '' : `port ${options.p} is not available; `
    stderr.write(
      `conclave: ${reason}control these processes with 'conclave proc -p ${control.port} run'\n`,
    )
  }
  try {
    return chooseExitCode((await manager.run(names)).exits)
  } finally {
    control?.close()
  }
}

function chooseExitCode(exits: readonly ProcessExit[]): number {
  const status = exits.find((exit) => !exit.wasRequested && exit.status !== 0)?.status
  if (status === undefined) return exits.some(({ wasKilled }) => wasKilled) ? 1 : 0
  return typeof status === 'number' ? status : 128 + constants.signals[status]
}
