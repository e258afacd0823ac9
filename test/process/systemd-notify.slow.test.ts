/** `conclave server` and its proxies tell systemd when they are ready. Needs `dist`. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { findFreePorts } from '../../server/host/network/free-port.js'
import { cleanups } from '../support/cleanups.js'
import { COMMAND } from '../support/processes/process-cluster.js'
import { connectTo, startMember } from '../support/processes/tool-commands.js'
import { describeWithTools } from '../support/skip.js'
import { RunningCommand } from '../support/tools/command-run.js'
import { findCommand } from '../support/tools/find-tool.js'

const python = findCommand('python3', 'PYTHON_BIN')
const systemdNotify = findCommand('systemd-notify', 'SYSTEMD_NOTIFY_BIN')

/** Stands in for systemd: prints the first message and the id of the process that sent it. */
const MANAGER = `
import socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace('@', '\\0'))
print('bound')
text, [(_, _, sender)], _, _ = s.recvmsg(4096, 64)
print(text.decode().split()[0], struct.unpack('3i', sender)[0])
`

function launch(...args: ConstructorParameters<typeof RunningCommand>): RunningCommand {
  const command = new RunningCommand(...args)
  cleanups.push(() => {
    command.signal('SIGKILL')
    return command.ended
  })
  return command
}

/** Starts `conclave server` as a service, and waits for its message. */
async function startService(args: readonly string[], { isAbstract = false } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-notify-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  const address = isAbstract ? `@${directory}` : join(directory, 'notify')
  const manager = launch(python, ['-uc', MANAGER, address])
  await manager.waitForLines(1)
  const shell = { program: 'sh', first: ['-c', 'echo $$; exec "$@"', 'sh', process.execPath] }
  const service = launch(shell, [COMMAND, 'server', ...args], { NOTIFY_SOCKET: address })
  const pid = (await service.waitForLines(1)).trim()
  return { service, pid, message: (await manager.waitForLines(2)).split('\n')[1] }
}

async function planMember() {
  const url = `http://127.0.0.1:${(await findFreePorts(1))[0]}`
  const urls = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`]
  return { url, args: ['--storage=memory', '--listen-peer-urls=http://127.0.0.1:0', ...urls] }
}

describeWithTools({ python3: python.program }, 'READY=1', () => {
  test('comes from the main process of a member, once it is ready', async () => {
    const { url, args } = await planMember()
    const { pid, message } = await startService(args)
    expect(message).toBe(`READY=1 ${pid}`)
    expect((await fetch(`${url}/readyz`)).status).toBe(200)
  })

  test.each(['gateway', 'grpc-proxy'])('comes from conclave server %s', async (proxy) => {
    const { url, client } = await startMember()
    const address = `127.0.0.1:${(await findFreePorts(1))[0]}`
    const flags = [`--endpoints=${url}`, `--listen-addr=${address}`]
    const { service, pid, message } = await startService([proxy, 'start', ...flags])
    expect(message).toBe(`READY=1 ${pid}`)
    await connectTo(address).kv.put('a', proxy)
    expect((await client.kv.get('a'))?.text()).toBe(proxy)
    service.signal('SIGTERM')
    expect((await service.ended).code).toBe(0)
  })

  describeWithTools({ 'systemd-notify': systemdNotify.program }, 'with systemd-notify', () => {
    test('reaches an abstract socket', async () => {
      const { message } = await startService((await planMember()).args, { isAbstract: true })
      expect(message).toMatch(/^READY=1 /)
    })
  })
})
