/** Checks the GitHub workflows with actionlint. */

import { readdirSync } from 'node:fs'
import { expect } from '@jest/globals'
import { testWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const FOLDER = '.github/workflows'
const actionlint = findCommand('actionlint', 'ACTIONLINT_BIN')

testWithTools({ actionlint: actionlint.program }, 'actionlint accepts the workflows', async () => {
  const files = readdirSync(FOLDER).map((name) => `${FOLDER}/${name}`)
  expect(await run(actionlint, files)).toEqual({ code: 0, stdout: '', stderr: '' })
})
