/**
 * Prints the time of each test file, the failures and the counts.
 * Usage: node .ci/report.mjs <folder with Jest's results> [failed installation]...
 */

import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'

const [folder, ...failedInstallations] = process.argv.slice(2)
const { TEST_DEPTH, TEST_SEED } = process.env

const read = (name) => existsSync(join(folder, name)) && readFileSync(join(folder, name), 'utf8')
const toSeconds = ({ startTime, endTime }) => (endTime - startTime) / 1000

function printTimes(project, files) {
  const lines = (read('cpu.log') || '').matchAll(/^(\S+) (.*)$/gm)
  const cpu = new Map([...lines].map(([, seconds, path]) => [path, seconds]))
  console.log(`seconds and CPU seconds of each file in the project ${project}:`)
  for (const file of files.toSorted((a, b) => toSeconds(b) - toSeconds(a))) {
    const times = [toSeconds(file).toFixed(1), cpu.get(file.name) ?? '?']
    console.log(`${times.map((time) => time.padStart(7)).join('')}  ${relative('.', file.name)}`)
  }
}

/** Repeats the failures, which are hard to find in Jest's long output. A skipped test is one, too. */
function printFailures(files) {
  for (const { name, status, message, assertionResults } of files) {
    if (status === 'failed') {
      console.log(`FAIL ${name}\n${message.split('\n').slice(0, 20).join('\n')}`)
      const variables = `TEST_DEPTH=${TEST_DEPTH} TEST_SEED=${TEST_SEED}`
      console.log(`again: ${variables} npm run jest -- ${relative('.', name)}`)
    }
    for (const test of assertionResults)
      if (test.status === 'pending') console.log(`SKIPPED ${name}: ${test.fullName}`)
  }
}

const projects = ['quick', 'sim', 'slow'].map((name) => [name, JSON.parse(read(`${name}.json`))])
for (const [name, results] of projects) if (results) printTimes(name, results.testResults)

let passed = 0
let failed = failedInstallations.length
for (const [name, results] of projects) {
  if (!results) {
    console.log(`FAIL the project ${name} wrote no results`)
    failed++
    continue
  }
  printFailures(results.testResults)
  passed += results.numPassedTests
  failed += results.numFailedTests + results.numRuntimeErrorTestSuites + results.numPendingTests
}
for (const name of failedInstallations) console.log(`FAIL could not install ${name}`)
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
