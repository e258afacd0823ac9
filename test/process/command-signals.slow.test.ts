/** Which signals reach the programs that `conclave` runs, however `conclave` was started. */

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { cleanups } from '../support/cleanups.js'
import { connectPatiently } from '../support/client/patient.js'
import { findConsecutivePorts } from '../support/processes/consecutive-ports.js'
import { endWithParent } from '../support/processes/end-with-parent.js'
import { getChildEnvironment } from '../support/processes/environment.js'
import { COMMAND, ProcessCluster, waitFor } from '../support/processes/process-cluster.js'
import { describeWithTools, LINUX, testWithTools } from '../support/skip.js'
import { findTool } from '../support/tools/find-tool.js'

jest.setTimeout(120_000)

const WAIT_MS_MAX = 60_000
const UNSHARE = 'unshare -rpf --mount-proc --kill-child'
const CONCLAVE = '"$NODE" "$COMMAND"'
const LOCK = `${CONCLAVE} lock --ttl=60 "$NAME" --`
/** A command with a child in its process group. */
const FAMILY = `sh -c '"$NODE" probe.cjs child & exec "$NODE" probe.cjs command'`
/** Starts only if it has inherited an ignored SIGHUP. */
const SURVIVOR = `sh -c 'kill -s HUP $$; exec "$NODE" probe.cjs command'`

/** Reports its signals to the test, repeats the test's lines, and exits with its connection. */
const PROBE = `
const socket = require('node:net').connect(process.env.PROBE_PORT, '127.0.0.1')
for (const name of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(name, () => socket.write(name + '\\n'))
socket.write([process.argv[2], process.pid, process.ppid].join(' ') + '\\n')
socket.on('error', () => {}).on('close', () => process.exit(3)).pipe(socket)`

/** The test's end of a probe. */
class Probe {
  readonly #socket: Socket
  readonly #lines: string[] = []

  constructor(socket: Socket) {
    this.#socket = socket.on('error', () => {})
    createInterface({ input: socket })
      .on('error', () => {})
      .on('line', (line) => this.#lines.push(line))
  }

  get identity() {
    const [role, pid, parent] = this.#lines[0]?.split(' ') ?? []
    return { role, pid: Number(pid), parent: Number(parent) }
  }

  waitFor(line: string): Promise<void> {
    return waitFor(line, () => this.#lines.includes(line), WAIT_MS_MAX)
  }

  /** Returns the signals so far. @throws if the probe has ended. */
  async listSignals(): Promise<string[]> {
    const mark = `mark ${this.#lines.length}`
    this.#socket.write(`${mark}\n`)
    await this.waitFor(mark)
    return this.#lines.filter((line) => line.startsWith('SIG'))
  }

  exit(): void {
    this.#socket.destroy()
  }
}

let cluster: ProcessCluster
let client: Client
let count = 0

/** Runs a line for `sh` in a new session, and in a project whose `npm start` runs `script`. */
async function start(line: string, { hasTerminal = false, script = '' } = {}) {
  const cwd = await mkdtemp(join(tmpdir(), 'conclave-signals-'))
  await writeFile(join(cwd, 'probe.cjs'), PROBE)
  await writeFile(join(cwd, 'package.json'), JSON.stringify({ scripts: { start: script } }))
  await writeFile(join(cwd, 'Procfile'), `a: exec ${SURVIVOR}`)
  const probes: Probe[] = []
  const server = createServer((socket) => probes.push(new Probe(socket)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const NAME = `signals${count++}`
  await client.kv.put(NAME, 'watched')
  const env = {
    ...getChildEnvironment(),
    ...{ NAME, NODE: process.execPath, COMMAND, SHELL: '/bin/sh', _: '' },
    PROBE_PORT: String((server.address() as AddressInfo).port),
    FREE_PORT: String(await findConsecutivePorts(2)),
    CONCLAVE_ENDPOINTS: cluster.endpoints.join(),
    ETCDCTL_DIAL_TIMEOUT: '60s',
    npm_config_update_notifier: 'false',
  }
  const [file, ...args] = hasTerminal ? ['script', '-qec', line, '/dev/null'] : ['sh', '-c', line]
  const first = spawn(file!, args, {
    cwd,
    env,
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  })
  endWithParent(first)
  const exited = once(first, 'exit')
  cleanups.push(async () => {
    for (const probe of probes) probe.exit()
    server.close()
    first.kill('SIGKILL')
    await rm(cwd, { recursive: true, force: true, maxRetries: 10 })
  })
  const find = (role: string) => probes.find(({ identity }) => identity.role === role)
  return {
    first,
    exited,
    countHolders: () => client.kv.count({ prefix: `${NAME}/` }),
    async findProbe(role: string): Promise<Probe> {
      await waitFor(`the ${role}`, () => find(role) !== undefined, WAIT_MS_MAX)
      return find(role)!
    },
  }
}

async function findChild(pid: number): Promise<number> {
  return Number.parseInt(await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10)
}

/** Waits until a process is stopped (`T`), or is a zombie or gone (`Z`). */
function waitForState(pid: number, state: 'T' | 'Z'): Promise<void> {
  const read = () => readFile(`/proc/${pid}/stat`, 'utf8').catch(() => ') Z')
  return waitFor(`state ${state}`, async () => (await read()).includes(`) ${state}`), WAIT_MS_MAX)
}

describeWithTools({ ...LINUX, script: findTool('script', 'SCRIPT_BIN') }, 'signals', () => {
  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
    client = connectPatiently({ endpoints: cluster.endpoints })
  })
  afterAll(async () => {
    client?.close()
    await cluster?.stop()
  })

  // With `isWrapped`, the signal goes to the only child of the first process.
  for (const { how, line, tools = {}, isWrapped = false, hasGroup = true, ...options } of [
    { how: 'directly', line: `exec ${LOCK} ${FAMILY}` },
    { how: 'under npm start', line: 'exec npm start', script: `exec ${LOCK} ${FAMILY}` },
    { how: 'around npm start', line: `exec ${LOCK} npm start`, script: `exec ${FAMILY}` },
    {
      how: 'under nohup',
      line: `exec nohup ${LOCK} ${FAMILY}`,
      hasTerminal: true,
      isWrapped: true,
    },
    {
      how: 'on a terminal',
      line: `exec ${LOCK} ${FAMILY}`,
      hasTerminal: true,
      isWrapped: true,
      hasGroup: false,
    },
    {
      how: 'as process 1',
      line: `exec ${UNSHARE} ${LOCK} ${FAMILY}`,
      tools: { unshare: spawnSync('sh', ['-c', `${UNSHARE} true`]).status === 0 },
      isWrapped: true,
    },
  ])
    testWithTools(
      tools,
      `lock ${how}: SIGTERM reaches the command, and its group after its exit`,
      async () => {
        const { first, exited, countHolders, findProbe } = await start(line, options)
        const [command, child] = [await findProbe('command'), await findProbe('child')]
        process.kill(isWrapped ? await findChild(first.pid!) : first.pid!, 'SIGTERM')
        await command.waitFor('SIGTERM')
        expect([await child.listSignals(), await command.listSignals()]).toEqual([[], ['SIGTERM']])
        command.exit()
        if (hasGroup) {
          await child.waitFor('SIGTERM')
          expect([await child.listSignals(), await countHolders()]).toEqual([['SIGTERM'], 1])
          child.exit()
        }
        expect([await exited, await countHolders()]).toEqual([[3, null], 0])
        if (!hasGroup) expect(await child.listSignals()).not.toContain('SIGTERM')
      },
    )

  test('lock: if a signal kills the command, its group gets SIGTERM and keeps the lock', async () => {
    const { exited, countHolders, findProbe } = await start(`exec ${LOCK} ${FAMILY}`)
    const [command, child] = [await findProbe('command'), await findProbe('child')]
    process.kill(command.identity.pid, 'SIGKILL')
    await child.waitFor('SIGTERM')
    expect([await child.listSignals(), await countHolders()]).toEqual([['SIGTERM'], 1])
    child.exit()
    expect([await exited, await countHolders()]).toEqual([[1, null], 0])
  })

  /** Runs a line on a terminal, and closes that. Returns once its processes have had the SIGHUP. */
  async function hangUp(line: string): Promise<Probe> {
    const script = `exec ${LOCK} ${SURVIVOR}`
    const lines = `"$NODE" probe.cjs witness >/dev/null 2>&1 & ${line}; true`
    const { first, findProbe } = await start(lines, { hasTerminal: true, script })
    const [command, witness] = [await findProbe('command'), await findProbe('witness')]
    first.kill('SIGKILL')
    await witness.waitFor('SIGHUP')
    return command
  }

  const quiet = '>/dev/null 2>&1'
  test.each([
    ['lock', `nohup ${LOCK} ${SURVIVOR} ${quiet}`],
    ['lock, with no input', `nohup ${LOCK} ${SURVIVOR} </dev/null`],
    ['lock, from bash', `bash -c 'nohup "$@" & wait' - ${LOCK} ${SURVIVOR} ${quiet}`],
    ['lock, in a script', `nohup sh -c '"$@" & wait' - ${LOCK} ${SURVIVOR} ${quiet}`],
    ['lock, from a script', `sh -c 'nohup "$@" >log 2>&1 & wait' - ${LOCK} ${SURVIVOR}`],
    ['lock, under npm start', `nohup npm start ${quiet}`],
    ['watch', `nohup ${CONCLAVE} watch --rev=1 "$NAME" -- ${SURVIVOR}`],
    ['register', `nohup ${CONCLAVE} register --service=a --port=$FREE_PORT -- ${SURVIVOR}`],
    ['up', `nohup ${CONCLAVE} up --size=1 --port=$FREE_PORT -- ${SURVIVOR}`],
    ['proc', `nohup ${CONCLAVE} proc -rpc-server=false start`],
  ])('under nohup, conclave and its program outlast a hangup: %s', async (_, line) => {
    const command = await hangUp(line)
    const { parent } = command.identity
    process.kill(parent, 'SIGHUP')
    process.kill(parent, 'SIGTERM')
    await command.waitFor('SIGTERM')
    expect(await command.listSignals()).toEqual(['SIGTERM'])
    command.exit()
    await waitForState(parent, 'Z')
  })

  test('under nohup, Ctrl-Z, fg and Ctrl-C reach the group of a locked command', async () => {
    const { first, findProbe } = await start('exec sh -i', { hasTerminal: true })
    first.stdin.write(`nohup ${LOCK} ${FAMILY}\n`)
    const [command, child] = [await findProbe('command'), await findProbe('child')]
    first.stdin.write('\x1a')
    for (const pid of [command.identity.parent, child.identity.pid]) await waitForState(pid, 'T')
    first.stdin.write('fg\n')
    await child.listSignals()
    first.stdin.write('\x03')
    for (const probe of [command, child]) {
      await probe.waitFor('SIGINT')
      expect(await probe.listSignals()).toEqual(['SIGINT'])
    }
    for (const probe of [command, child]) probe.exit()
    await waitForState(command.identity.parent, 'Z')
  })

  test('under nohup, the children of a program end with up', async () => {
    const up = `${CONCLAVE} up --size=1 --port=$FREE_PORT`
    const { first, exited, findProbe } = await start(`exec nohup ${up} -- ${FAMILY}`, {
      hasTerminal: true,
    })
    const [command, child] = [await findProbe('command'), await findProbe('child')]
    process.kill(-(await findChild(first.pid!)), 'SIGTERM')
    await command.waitFor('SIGTERM')
    command.exit()
    await child.waitFor('SIGTERM')
    expect(await exited).toEqual([3, null])
  })

  test('without nohup, a hangup reaches a command whose output is redirected', async () => {
    const command = await hangUp(`${LOCK} "$NODE" probe.cjs command ${quiet}`)
    await command.waitFor('SIGHUP')
    expect(await command.listSignals()).toContain('SIGHUP')
    command.exit()
    await waitForState(command.identity.parent, 'Z')
  })
})
