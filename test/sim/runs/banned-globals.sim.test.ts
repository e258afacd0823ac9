/** Tests that a run fails if it calls a banned global, even if the error is caught. */

import { execFile } from 'node:child_process'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from '@jest/globals'

const built = (path: string) => JSON.stringify(pathToFileURL(resolve('dist/test', path)).href)
const run = promisify(execFile)

test('a banned call whose error is caught fails its run, but not the next one', async () => {
  // The banned call is on line 7.
  const program = `import { banGlobals } from ${built('simulator/banned.js')}
    import { runPlan } from ${built('sim/runs/run-plan.js')}
    import { drawPlan } from ${built('sim/plans/draw-plan.js')}
    const { log } = console
    const plan = { ...drawPlan(1), safetyMs: 500 }
    banGlobals()
    const callBanned = () => { try { Math.random() } catch {} }
    const failed = await runPlan(plan, { onLine: callBanned })
    const later = await runPlan(plan)
    log(JSON.stringify([failed.violation, later.violation ?? 'none']))`
  const { stdout } = await run(process.execPath, ['--input-type=module', '-e', program])
  const [violation, later] = JSON.parse(stdout)
  expect(violation.rule).toBe('banned global')
  expect(violation.message).toMatch(/^Math.random is banned in the simulation: called at/)
  expect(violation.message).toContain('[eval1]:7:')
  expect(later).toBe('none')
})
