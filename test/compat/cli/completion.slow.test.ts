/** Tests completion: the candidates, and the arguments that real shells make of them after Tab. */

import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { COMMAND, waitFor } from '../../support/processes/process-cluster.js'
import { testWithTools } from '../../support/skip.js'
import { RunningCommand, run } from '../../support/tools/command-run.js'
import { findCommand } from '../../support/tools/find-tool.js'
import { conclave, succeed, Workspace } from '../snapshot/workspace.js'

jest.setTimeout(120_000)
const workspace = new Workspace()
const TEXT = ' $(touch ran) `touch ran` "a" \'b\' !! * \\ ; é'
/** Keystrokes after `conclave `, and the last argument that the command must receive. */
const CASES = [
  ['get pl\t', `plain${TEXT}`],
  ["get 'single $\t", `single${TEXT}'`],
  ['get "double \\$\t', `double${TEXT}"`],
  ['get di\tx:y=\\ \t', 'dir/x:y= z'],
  ['get --write-out=pr\t', '--write-out=protobuf'],
  ['snapshot status my\t', 'my backup.db'],
] as const
let endpoint: string

async function complete(line: string): Promise<string[]> {
  const typed = `conclave --endpoints ${endpoint} --command-timeout=30s ${line}`
  return (await succeed(conclave('__complete', 'zsh', typed))).split('\n').slice(1, -1)
}

beforeAll(async () => {
  const member = await workspace.planMember()
  await workspace.startConclave(member)
  endpoint = member.endpoint
  const { kv } = workspace.connect(member)
  const many = Array.from({ length: 450 }, (_, i) => `many/k0${1000 + i}`)
  const unusable = ['bad\nline', 'bad\x1b[2J', Buffer.from('bad\xff', 'latin1'), '--prefix']
  const keys = [...CASES.slice(0, 4).map(([, key]) => key), ...many, 'many/k9', 'map', ...unusable]
  await Promise.all(keys.map((key) => kv.put(key, '')))
  writeFileSync(workspace.path('my backup.db'), '')
  // Without this directory, fish indexes all manual pages in the background.
  mkdirSync(workspace.path('.local/share/fish/generated_completions'), { recursive: true })
  const wrapper = `#!/bin/sh
if [ "$1" = __complete ]; then exec "${process.execPath}" "${COMMAND}" "$@"; fi
for last; do :; done
printf '<<%s>>\\n' "$last"
`
  writeFileSync(workspace.path('conclave'), wrapper, { mode: 0o755 })
})
afterAll(() => workspace.close())

test.each([
  ['endp h', ['health', 'hashkv']],
  ['get --pr', ['--prefix', '--print-value-only']],
  ['get --consistency ', ['l', 's']],
  ['server --data-d', ['--data-dir']],
  ['get --limit 1 ma', ['many/', 'map']],
  ['put map ma', []],
  ['get bad', []],
  ['get -- --p', ['--prefix']],
  ['get --dial-timeout=x ma', []],
  ['bogus ', []],
])('candidates after "%s"', async (line, expected) => {
  expect(await complete(line)).toEqual(expected)
})

test.each([
  ['r', ['words', 'run']],
  ['run restart-', ['words', 'restart-all']],
  ['-exit-on-e', ['words', '-exit-on-error']],
  ['-any-exit ', ['words', 'keep', 'stop', 'restart']],
  ['-f ', ['files']],
  ['start ', ['words', 'web', 'worker']],
  ['run stop web ', ['words', 'worker']],
  ['run list ', ['words']],
  ['-t ', ['words']],
  ['-f missing start ', ['words']],
])('candidates after "proc %s"', async (line, expected) => {
  writeFileSync(workspace.path('Procfile'), 'web: serve\nworker: work\n')
  const typed = `conclave proc -basedir ${workspace.path('')} ${line}`
  expect(await succeed(conclave('__complete', 'zsh', typed))).toBe(`${expected.join('\n')}\n`)
})

test('a key that looks like a flag is not offered before --', async () => {
  expect((await complete('del '))[0]).toBe('dir/')
})

test('a sample of many keys has the same common prefix as all of them', async () => {
  const sample = await complete('get many/')
  expect(sample.length).toBeLessThan(210)
  expect(sample).toContain('many/k9')
})

test('offers leases, members, users and roles', async () => {
  const output = (line: string) => succeed(conclave(`--endpoints=${endpoint}`, ...line.split(' ')))
  const lease = (await output('lease grant 600')).split(' ')[1]
  await output('user add ann:pw')
  await output('role add readers')
  expect(await complete('lease revoke ')).toEqual([lease])
  expect(await complete('move-leader ')).toEqual((await output('member list')).split(',', 1))
  expect(await complete('user grant-role ')).toEqual(['ann'])
  expect(await complete('user grant-role ann ')).toEqual(['readers'])
})

test('ends silently if the server does not respond or is down', async () => {
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const line = `conclave --endpoints=127.0.0.1:${(server.address() as AddressInfo).port} --user=a get `
  const tool = { program: process.execPath, first: [COMMAND, '__complete', 'zsh'] }
  const nothing = { code: 0, stdout: 'words\n', stderr: '' }
  expect(await run(tool, [`${line}--dial-timeout=1h `]).finally(() => server.close())).toEqual(
    nothing,
  )
  expect(await run(tool, [`${line}--command-timeout=1h `])).toEqual(nothing)
})

for (const [name, flags, setup] of [
  ['bash', '--norc', 'PS1=REA"DY"'],
  ['zsh', '-f', 'autoload compinit; compinit -uD; PS1=REA"DY"'],
  [
    'fish',
    '--no-config',
    'set fish_autosuggestion_enabled 0; function fish_prompt; echo REA"DY"; end',
  ],
] as const) {
  const tool = findCommand(name, `${name.toUpperCase()}_BIN`)
  const script = findCommand('script', 'SCRIPT_BIN')
  const testShell = async () => {
    const home = workspace.path('')
    writeFileSync(workspace.path('script'), await succeed(conclave('completion', name)))
    const shell = new RunningCommand(
      script,
      ['-qc', `cd && exec ${tool.program} ${flags}`, '/dev/null'],
      {
        HOME: home,
        PATH: `${home}:${process.env['PATH']}`,
        SHELL: '/bin/sh',
        TERM: 'vt100',
        LC_ALL: 'C.UTF-8',
        ETCDCTL_ENDPOINTS: endpoint,
        ETCDCTL_COMMAND_TIMEOUT: '30s',
        ETCDCTL_DIAL_TIMEOUT: '30s',
      },
    )
    const enter = async (line: string) => {
      const from = shell.stdout.length
      shell.write(`${line}\n`)
      const read = () => /<<(.*)>>[\s\S]*READY/.exec(shell.stdout.slice(from))?.[1]
      await waitFor('the prompt', () => read() !== undefined).catch((cause) => {
        throw new Error(`No prompt after ${JSON.stringify(shell.stdout.slice(from))}`, { cause })
      })
      return read()
    }
    try {
      await enter(`${setup}; source ./script; conclave started`)
      for (const [keystrokes, argument] of CASES)
        expect(await enter(`conclave ${keystrokes}`)).toBe(argument)
      expect(existsSync(workspace.path('ran'))).toBe(false)
      shell.write('exit\n')
    } catch (error) {
      shell.signal('SIGKILL')
      throw error
    } finally {
      await shell.ended
    }
  }
  testWithTools(
    { [name]: tool.program, script: script.program },
    `${name} on a terminal: keys stay text`,
    testShell,
  )
}
