/**
 * Runs the tests of the adapters with the oldest and the newest version of their peers, which are
 * installed under aliases. The tests of the gRPC resolver load several versions themselves.
 */

import { execFile } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { testWithNode } from '../../test/support/node-versions.js'

const UNDICI_TESTS = 'recipes/host/undici-dispatcher.slow.test.ts'

/** Runs a test file in which imports of `peer` load `alias`. */
async function expectToPass(node: string, file: string, peer: string, alias: string) {
  const mapping = JSON.stringify({ '^(\\.{1,2}/.*)\\.js$': '$1', [`^${peer}$`]: alias })
  const jest = ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js']
  const args = [...jest, '--moduleNameMapper', mapping, '--testTimeout=20000', '-i', file]
  const failure = await new Promise((resolve) => {
    execFile(node, args, { timeout: 110_000 }, (error) => resolve(error?.message))
  })
  expect(failure).toBeUndefined()
}

// Jest cannot load undici 7.0 on a Node without `node:sqlite`.
testWithNode(22, 'the dispatcher works with the oldest undici', (node) =>
  expectToPass(node, UNDICI_TESTS, 'undici', 'undici-oldest'),
)

for (const major of [22, 24] as const)
  testWithNode(major, `the dispatcher works with the newest undici on Node ${major}`, (node) =>
    expectToPass(node, UNDICI_TESTS, 'undici', 'undici-newest'),
  )

test.each(['oldest', 'newest'])('instrument() works with the %s OpenTelemetry API', (age) =>
  expectToPass(
    process.execPath,
    'client/opentelemetry.test.ts',
    '@opentelemetry/api',
    `opentelemetry-api-${age}`,
  ),
)
