/** The renewal thread in real processes, on our server and on etcd. */

import { execFileSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Coordinator } from '../../recipes/index.js'
import { ROOT, runProgram } from '../support/packed.js'
import {
  etcdServer,
  OUR_COMMAND,
  ProcessCluster,
  waitFor,
} from '../support/processes/process-cluster.js'
import { describeWithTools, LINUX } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'

const etcd = findEtcd()
const START = `import { readFile } from 'node:fs'
  import { Coordinator } from 'conclave/recipes'
  const app = new Coordinator({ service: 'shop', ttlSeconds: 4, blockedMsMax: 60_000 })
  const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)`

for (const server of ['conclave', 'etcd'])
  describeWithTools({ ...LINUX, ...(server === 'etcd' && { etcd }) }, `on ${server}`, () => {
    let cluster: ProcessCluster
    beforeAll(async () => {
      cluster = await ProcessCluster.start(1, {
        server: server === 'etcd' ? etcdServer(etcd!) : OUR_COMMAND,
      })
    })
    afterAll(() => cluster?.stop())

    function run(body: string, limitKiB = 'unlimited') {
      const CONCLAVE_ENDPOINTS = cluster.endpoints[0]!.replace('127.0.0.1', 'localhost')
      const script = `ulimit -c 0; ulimit -v ${limitKiB}; exec "$0" --input-type=module -e "$1"`
      const env = { ...process.env, CONCLAVE_ENDPOINTS }
      return runProgram('sh', ['-c', script, process.execPath, `${START}\n${body}`], {
        cwd: ROOT,
        env,
      })
    }

    test('a block with a busy thread pool keeps its lock, and lets another waiter pass', async () => {
      await using app = new Coordinator({ service: 'shop', endpoints: cluster.endpoints })
      const wanted = await app.lock('wanted')
      const pipe = join(mkdtempSync(join(process.env['TEST_RUN_DIR']!, 'pipe-')), 'slow-disk')
      execFileSync('mkfifo', [pipe])
      const output = run(`const waiting = app.lock('wanted', () => 'won', { waitMs: 60_000 })
        while ((await app.client.kv.count('conclave/locks/shop/wanted/')) < 2);
        const held = await app.lock('used', () => {
          for (let i = 0; i < 4; i++) readFile('${pipe}', () => {})
          block(9_000)
          return 'kept'
        })
        console.log(held, await waiting, (await app.client.kv.get('passed'))?.text())
        process.kill(process.pid, 'SIGKILL')`)
      await waitFor('the block', async () => (await app.lockHolder('used')) !== undefined)
      const passing = app.lock('wanted', () => app.client.kv.put('passed', 'first'), {
        waitMs: 60_000,
      })
      await wanted.release()
      await passing
      expect((await output).stdout).toBe('kept won first\n')
    })

    if (server === 'etcd') return
    // Node reserves about 1.25 GiB before it runs any program.
    test('works in 2.5 GiB of addresses', async () => {
      const body = `console.log(await app.lock('a', () => block(5_000))); await app.close()`
      expect(await run(body, `${2.5 * 2 ** 20}`)).toMatchObject({ code: 0, stdout: 'timed-out\n' })
    })

    test.each([1.5, 1.75, 2])(
      'a program runs, with or without the thread, in %d GiB of addresses',
      async (gib) => {
        const body = `console.log(await app.lock('a', () => 'locked')); await app.close()`
        expect(await run(body, `${gib * 2 ** 20}`)).toMatchObject({ code: 0, stdout: 'locked\n' })
      },
    )
  })
