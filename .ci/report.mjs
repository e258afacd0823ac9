/** Prints the slowest files, the failures and the counts from files with Jest's results. */

import { existsSync, readFileSync } from 'node:fs'
import { basename, relative } from 'node:path'

const SLOWEST_FILES = 8

const toSeconds = ({ startTime, endTime }) => Math.round((endTime - startTime) / 1000)

function printSlowest(project, files) {
  console.log(`slowest files of the project ${project}:`)
  for (const file of files.toSorted((a, b) => toSeconds(b) - toSeconds(a)).slice(0, SLOWEST_FILES))
    console.log(`${String(toSeconds(file)).padStart(6)} s  ${relative('.', file.name)}`)
}

/** Repeats the failures, which are hard to find in Jest's long output. A skipped test is one, too. */
function printFailures(files) {
  for (const { name, status, message, assertionResults } of files) {
    if (status === 'failed')
      console.log(`FAIL ${name}\n${message.split('\n').slice(0, 20).join('\n')}`)
    for (const test of assertionResults)
      if (test.status === 'pending') console.log(`SKIPPED ${name}: ${test.fullName}`)
  }
}

let passed = 0
let failed = 0
for (const path of process.argv.slice(2)) {
  const project = basename(path, '.json')
  if (!existsSync(path)) {
    console.log(`FAIL the project ${project} wrote no results`)
    failed++
    continue
  }
  const results = JSON.parse(readFileSync(path, 'utf8'))
  printSlowest(project, results.testResults)
  printFailures(results.testResults)
  passed += results.numPassedTests
  failed += results.numFailedTests + results.numRuntimeErrorTestSuites + results.numPendingTests
}
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
