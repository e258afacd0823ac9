/** Runs `conclave doctor`, and starts members with faults for it. */

import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from '@jest/globals'
import type { Report } from '../../doctor/report.js'
import { OUR_COMMAND, type ServerProgram, waitFor } from '../support/processes/process-cluster.js'
import type { CommandResult } from '../support/tools/command-run.js'
import { runInProcess } from '../support/tools/own-command.js'

/** Repeats a run while the machine is too busy for it to compare clocks. */
export async function repeatWhileBusy(run: () => Promise<CommandResult>): Promise<CommandResult> {
  let result: CommandResult | undefined
  await waitFor('quick responses', async () => {
    result = await run()
    return !result.stdout.includes('took too long to compare clocks')
  })
  return result!
}

/** Runs the command with `-w json`. `found` has the severity, check and subject of each finding. */
export async function doctor(endpoints: readonly string[], ...flags: string[]) {
  const args = ['doctor', '-w', 'json', `--endpoints=${endpoints}`, ...flags]
  const { code, stdout, stderr } = await repeatWhileBusy(() => runInProcess(args))
  expect(stderr).toBe('')
  const report: Report = JSON.parse(stdout)
  const found = report.findings.map(
    ({ severity, check, subject }) => `${severity} ${check} ${subject}`,
  )
  const unchecked = [...new Set(report.notChecked.map(({ check }) => check))]
  return { ...report, code, found, unchecked, text: stdout }
}

/** Returns our server with the faults of faulty-machine.ts. */
export function withFaults(faults: Record<string, string | number>): ServerProgram {
  const url = pathToFileURL(resolve('dist/test/doctor/faulty-machine.js'))
  for (const [name, value] of Object.entries(faults)) url.searchParams.set(name, String(value))
  return { ...OUR_COMMAND, first: [`--import=${url}`, ...OUR_COMMAND.first] }
}
