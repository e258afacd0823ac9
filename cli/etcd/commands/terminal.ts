/** The controlling terminal, and what it would do for a program that has left it. */

import { closeSync, openSync } from 'node:fs'
import { isUnderNohup } from '../../core/nohup.js'
import { signalGroup } from './command-group.js'

/** Whether this process has a controlling terminal, even if its streams are redirected. */
export function hasTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'))
    return true
  } catch {
    return false
  }
}

/**
 * Whether a user's program needs a session of its own to outlast a hangup under `nohup`. To inherit
 * an ignored SIGHUP is not enough for a program in Node.js, which resets it.
 */
export function mustLeaveTerminal(): boolean {
  return isUnderNohup() && hasTerminal()
}

/** Passes Ctrl-C, Ctrl-\ and Ctrl-Z on to a group in another session, until the signal aborts. */
export function relayTerminalKeys(groupId: number, until: AbortSignal): void {
  const interrupt = (name: NodeJS.Signals) => {
    signalGroup(groupId, name)
    if (process.listenerCount(name) > 1) return
    // Without this listener, the signal would have ended this process.
    process.off(name, interrupt)
    process.kill(process.pid, name)
  }
  const suspend = () => {
    // The system discards SIGTSTP for a group whose parent is in another session.
    signalGroup(groupId, 'SIGSTOP')
    process.kill(process.pid, 'SIGSTOP')
    signalGroup(groupId, 'SIGCONT')
  }
  const listeners = { SIGINT: interrupt, SIGQUIT: interrupt, SIGTSTP: suspend }
  for (const [name, listener] of Object.entries(listeners)) {
    process.prependListener(name as NodeJS.Signals, listener)
    until.addEventListener('abort', () => process.off(name, listener))
  }
}
