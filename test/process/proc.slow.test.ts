/** `conclave proc` and `conclave up` with real processes: output, exit codes, control and signals. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, jest, test } from '@jest/globals'
import { findFreePorts, isPortFree } from '../../server/host/network/free-port.js'
import { createProcSession } from '../support/processes/proc-session.js'
import { waitFor } from '../support/processes/process-cluster.js'

jest.setTimeout(60_000)

/** Runs for a minute. Short sleeps let the shell run its traps. */
const IDLE = 'echo up; i=0; while [ $((i += 1)) -lt 600 ]; do sleep 0.1; done'
const SILENT = { code: 0, stdout: '', stderr: '' }

describe('start', () => {
  test("prints goreman's lines, and sets ports and variables", async () => {
    const { start } = await createProcSession({
      Procfile: 'first: exit 1\nweb: echo $PORT $A $B; echo; echo error >&2; printf rest',
      '.env': 'A=file\nB=file',
    })
    const { stdout, code } = await start('proc start web', { B: 'set', FORCE_COLOR: '1' }).ended
    const lines = ['Starting web on port 5100', '5100 file set', 'error', 'rest', 'Terminating web']
    expect(stdout.replace(/\d\d:\d\d:\d\d/g, 'T')).toBe(
      lines.map((line) => `\x1b[36mT   web | \x1b[m${line}\n`).join(''),
    )
    expect(code).toBe(0)
  })

  test('reads .goreman, prints JSON, and runs an etcd that exists', async () => {
    const { start } = await createProcSession({
      '.goreman': 'procfile: Other\nbaseport: 7000',
      Other: 'a: ./etcd',
      etcd: '#!/bin/sh\necho real $PORT',
    })
    const { stdout, stderr } = await start('proc -json start').ended
    expect(JSON.parse(stdout.split('\n')[1]!)).toMatchObject({ name: 'a', text: 'real 7000' })
    expect(stderr).toBe('')
  })

  test.each([
    ['-exit-on-error', 'exit 3', 3],
    ['-exit-on-error', 'kill -9 $$', 137],
    ['-any-exit stop', 'true', 0],
  ])("with %s, ends after '%s' with code %d", async (flags, command, code) => {
    const { start } = await createProcSession({ Procfile: `a: ${IDLE}; exit 9\nb: ${command}` })
    expect((await start(`proc ${flags} start`).ended).code).toBe(code)
  })

  test('keeps the others after a failure, and reports it', async () => {
    const { start, proc } = await createProcSession({ Procfile: `a: ${IDLE}\nb: exit 3` })
    const manager = start('proc start')
    await manager.waitForOutput(/Terminating b \(exit code 3\)/)
    expect((await proc('run status -long')).stdout).toMatch(
      /^\*a +running, pid \d+, up \d+ s, port 5000\n b +failed, exit code 3, port 5100\n$/,
    )
    expect((await proc('run wait')).stderr).toContain('b is not running (exit code 3)')
    expect((await manager.end('SIGINT')).code).toBe(3)
  })

  test('restarts a process with -any-exit restart', async () => {
    const { start } = await createProcSession({ Procfile: `a: mkdir once && exit 1; ${IDLE}` })
    const manager = start('proc -any-exit restart start')
    await manager.waitForOutput(/exit code 1.*\| up/s)
    expect((await manager.end('SIGTERM')).code).toBe(0)
  })

  test('stops processes in parallel', async () => {
    const line = (name: string, other: string) =>
      `${name}: trap ': >${name}; until [ -e ${other} ]; do sleep 0.1; done; exit' TERM; ${IDLE}\n`
    const { start } = await createProcSession({ Procfile: line('a', 'b') + line('b', 'a') })
    const manager = start('proc start')
    await manager.waitForOutput(/up.*up/s)
    expect((await manager.end('SIGTERM')).code).toBe(0)
  })
})

describe('run', () => {
  test('restarts the only process, and survives invalid requests', async () => {
    const { start, proc, port } = await createProcSession({ Procfile: `a: ${IDLE}` })
    const manager = start('proc start')
    await manager.waitForOutput(/up/)
    const body = '{"action":"stop","names":[]}\n'
    await expect(fetch(`http://127.0.0.1:${port}`, { method: 'POST', body })).rejects.toThrow()
    expect((await proc('run stop a x')).stderr).toContain('unknown proc: x')
    expect((await proc(`-p ${port} start`)).stderr).toContain('already in use')
    expect(await proc('run start a')).toEqual(SILENT)
    expect(await Promise.all([proc('run restart a'), proc('run restart-all')])).toEqual([
      SILENT,
      SILENT,
    ])
    expect(await proc('run stop-all')).toEqual(SILENT)
    const { code, stdout } = await manager.ended
    expect(stdout.match(/Starting|Terminating/g)!.join('')).toBe('StartingTerminating'.repeat(3))
    expect(code).toBe(0)
    expect((await proc('run list')).stderr).toContain('no process manager listens')
  })

  test('wait names the process that does not listen', async () => {
    const [port] = await findFreePorts(1)
    const { start, proc } = await createProcSession({ Procfile: `a: echo $PORT; ${IDLE}` })
    await start(`proc -b ${port} start`).waitForOutput(/up/)
    expect((await proc('-wait-timeout 0 run wait')).stderr).toContain(
      `a at tcp://localhost:${port}`,
    )
  })
})

describe('a grandchild that ignores signals ends', () => {
  async function startGrandchild(flags: string, redirection = '') {
    const [port] = await findFreePorts(1)
    const { start, proc, directory } = await createProcSession({
      Procfile: `a: '${process.execPath}' server.cjs $PORT ${redirection} & wait`,
      'server.cjs': `
        process.on('SIGTERM', () => require('fs').writeFileSync('signalled', ''))
        require('net').createServer().listen(Number(process.argv[2]), '127.0.0.1')
        setTimeout(() => process.exit(), 60000)`,
    })
    const manager = start(`proc -b ${port} ${flags} start`)
    expect(await proc('run wait')).toEqual(SILENT)
    expect(await isPortFree(port!)).toBe(false)
    return {
      manager,
      signalled: () => waitFor('SIGTERM', () => existsSync(join(directory, 'signalled'))),
      ended: () => waitFor('the port to be free', () => isPortFree(port!)),
    }
  }

  test('at the deadline', async () => {
    const { manager, ended } = await startGrandchild('-t 0')
    expect(await manager.end('SIGTERM')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('did not stop in time'),
    })
    await ended()
  })

  test('if it does not write to the log', async () => {
    const { manager, ended } = await startGrandchild('-t 1', '>/dev/null 2>&1')
    await manager.end('SIGTERM')
    await ended()
  })

  test('after a second signal', async () => {
    const { manager, signalled, ended } = await startGrandchild('-t 600')
    manager.child.kill('SIGTERM')
    await signalled()
    expect((await manager.end('SIGINT')).code).toBe(1)
    await ended()
  })

  test('after the manager is killed', async () => {
    const { manager, signalled, ended } = await startGrandchild('-t 2')
    await manager.end('SIGKILL')
    await signalled()
    await ended()
  })
})

test('a member of conclave up can be stopped and started', async () => {
  const { start, proc, conclave } = await createProcSession({})
  const [port] = await findFreePorts(1)
  const up = start(`up --size=1 --port=${port} --log-level=info`)
  await up.waitForOutput(/conclave proc -p \d+ run stop infra1/)
  const endpoints = `--endpoints=127.0.0.1:${port}`
  await conclave(endpoints, 'put', 'a', 'kept')
  expect(await proc('run stop infra1')).toEqual(SILENT)
  expect(await isPortFree(port!)).toBe(true)
  expect(await proc('run start infra1')).toEqual(SILENT)
  expect(await proc('run wait')).toEqual(SILENT)
  expect((await conclave(endpoints, 'get', 'a')).stdout).toBe('a\nkept\n')
  expect(await up.end('SIGINT')).toEqual({
    code: 0,
    stdout: `ready: 1 member, infra1 leads, data in .conclave\ntry:   conclave ${endpoints} put greeting hello\nstopped\n`,
    stderr: expect.stringMatching(/^infra1 \| \d\d:\d\d:\d\d info: \w.* \w+=/m),
  })
})
