/** Runs the command of `conclave lock`, and passes signals on to it. */

import type { ChildProcess } from 'node:child_process'
import { constants } from 'node:os'
import { onShutdownSignals } from '../../core/interruption.js'
import { runChild, STOP_TIMEOUT_MS, startWatchdog, terminate } from './child.js'
import { signalGroup, waitForGroup } from './command-group.js'
import { hasTerminal, mustLeaveTerminal, relayTerminalKeys } from './terminal.js'

const IS_WINDOWS = process.platform === 'win32'
/**
 * Share of the TTL from the end of this process until SIGKILL. It stays below a half on a busy
 * machine, and the lease has two thirds left.
 */
const WATCHDOG_TTL_SHARE = 0.4
/**
 * The signals that would end this process, besides those of {@link onShutdownSignals}, those that
 * report a fault in its own code, and SIGPROF, which V8's profiler uses.
 */
const OTHER_SIGNALS = (
  [
    'SIGQUIT',
    'SIGUSR1',
    'SIGUSR2',
    'SIGALRM',
    'SIGVTALRM',
    'SIGABRT',
    'SIGXCPU',
    'SIGIO',
    'SIGPWR',
    'SIGSTKFLT',
  ] as const
).filter((name) => !IS_WINDOWS && name in constants.signals)
/** A terminal sends these to the command itself, and many programs exit at once on a second one. */
const KEY_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT', 'SIGBREAK']
/** After one of these, the command's group ends with the command. */
const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGQUIT']

/**
 * Runs a command like {@link runChild}, in its own process group. The command alone gets each signal
 * that would end this process.
 *
 * The group gets SIGTERM if `lost` aborts, a signal kills the command, or the command exits after
 * SIGTERM, SIGINT or SIGQUIT. The call then settles only when nothing in the group runs. SIGKILL
 * follows 10 s after `lost` has aborted, and within half the TTL if this process is killed.
 *
 * On Windows, and with a controlling terminal unless under `nohup`, the command takes the place of
 * the group.
 */
export async function runLockedCommand(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  lost: AbortSignal,
  ttlSeconds: number,
): Promise<number> {
  lost.throwIfAborted()
  const hasKeys = IS_WINDOWS || hasTerminal()
  const hasGroup = !hasKeys || mustLeaveTerminal()
  const done = new AbortController()
  let child: ChildProcess | undefined
  let isStopping = false
  let killTimer: NodeJS.Timeout | undefined

  const signalAll = (signal: NodeJS.Signals) => {
    if (child?.pid === undefined) return
    if (hasGroup) signalGroup(child.pid, signal)
    else terminate(child, signal)
  }
  const forward = (signal: NodeJS.Signals) => {
    if (child?.pid === undefined) return
    isStopping ||= STOP_SIGNALS.includes(signal)
    if (!(hasKeys && KEY_SIGNALS.includes(signal))) terminate(child, signal)
  }
  const onLost = () => {
    signalAll('SIGTERM')
    killTimer = setTimeout(() => signalAll('SIGKILL'), STOP_TIMEOUT_MS)
  }
  const onStart = (started: ChildProcess) => {
    child = started
    if (!hasGroup || started.pid === undefined) return
    const timeoutMs = Math.min(STOP_TIMEOUT_MS, ttlSeconds * 1_000 * WATCHDOG_TTL_SHARE)
    startWatchdog(started.pid, timeoutMs, done.signal)
    if (hasKeys) relayTerminalKeys(started.pid, done.signal)
  }
  lost.addEventListener('abort', onLost, { signal: done.signal })
  onShutdownSignals(forward, done.signal)
  for (const signal of OTHER_SIGNALS) process.on(signal, forward)
  try {
    return await runChild(command, env, { detached: hasGroup, onStart })
  } finally {
    if (hasGroup && child?.pid !== undefined) {
      isStopping ||= child.signalCode !== null
      if (isStopping && !lost.aborted) signalAll('SIGTERM')
      if (isStopping || lost.aborted) await waitForGroup(child.pid)
    }
    clearTimeout(killTimer)
    done.abort()
    for (const signal of OTHER_SIGNALS) process.off(signal, forward)
  }
}
