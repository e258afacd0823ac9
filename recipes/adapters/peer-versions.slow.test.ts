/**
 * Runs the tests of the adapters with the oldest and the newest version of their peers, which are
 * installed under aliases or in `NESTJS_DIR`. The tests of the gRPC resolver load several versions
 * themselves.
 */

import { execFile } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { testWithNode } from '../../test/support/node-versions.js'
import { testWithTools } from '../../test/support/skip.js'

const { NESTJS_DIR } = process.env
const UNDICI_TESTS = 'recipes/adapters/undici/undici-dispatcher.slow.test.ts'

/** Runs a test file in which imports of `peer` load `alias`. */
async function expectToPass(node: string, file: string, peer = '', alias = '') {
  const mapping = JSON.stringify({
    '^(\\.{1,2}/.*)\\.js$': '$1',
    ...(peer && { [`^${peer}$`]: alias }),
  })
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

for (const major of [22, 24] as const)
  testWithNode(major, `Coordinator.fetch works on Node ${major}`, (node) =>
    expectToPass(node, 'recipes/.*(same-as-fetch|http-callers)'),
  )

test.each(['oldest', 'newest'])('instrument() works with the %s OpenTelemetry API', (age) =>
  expectToPass(
    process.execPath,
    'client/opentelemetry.test.ts',
    '@opentelemetry/api',
    `opentelemetry-api-${age}`,
  ),
)

testWithTools({ NESTJS_DIR }, 'the decorators work with NestJS 12', () =>
  expectToPass(
    process.execPath,
    'recipes/adapters/nestjs/decorators.slow.test.ts',
    '@nestjs/(common|core|testing)',
    `${NESTJS_DIR}/12/node_modules/@nestjs/$1/index.js`,
  ),
)
