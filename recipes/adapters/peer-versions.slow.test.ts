/**
 * Runs the tests of the adapters with the oldest and the newest version of their peers, which are
 * installed under aliases or in `NESTJS_DIR`. The tests of the gRPC resolver load several versions
 * themselves.
 */

import { execFile } from 'node:child_process'
import { expect, test } from '@jest/globals'
import { testWithTools } from '../../test/support/skip.js'

const { NESTJS_DIR } = process.env
const UNDICI_TESTS = 'recipes/adapters/undici/undici-dispatcher.slow.test.ts'

/** Runs a test file in which imports of `peer` load `alias`. */
async function expectToPass(file: string, peer: string, alias: string) {
  const mapping = JSON.stringify({
    '^(\\.{1,2}/.*)\\.js$': '$1',
    [`^${peer}$`]: alias,
  })
  const jest = ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js']
  const args = [...jest, '--moduleNameMapper', mapping, '--testTimeout=20000', '-i', file]
  const failure = await new Promise((resolve) => {
    execFile(process.execPath, args, { timeout: 110_000 }, (error) => resolve(error?.message))
  })
  expect(failure).toBeUndefined()
}

test('the dispatcher works with the oldest undici', () =>
  expectToPass(UNDICI_TESTS, 'undici', 'undici-oldest'))

test.each(['oldest', 'newest'])('instrument() works with the %s OpenTelemetry API', (age) =>
  expectToPass('client/opentelemetry.test.ts', '@opentelemetry/api', `opentelemetry-api-${age}`),
)

testWithTools({ NESTJS_DIR }, 'the decorators work with NestJS 11', () =>
  expectToPass(
    'recipes/adapters/nestjs/decorators.slow.test.ts',
    '@nestjs/(common|core|testing)',
    `${NESTJS_DIR}/11/node_modules/@nestjs/$1/index.js`,
  ),
)
