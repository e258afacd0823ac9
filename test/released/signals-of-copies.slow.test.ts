/** Two copies of the package call `closeOnSignals()`: both close, and then the process ends. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { type Cluster, startCluster } from '../../server/index.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { buildRelease, describeReleased, sampleReleases } from './released-build.js'

jest.setTimeout(120_000)

let cluster: Cluster
beforeAll(async () => {
  cluster = await startCluster({ size: 1, storage: 'memory' })
})
afterAll(() => cluster.stop())

/** The copy at `path` takes longer to close, since it is registered. */
async function expectBothToClose(path: string): Promise<void> {
  const source = `
    const open = async (copy, service) => new (await import(copy)).Coordinator({ service }).closeOnSignals()
    const [jobs, web] = [await open('conclave/recipes', 'jobs'), await open('${pathToFileURL(path)}', 'web')]
    await Promise.all([jobs.lock('x'), web.lock('x'), web.register({ address: '127.0.0.1', port: 80 })])
    setInterval(() => {}, 1000)
    process.kill(process.pid, 'SIGTERM')`
  const env = { ...process.env, CONCLAVE_ENDPOINTS: cluster.endpoints.join() }
  const child = spawn(process.execPath, ['--input-type=module', '-e', source], { env })
  endWithParent(child)
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  await using client = connect({ endpoints: cluster.endpoints })
  expect(await client.kv.count({ all: true })).toBe(0)
}

test('beside a copy of this version', () => expectBothToClose('dist/recipes/index.js'))

describeReleased('beside a released copy', () => {
  test.each(sampleReleases('0.3'))('of %s', async (release) => {
    const { dist } = await buildRelease(release)
    await expectBothToClose(`${dist}/recipes/index.js`)
  })
})
