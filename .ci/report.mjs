/** Prints the slowest files, the failures and the counts from a file with Jest's results. */

import { existsSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { isBackgroundFile } from '../test/support/jest/background.mjs'

const SLOWEST_FILES = 20

if (!existsSync(process.argv[2])) {
  console.log('the tests did not run')
  process.exit(1)
}
const results = JSON.parse(readFileSync(process.argv[2], 'utf8'))

const toSeconds = ({ startTime, endTime }) => Math.round((endTime - startTime) / 1000)
const slowest = results.testResults
  .filter(({ name }) => !isBackgroundFile(name))
  .sort((a, b) => toSeconds(b) - toSeconds(a))
console.log('slowest files, except those that run in the background:')
for (const file of slowest.slice(0, SLOWEST_FILES))
  console.log(`${String(toSeconds(file)).padStart(6)} s  ${relative('.', file.name)}`)

// Repeats the failures, which are hard to find in Jest's long output. A skipped test is one, too.
for (const { name, status, message, assertionResults } of results.testResults) {
  if (status === 'failed')
    console.log(`FAIL ${name}\n${message.split('\n').slice(0, 20).join('\n')}`)
  for (const test of assertionResults)
    if (test.status === 'pending') console.log(`SKIPPED ${name}: ${test.fullName}`)
}
const failed = results.numFailedTests + results.numRuntimeErrorTestSuites + results.numPendingTests
console.log(`${results.numPassedTests} passed, ${failed} failed`)
process.exitCode = failed + results.numFailedTestSuites === 0 ? 0 : 1
