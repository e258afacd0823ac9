/** Runs the examples, and checks what they print. */

import { readFileSync } from 'node:fs'
import { expect, jest, test } from '@jest/globals'
import { sampleCases } from '../support/depth.js'
import { testWithTools } from '../support/skip.js'
import { findEtcd } from '../support/tools/find-tool.js'
import { runProgram } from './run-program.js'

jest.setTimeout(90_000)

interface Example {
  readonly shows: string
  readonly stdout: readonly RegExp[]
  /** Not checked where processes are killed, and the others may warn of that. */
  readonly stderr?: RegExp
}

const SILENT = /^$/

const EXAMPLES: Record<string, Example> = {
  embedded: {
    shows: 'the configuration survives a restart of the server',
    stdout: [/visit 1.*recreated.*runs mail.*visit 2.*survived the restart/s],
  },
  cron: {
    shows: 'another worker runs the job of a killed one, and no tick runs twice',
    stdout: [/is killed/, /runs, 0 duplicates/],
  },
  leader: {
    shows: 'each killed leader has a successor with a higher fencing token',
    stdout: [/(leads, token.*is killed.*){2}leads, token/s, /3 leaders, tokens \d+ < \d+ < \d+$/m],
  },
  lock: {
    shows: 'the resource rejects a worker that was paused and has lost its lock',
    stdout: [
      /^red writes with token (\d+): accepted\n.*blue writes with token \d+: accepted\n.*red writes with token \1: rejected\nred learns that its lock is lost\n$/s,
    ],
    stderr:
      /^(.*This process lost the lock 'example\/locks\/office\/printer'.*\n|\(Use `node .*\n)+$/,
  },
  queue: {
    shows: 'the parcel of a killed worker is retried, and an invalid one becomes a dead letter',
    stdout: [
      /is killed/,
      /heavy parcel 12 acked, attempt 2/,
      /29 parcels acknowledged, 0 more than once/,
      /Parcel 5 is dead after 3 attempts: Error: no weight/,
    ],
  },
  raft: {
    shows: 'every increment counts once although the leader is killed',
    stdout: [
      /^Killed the leader (.) with SIGKILL .*\nStarted \1 again$/m,
      /^Counters: a=(9\d\d) b=\1 c=\1$/m,
      /No increment was lost or counted twice\./,
    ],
  },
  registry: {
    shows: 'all instances are replaced without a failed request',
    stdout: [
      /\d+ requests served by .*dot, eve, fay; 0 failed/,
      /change {2}ann is draining/,
      /its connection closes:.*down {4}dot/s,
    ],
    stderr: SILENT,
  },
  shop: {
    shows: 'tenants, seat holds and a canary go through a deploy and a kill',
    stdout: [
      /no request failed, no tenant had two owners\n.*are killed\nTenants: worker-v2-b has 6\n/,
      /has outlived its process.*\n\d+ seats sold, none twice.*\nThe canary priced \d+%/,
    ],
  },
  stm: {
    shows: 'concurrent transfers conflict, but the total stays the same',
    stdout: [
      /^\d+ transfers, \d+ rejected .*, [1-9]\d* conflicts$/m,
      /^Totals read by the auditor: 600$/m,
      /^Without transactions the total is \d+ instead of 600$/m,
    ],
  },
  'load-balancing': {
    shows: 'requests follow the weights, and avoid a killed server',
    stdout: [
      /60 requests served: ann 30, bob 20, cid 10\n/,
      /killed.*\n60 requests served: bob \d+, cid \d+\n/,
    ],
    stderr: SILENT,
  },
  'publish-and-subscribe': {
    shows: 'a restarted subscriber receives the messages that it missed, in order',
    stdout: [/is killed.*billing received 1 2 3 4 5 6\nshipping received 1 2 3 4 5 6\n$/s],
    stderr: SILENT,
  },
  'notification-and-coordination': {
    shows: 'no worker starts before the barrier opens, and the coordinator waits for all',
    stdout: [/is killed.*finished:\n( {2}\w+ imported for Monday\n){3}$/s],
    stderr: SILENT,
  },
  'who-is-alive': {
    shows: 'the monitor notices a process that shuts down and one that is killed',
    stdout: [/^(?!(.*Alive: ){4}).*Alive: ann, bob, cid\n.*Alive: bob, cid\n.*Alive: cid\n/s],
    stderr: SILENT,
  },
}

const runExample = (name: string, env = {}) =>
  runProgram('dist/examples/main.js', [name], { CONCLAVE_ENDPOINTS: '', ...env })

for (const [name, example] of sampleCases(Object.entries(EXAMPLES), 4))
  test(`${name}: ${example.shows}`, async () => {
    const { stdout, stderr, code } = await runExample(name)
    if (example.stderr) expect(stderr).toMatch(example.stderr)
    for (const pattern of example.stdout) expect(stdout).toMatch(pattern)
    expect(code).toBe(0)
  })

testWithTools(
  { etcd: findEtcd() },
  'with-etcd: the application runs unchanged on etcd',
  async () => {
    const stdout = expect.stringMatching(/visit 1.*recreated.*runs mail.*on conclave and on etcd/s)
    expect(await runExample('with-etcd')).toMatchObject({ stdout, code: 0 })
  },
)

test('with-etcd: says how to install etcd if it cannot find it', async () => {
  expect(await runExample('with-etcd', { ETCD_BIN: '/no/such/etcd' })).toMatchObject({
    stdout: expect.stringContaining('No etcd found'),
    code: 1,
  })
})

test('each example that the manual lists exists', async () => {
  const names = (await runExample('--help')).stdout.split(/[,\s]+/)
  const listed = readFileSync('docs/reference/examples.md', 'utf8').match(/(?<=^\| \[`)[\w-]+/gm)!
  expect(listed).toHaveLength(14)
  expect(names).toEqual(expect.arrayContaining([...listed]))
})
