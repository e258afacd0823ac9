/** The cost of a cron job does not depend on the size of its group. Run `npm run build` first. */

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { Cron } from '../../recipes/index.js'
import { IS_FULL } from '../support/depth.js'
import { ROOT, runNode, runProgram } from '../support/packed.js'
import { ProcessCluster, waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(120_000)

let cluster: ProcessCluster

beforeAll(async () => {
  cluster = await ProcessCluster.start(1, { flags: ['--storage=memory'] })
})
afterAll(() => cluster?.stop())

if (IS_FULL)
  test('removed jobs leave nothing on the heap', async () => {
    const program = 'dist/test/process/cron/removed-jobs.js'
    const args = [
      '--expose-gc',
      '--max-opt=0',
      '--no-flush-bytecode',
      program,
      ...cluster.endpoints,
    ]
    const { stdout, stderr, code } = await runProgram(process.execPath, args, {
      cwd: ROOT,
      timeout: 300_000,
    })
    expect({ stderr, code }).toEqual({ stderr: '', code: 0 })
    expect(Number.parseFloat(stdout)).toBeLessThan(30)
  }, 400_000)

test('3000 due jobs start, end and are aborted a few hundred at a time', async () => {
  const JOBS = 3_000
  const client = connect({ endpoints: cluster.endpoints, timeoutMs: 30_000 })
  const cron = new Cron(client, 'many', { ttlSeconds: 60 })
  const counts = { started: 0, aborted: 0, finished: 0 }
  let inTurn = 0
  let inTurnMax = 0
  const count = (what: keyof typeof counts) => {
    counts[what]++
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
    inTurnMax = Math.max(inTurnMax, inTurn)
  }
  cron.on('finished', () => count('finished'))
  cron.handle('work', ({ signal }) => {
    count('started')
    return new Promise((resolve) =>
      signal.addEventListener('abort', () => resolve(count('aborted'))),
    )
  })
  for (let i = 0; i < JOBS; i += 100) {
    const put = (_: unknown, j: number) =>
      cron.put({ name: `job-${i + j}`, handler: 'work', runAtMs: 1 })
    await Promise.all(Array.from({ length: 100 }, put))
  }
  const countRequests = () =>
    Object.values(client.metrics().calls).reduce((sum, { succeeded }) => sum + succeeded, 0)
  const requestsBefore = countRequests()
  await cron.start()
  await waitFor('all runs', async () => counts.started === JOBS, 60_000)
  await cron.close({ drainMs: 0 })
  expect(counts).toEqual({ started: JOBS, aborted: JOBS, finished: JOBS })
  expect(inTurnMax).toBeLessThan(JOBS / 3)
  expect(countRequests() - requestsBefore).toBeLessThan(2.1 * JOBS)
  // Each job has its run, and how it stands.
  expect(await client.kv.count('cron/many/history/')).toBe(2 * JOBS)
  client.close()
})

if (IS_FULL)
  test('ten times the jobs cost no more CPU time per run', async () => {
    const measure = async (count: number) => {
      const program = `
      import { manyJobs } from './dist/bench/recipes/many-jobs.js'
      import { createScenarioContext } from './dist/bench/recipes/scenario.js'
      const { context, close } = createScenarioContext(${JSON.stringify(cluster.endpoints)}, '${count}/', 1)
      console.log(JSON.stringify((await manyJobs(${count})(context)).notes))
      close()`
      const { stdout, stderr } = await runNode(['--input-type=module', '-e', program], ROOT)
      expect(stderr).toBe('')
      return JSON.parse(stdout)['CPU µs/run'] as number
    }
    expect((await measure(20_000)) / (await measure(2_000))).toBeLessThan(1.5)
  })
