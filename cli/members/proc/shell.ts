/** The POSIX shell, which runs Procfiles and watchdogs. */

import { existsSync } from 'node:fs'

/** Path of the shell. */
export const SHELL = '/bin/sh'

/** Whether the system has the shell. Windows and minimal container images do not. */
export function hasShell(): boolean {
  return process.platform !== 'win32' && existsSync(SHELL)
}
