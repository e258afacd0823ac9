/** Checks the unit with systemd-analyze, and runs its command with its environment. Needs `dist`. */

import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { initCluster } from '../support/cluster-folder.js'
import { LocalMachine, parseVariables } from '../support/deploy/local-machine.js'
import { COMMAND } from '../support/processes/process-cluster.js'
import { describeWithTools, LINUX, testWithTools } from '../support/skip.js'
import { run } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const analyze = findCommand('systemd-analyze', 'SYSTEMD_ANALYZE_BIN')
const read = (name: string) => readFileSync(`deploy/systemd/${name}`, 'utf8')
const readSettings = (name: string) => parseVariables(read(name).match(/^\w+=.*/gm)!)
const unit = readSettings('conclave.service')

let machine: LocalMachine
let unitPath: string
let securedUnitPath: string

beforeAll(async () => {
  machine = (await LocalMachine.create('m1'))[0]!
  const program = machine.map('/usr/local/bin/conclave')
  mkdirSync(dirname(program), { recursive: true })
  writeFileSync(program, `#!/bin/sh\nexec node '${COMMAND}' "$@"\n`, { mode: 0o755 })
  unitPath = join(machine.root, 'conclave.service')
  writeFileSync(unitPath, machine.map(read('conclave.service')))
  securedUnitPath = join(
    await initCluster('--hosts=a,b,c', '--for=systemd'),
    'members/a/conclave.service',
  )
  writeFileSync(securedUnitPath, machine.map(readFileSync(securedUnitPath, 'utf8')))
  chmodSync(securedUnitPath, 0o644)
})
afterAll(() => machine.remove())

describeWithTools({ 'systemd-analyze': analyze.program }, 'systemd-analyze', () => {
  test('verifies the unit, also as init writes it, without a warning', async () => {
    for (const path of [unitPath, securedUnitPath]) {
      const result = await run(analyze, ['verify', '--recursive-errors=no', path])
      expect(result).toEqual({ code: 0, stdout: '', stderr: '' })
    }
  })

  test('rates the exposure at 2 of 10 or less', async () => {
    const { stdout } = await run(analyze, ['security', '--offline=true', unitPath])
    expect(Number(/Overall exposure level.*: ([\d.]+)/.exec(stdout)?.[1])).toBeLessThanOrEqual(2)
  })
})

test('the unit may write to the folder for backups that init sets', () => {
  const settings = readFileSync(join(securedUnitPath, '../conclave.env'), 'utf8')
  expect(settings).toContain(`\nETCD_BACKUP_DIR=${unit['ReadWritePaths']!.replace(/^-/, '')}/`)
})

testWithTools(
  LINUX,
  'the command keeps its keys in the state directory across a crash, and stops with 0',
  async () => {
    machine.start(unit['ExecStart']!.split(' '), {
      ...parseVariables(unit['Environment']!.split(' ')),
      ...readSettings('conclave.env'),
    })
    await machine.waitUntilReady()
    await machine.withClient(({ kv }) => kv.put('a', 'kept'))
    expect(machine.member.stderr).not.toMatch(/unrecognized|no effect/)
    await machine.member.end('SIGKILL')
    expect(readdirSync(join(machine.root, 'var/lib', unit['StateDirectory']!))).toEqual(['data'])
    machine.member.start()
    await machine.waitUntilReady()
    expect((await machine.withClient(({ kv }) => kv.get('a')))?.text()).toBe('kept')
    expect(await machine.member.end('SIGTERM')).toBe(0)
  },
)
