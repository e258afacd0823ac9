/** What `conclave lock` does with the processes of its command. */

import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { type Client, connect } from '../../client/index.js'
import { COMMAND, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools } from '../support/skip.js'
import { RunningCommand } from '../support/tools/command-run.js'
import { findTool } from '../support/tools/find-tool.js'

const script = process.platform === 'linux' ? findTool('script', 'SCRIPT_BIN') : undefined
const ps = process.platform === 'win32' ? undefined : findTool('ps', 'PS_BIN')

jest.setTimeout(120_000)

const SIGNALS = [
  'SIGHUP',
  'SIGINT',
  'SIGQUIT',
  'SIGTERM',
  'SIGUSR1',
  'SIGUSR2',
  'SIGALRM',
  'SIGABRT',
  'SIGXCPU',
] as const
/** Prints its PID, and runs for longer than a test may. Its output closes only when it has ended. */
const WORK = `sh -c 'echo "pid $$"; exec sleep 200'`
/** Reports each signal, and ends after a line of input. */
const REPORTER = `"$NODE" -e '
  for (const name of ${JSON.stringify(SIGNALS)}) process.on(name, () => console.log(name))
  process.stdin.once("data", () => process.exit()); console.log("pid " + process.pid)'`
/** Starts a daemon in a session of its own, and prints its PID. */
const DAEMON = `"$NODE" -e '
  const daemon = child_process.spawn("sleep", ["200"], { detached: true, stdio: "ignore" })
  daemon.unref(); console.log("pid " + daemon.pid)'`
/** Runs its arguments in a new session, which has no terminal even if the tests have one. */
const WITHOUT_TERMINAL = `
  const [file, ...args] = process.argv.slice(1)
  child_process.spawn(file, args, { detached: true, stdio: 'inherit' })
    .on('exit', (code) => process.exit(code ?? 137))`
const LOCK = '"$NODE" "$COMMAND" lock "$NAME" -- sh -c "echo lock \\$PPID; $TEXT"'

type Launch = (env: NodeJS.ProcessEnv) => RunningCommand

function inShell(line: string): Launch {
  const first = ['-e', WITHOUT_TERMINAL, 'sh', '-c']
  return (env) => new RunningCommand({ program: process.execPath, first }, [line], env)
}

function onTerminal(line = `exec ${LOCK}`): Launch {
  return (env) =>
    new RunningCommand({ program: script!, first: ['-qec'] }, [line, '/dev/null'], env)
}

function isRunning(pid: number): boolean {
  const { stdout } = spawnSync(ps!, ['-o', 'state=', '-p', String(pid)], { encoding: 'utf8' })
  return /^\s*[^\sZX]/.test(stdout)
}

let cluster: ProcessCluster
let client: Client
let count = 0

beforeAll(async () => {
  cluster = await ProcessCluster.start(1)
  client = connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 })
})
afterAll(async () => {
  client?.close()
  await cluster?.stop()
})

/** Runs a script under a lock of its own, until it has printed `pidCount` PIDs. */
async function start(text: string, pidCount: number, launch = inShell(`exec ${LOCK}`)) {
  const NAME = `lock${count++}`
  const env = { NAME, TEXT: text, NODE: process.execPath, COMMAND, SHELL: '/bin/sh' }
  const lock = launch({
    ...env,
    CONCLAVE_ENDPOINTS: cluster.endpoints.join(),
    ETCDCTL_DIAL_TIMEOUT: '60s',
  })
  const listPids = () => [...lock.stdout.matchAll(/pid (\d+)\s/g)].map(([, pid]) => Number(pid))
  await waitFor('the programs', async () => listPids().length >= pidCount, 60_000)
  const listKeys = async () => (await client.kv.getAll(`${NAME}/`)).kvs
  const listRunning = () => listPids().filter(isRunning)
  return {
    lock,
    listKeys,
    listRunning,
    signal: (name: NodeJS.Signals) =>
      process.kill(Number(/lock (\d+)/.exec(lock.stdout)![1]), name),
    lose: async () => client.lease.revoke((await listKeys())[0]!.lease),
    waitForText: (part: string) => waitFor(part, async () => lock.stdout.includes(part), 60_000),
    /** Ends the programs that still run. Returns their positions among the printed PIDs. */
    endSurvivors: () =>
      listRunning().map((pid) => {
        process.kill(pid, 'SIGKILL')
        return listPids().indexOf(pid)
      }),
  }
}

describeWithTools({ ps }, 'conclave lock without a terminal', () => {
  test.concurrent('the command alone gets each signal, also a repeated one', async () => {
    const { lock, signal, listRunning } = await start(`${WORK} & exec ${REPORTER}`, 2)
    const signals = [...SIGNALS, 'SIGINT', 'SIGTERM'] as const
    for (const [i, name] of signals.entries()) {
      signal(name)
      await lock.waitForLines(4 + i)
    }
    expect(listRunning()).toHaveLength(2)
    lock.write('\n')
    expect((await lock.ended).stdout.match(/SIG\w+/g)).toEqual(signals)
  })

  test.concurrent.each([
    ['SIGINT', []],
    ['SIGQUIT', []],
    ['SIGHUP', [0]],
    ['SIGUSR1', [0]],
  ] as const)('a command that exits after %s leaves these programs: %j', async (name, left) => {
    const text = `trap 'exit 3' ${name.slice(3)}; sleep 200 >&- 2>&- & echo "pid $!"; wait`
    const { lock, signal, endSurvivors } = await start(text, 1)
    signal(name)
    expect([(await lock.ended).code, endSurvivors()]).toEqual([3, left])
  })

  test.concurrent.each(['SIGTERM', 'SIGHUP', 'a lost lock'] as const)(
    '%s ends grandchildren and orphans, but no daemon',
    async (cause) => {
      const text = `${DAEMON}; (${WORK} &); env -i ${WORK} & (${WORK}; echo late); echo late`
      const { lock, signal, lose, endSurvivors, listKeys } = await start(text, 4)
      if (cause === 'a lost lock') await lose()
      else signal(cause)
      const stderr = cause === 'a lost lock' ? 'Error: session expired' : 'Error: signal: '
      expect(await lock.ended).toMatchObject({ stderr: expect.stringContaining(stderr), code: 1 })
      expect(lock.stdout).not.toContain('late')
      expect([endSurvivors(), await listKeys()]).toEqual([[0], []])
    },
  )

  test.concurrent('after a lost lock, a trap runs, and SIGKILL ends what ignores SIGTERM', async () => {
    const text = `(trap '' TERM; ${WORK}) & trap 'echo trapped; exit' TERM; ${WORK}`
    const { lock, lose, endSurvivors } = await start(text, 2)
    await lose()
    expect(await lock.ended).toMatchObject({ stdout: expect.stringContaining('trapped'), code: 1 })
    expect(endSurvivors()).toEqual([])
  })

  test.concurrent('a finished script keeps its exit code, and all that it leaves behind', async () => {
    const text = `${DAEMON}; sleep 200 >&- 2>&- & echo "pid $!"; exit 7`
    const { lock, listKeys, endSurvivors } = await start(text, 2)
    expect((await lock.ended).code).toBe(7)
    expect([await listKeys(), endSurvivors()]).toEqual([[], [0, 1]])
  })

  test.concurrent('if conclave is killed, the group ends before the lock is free, even if it ignores SIGTERM', async () => {
    const text = `${DAEMON}; (trap '' TERM; ${WORK}) & trap 'echo trapped; exit' TERM; ${WORK}`
    const { lock, signal, listKeys, endSurvivors } = await start(
      text,
      3,
      inShell(`exec ${LOCK.replace(' lock ', ' lock --ttl=8 ')}`),
    )
    signal('SIGKILL')
    expect((await lock.ended).stdout).toContain('trapped')
    expect([(await listKeys()).length, endSurvivors()]).toEqual([1, [0]])
  })

  test.concurrent('in a pipeline, the command has all three streams, and the rest gets no signal', async () => {
    const text = `read line; echo "got $line" >&2; ${WORK}; true`
    const { lock, lose } = await start(text, 1, inShell(`echo in | ${LOCK} | (cat; echo rest)`))
    await lose()
    const { stdout, stderr } = await lock.ended
    expect([stdout, stderr]).toEqual([
      expect.stringMatching(/rest\n$/),
      expect.stringMatching(/^got in/),
    ])
  })
})

describeWithTools({ script, ps }, 'conclave lock on a terminal', () => {
  test.concurrent.each([`exec ${LOCK}`, `true | ${LOCK} 2>&1 | cat`])(
    'a password prompt reads the terminal: %s',
    async (line) => {
      const text =
        'stty -echo </dev/tty; echo "pid $$"; read word </dev/tty; printf "got "; echo "$word" | wc -c'
      const { lock } = await start(text, 1, onTerminal(line))
      lock.write('s3cret\r')
      expect(await lock.ended).toMatchObject({ stdout: expect.stringContaining('got 7'), code: 0 })
      expect(lock.stdout).not.toContain('s3cret')
    },
  )

  test.concurrent('each Ctrl-C reaches the command once, and the lock stays held', async () => {
    const { lock, signal, listKeys, waitForText } = await start(`exec ${REPORTER}`, 1, onTerminal())
    for (const lines of [3, 4]) {
      lock.write('\x03')
      await lock.waitForLines(lines)
    }
    signal('SIGTERM')
    await waitForText('SIGTERM')
    expect(await listKeys()).toHaveLength(1)
    lock.write('\r')
    expect((await lock.ended).code).toBe(0)
    expect(lock.stdout.match(/SIG\w+/g)).toEqual(['SIGINT', 'SIGINT', 'SIGTERM'])
    expect(await listKeys()).toEqual([])
  })

  test.concurrent('a lost lock kills the command, and neither its child nor the pipeline', async () => {
    const child = `(trap '' HUP; exec sleep 200) >&- 2>&- & echo "pid $!"`
    const text = `${child}; trap '' TERM; exec ${WORK}`
    const launch = onTerminal(`${LOCK} | (cat; echo rest)`)
    const { lock, lose, endSurvivors } = await start(text, 2, launch)
    await lose()
    expect((await lock.ended).stdout).toMatch(/session expired.*rest/s)
    expect(endSurvivors()).toEqual([0])
  })

  test.concurrent('a closed terminal ends the command, and releases the lock', async () => {
    const { lock, listRunning, listKeys } = await start(`exec ${WORK}`, 1, onTerminal())
    lock.signal('SIGKILL')
    await waitFor('the release', async () => (await listKeys()).length === 0, 60_000)
    expect(listRunning()).toEqual([])
  })
})
