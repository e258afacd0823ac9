/** Runs the examples `embedded` and `with-etcd`, which share an application. */

import { describe, expect, test } from '@jest/globals'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { runProgram } from './run-program.js'

describe('the example application', () => {
  test('keeps its configuration across restarts of the embedded server', async () => {
    const { stdout, code } = await runProgram('dist/examples/embedded/main.js')
    expect(stdout).toMatch(/visit 1.*recreated.*runs mail.*visit 2.*survived the restart/s)
    expect(code).toBe(0)
  }, 60_000)

  testWithTools(
    { etcd: findEtcd() },
    'runs unchanged on etcd',
    async () => {
      const env = { CONCLAVE_ENDPOINTS: '' }
      const { stdout, code } = await runProgram('dist/examples/with-etcd/main.js', [], env)
      expect(stdout).toMatch(/visit 1.*recreated.*runs mail.*on conclave and on etcd/s)
      expect(code).toBe(0)
    },
    60_000,
  )

  test('prints how to install etcd if it cannot find it', async () => {
    const env = { CONCLAVE_ENDPOINTS: '', ETCD_BIN: '/no/such/etcd' }
    const { stdout, code } = await runProgram('dist/examples/with-etcd/main.js', [], env)
    expect(stdout).toContain('No etcd found')
    expect(code).toBe(1)
  }, 60_000)
})
