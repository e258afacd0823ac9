/** How the command reads bytes, endpoints, timeouts and variables. Needs `dist`. */

import { describe, expect, test } from '@jest/globals'
import { KV } from '../../client/wire/methods.js'
import { COMMAND } from '../support/processes/process-cluster.js'
import { startMember } from '../support/processes/tool-commands.js'
import { testWithTools } from '../support/skip.js'
import { RunningCommand, run } from '../support/tools/command-run.js'
import { conclave } from '../support/tools/own-command.js'

const bytes = (text: string) => Buffer.from(text, 'latin1')
/** The key that a lossy conversion makes of any invalid byte. */
const REPLACEMENT = '\xef\xbf\xbd'

async function start() {
  const { url, client } = await startMember()
  await client.kv.put(bytes(REPLACEMENT), 'kept')
  const readAll = async () => {
    const { kvs } = await client.rpc(KV.range, { key: Buffer.of(0), rangeEnd: Buffer.of(0) })
    const toText = (part: Uint8Array) => Buffer.from(part).toString('latin1')
    return Object.fromEntries(kvs.map(({ key, value }) => [toText(key), toText(value)]))
  }
  const txn = (script: string) =>
    run(conclave, ['--endpoints', url, 'txn'], { stdin: bytes(script) })
  return { url, client, readAll, txn }
}

describe('bytes that are not UTF-8', () => {
  test('stay intact in txn, as escapes and as they are', async () => {
    const { client, readAll, txn } = await start()
    for (const key of ['\xff', '\xfe1', '\xfd']) await client.kv.put(bytes(key), bytes('\x80'))
    const lines = [
      'value("\xff") = "\\200"\n',
      'del "\\xff"',
      'del "\\xfe" --prefix',
      'put "a\\x00\\xc3" "\\x08\\x96\\u00e9\\xed\\xb2\\x80"',
      "put \xfc 'x\ry\xe9'",
      'put no\xc2\xa0break \xf0\x9f\x92\x80\xff\n\n\n',
    ]
    expect((await txn(lines.join('\n'))).stdout).toMatch(/^SUCCESS/)
    expect(await readAll()).toEqual({
      [REPLACEMENT]: 'kept',
      '\xfd': '\x80',
      'a\x00\xc3': '\x08\x96\xc3\xa9\xed\xb2\x80',
      '\xfc': 'x\ry\xe9',
      'no\xc2\xa0break': '\xf0\x9f\x92\x80\xff',
    })
  })

  test('stay intact in watch -i', async () => {
    const { url, client } = await start()
    await client.kv.put(bytes('\xff1'), 'v')
    const watch = new RunningCommand(conclave, ['--endpoints', url, 'watch', '-i', '--hex'])
    watch.write('watch "\\xff" --prefix --rev 1\n')
    const output = await watch.waitForLines(3)
    watch.endInput()
    await watch.ended
    expect(output).toContain('\\xff\\x31\n')
  })

  testWithTools({ Linux: process.platform === 'linux' }, 'stay intact in arguments', async () => {
    const { url, readAll } = await start()
    const script = String.raw`a=$(printf '\377'); b=$(printf '\376'); "$@" put $a $b; "$@" put $b $a; "$@" del $a --prev-kv`
    const shell = { program: 'sh', first: ['-c', script, 'sh', process.execPath, COMMAND] }
    await run(shell, ['--endpoints', url])
    expect(await readAll()).toEqual({ [REPLACEMENT]: 'kept', '\xfe': '\xff' })
  })
})

test('txn refuses an invalid escape, and writes nothing', async () => {
  const { readAll, txn } = await start()
  for (const value of ['"C:\\dir"', '"it\\\'s"'])
    expect(await txn(`\nput a 1\nput b ${value}\n\n\n`)).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('invalid syntax'),
    })
  expect(await readAll()).toEqual({ [REPLACEMENT]: 'kept' })
})

test('txn ends while its input stays open', async () => {
  const { url } = await start()
  const txn = new RunningCommand(conclave, ['--endpoints', url, 'txn'])
  txn.write('\r\nput a 1\r\n\r\n\r\n')
  expect((await txn.ended).stdout).toBe('SUCCESS\n\nOK\n')
})

test('an endpoint without a host is this machine', async () => {
  const { url } = await start()
  for (const endpoint of [url.replace('127.0.0.1', ''), `:${new URL(url).port}`])
    expect((await run(conclave, ['--endpoints', endpoint, 'put', 'a', '1'])).stdout).toBe('OK\n')
})

test('a timeout of 0 means none', async () => {
  const { url } = await start()
  const names = ['dial-timeout', 'command-timeout', 'keepalive-time', 'keepalive-timeout']
  const flags = names.map((name) => `--${name}=0s`)
  const result = await run(conclave, ['--endpoints', url, ...flags, 'put', 'a', '1'])
  expect(result).toEqual({ code: 0, stdout: 'OK\n', stderr: '' })
})
