/** Runs the command of `conclave lock`, and passes signals on to it. */

import type { ChildProcess } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { onShutdownSignals } from '../../core/interruption.js'
import { hasShell } from '../../members/proc/shell.js'
import { Watchdog } from '../../members/proc/watchdog.js'
import { runChild, terminate } from './child.js'

const IS_WINDOWS = process.platform === 'win32'
/** Time from the loss of the lock, or the end of this process, until SIGKILL, in milliseconds. */
const KILL_MS = 10_000
const POLL_INTERVAL_MS = 50
/** The signals that programs send, besides those of {@link onShutdownSignals}. */
const OTHER_SIGNALS = IS_WINDOWS ? [] : (['SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGALRM'] as const)
/** A terminal sends these to the command itself, and many programs exit at once on a second one. */
const KEY_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGQUIT', 'SIGBREAK']

/**
 * Runs a command like {@link runChild}, in its own process group. The group gets each signal that
 * would end this process, and SIGTERM if `lost` aborts or a signal kills the command. The call then
 * settles only when the group is empty. SIGKILL follows 10 s after `lost` has aborted.
 *
 * With a controlling terminal, and on Windows, the command takes the place of the group.
 */
export async function runLockedCommand(
  command: readonly string[],
  env: Readonly<Record<string, string>>,
  lost: AbortSignal,
): Promise<number> {
  lost.throwIfAborted()
  const hasGroup = !IS_WINDOWS && !hasTerminal()
  const sent = new Set<NodeJS.Signals>()
  const done = new AbortController()
  let child: ChildProcess | undefined
  let watchdog: Watchdog | undefined
  let killTimer: NodeJS.Timeout | undefined

  const send = (signal: NodeJS.Signals) => {
    if (child?.pid === undefined) return
    sent.add(signal)
    if (hasGroup) signalGroup(child.pid, signal)
    else terminate(child, signal)
  }
  const forward = (signal: NodeJS.Signals) => {
    if (hasGroup || !KEY_SIGNALS.includes(signal)) send(signal)
  }
  const onLost = () => {
    send('SIGTERM')
    killTimer = setTimeout(() => send('SIGKILL'), KILL_MS)
  }
  const onStart = (started: ChildProcess) => {
    child = started
    if (hasGroup && started.pid !== undefined && hasShell())
      watchdog = new Watchdog(started.pid, KILL_MS, warnWithoutWatchdog)
  }
  lost.addEventListener('abort', onLost, { signal: done.signal })
  onShutdownSignals(forward, done.signal)
  for (const signal of OTHER_SIGNALS) process.on(signal, forward)
  try {
    return await runChild(command, env, { detached: hasGroup, onStart })
  } finally {
    if (hasGroup && child?.pid !== undefined) {
      // If our SIGTERM has killed the command, the rest of the group has it too.
      const { signalCode } = child
      if (signalCode !== null && !(signalCode === 'SIGTERM' && sent.has(signalCode)))
        send('SIGTERM')
      // What outlasts SIGKILL is a zombie or belongs to another user, and may stay forever.
      while (sent.size > 0 && !sent.has('SIGKILL') && signalGroup(child.pid, 0))
        await sleep(POLL_INTERVAL_MS)
    }
    watchdog?.cancel()
    clearTimeout(killTimer)
    done.abort()
    for (const signal of OTHER_SIGNALS) process.off(signal, forward)
  }
}

/** Whether this process has a controlling terminal, even if its streams are redirected. */
function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'))
    return true
  } catch {
    return false
  }
}

/** Returns whether the group has a process, even one that this user may not signal. */
function signalGroup(groupId: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-groupId, signal)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

function warnWithoutWatchdog({ message }: Error): void {
  process.stderr.write(
    `Warning: could not start the watchdog (${message}). If conclave is killed, end the command yourself.\n`,
  )
}
