/** Skips tests that need something which users may lack. CI has it all, and fails on any skip. */

import { describe, test } from '@jest/globals'

/** What tests need, by name: the path of a program, or true. Any false value counts as missing. */
export type Tools = Readonly<Record<string, unknown>>

/** For tests that install packages from the npm registry. They run only with `CI=true`. */
export const REGISTRY: Tools = { 'the npm registry and CI=true': process.env['CI'] === 'true' }

/** Whether the system has file modes, signals, Unix sockets and `/bin/sh`. Windows does not. */
export const IS_POSIX = process.platform !== 'win32'

/** For tests of behavior that does not exist on Windows. */
export const POSIX: Tools = { 'a POSIX system': IS_POSIX }

/** For tests of behavior that depends on `/proc`. */
export const LINUX: Tools = { Linux: process.platform === 'linux' }

/** Declares a group of tests. If a tool is missing, declares one skipped test instead. */
export function describeWithTools(tools: Tools, title: string, declare: () => void): void {
  if (!skipIfMissing(tools, title)) describe(title, declare)
}

/** Declares a test, which is skipped if a tool is missing. */
export function testWithTools(tools: Tools, ...args: Parameters<typeof test>): void {
  if (!skipIfMissing(tools, String(args[0]))) test(...args)
}

function skipIfMissing(tools: Tools, title: string): boolean {
  const missing = Object.keys(tools).filter((name) => !tools[name])
  if (missing.length === 0) return false
  const line = `${title}: needs ${missing.join(' and ')}`
  process.stderr.write(`SKIP ${line}\n`)
  test.skip(line, () => {})
  return true
}
