/** Tools without which a test is skipped, or fails in CI. */

import { describe } from '@jest/globals'
import { findTool } from './find-tool.js'

/** Returns the tool that the variable names, or the one on the PATH, and a `describe` for its tests. */
export function requireTool(name: string, variable: string) {
  const program = findTool(name, variable)
  const isSkipped = program === undefined && process.env['CI'] !== 'true'
  const describeWithTool: (title: string, body: () => void) => void = isSkipped
    ? describe.skip
    : describe
  return { program: program ?? name, first: [], describe: describeWithTool }
}
