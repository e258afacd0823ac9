/** Tests how `conclave proc` reads Procfiles, `.env` files and flags. */

import { describe, expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import { createProcSession } from '../../../test/support/processes/proc-session.js'
import { POSIX, testWithTools } from '../../../test/support/skip.js'
import { applyEnvFile } from './env-file.js'
import { loadProcesses } from './load-processes.js'
import { readProcOptions } from './proc-options.js'
import { parseProcfile } from './procfile.js'
import { resolveCommand } from './resolve-command.js'

test.each<[string, (text: string) => string | Buffer]>([
  ['a BOM and CRLF', (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ['UTF-16', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['tabs and comments', (text) => text.replaceAll('\n', '\t\n\t# note: x\n\t')],
])('reads files with %s', async (_, save) => {
  const { directory } = await createProcSession({
    Procfile: save('web: serve é:1\nworker: work\n'),
    '.env': save('A=é\nexport B = "b"\n'),
  })
  expect(await loadProcesses(await readProcOptions(['-basedir', directory], {}), {})).toMatchObject(
    [
      { name: 'web', command: 'serve é:1', env: { A: 'é', B: 'b', PORT: '5000' } },
      { name: 'worker', command: 'work', env: { PORT: '5100' } },
    ],
  )
})

test.each([
  ['check', { Procfile: '# empty' }, 'no valid entry'],
  ['check', { Procfile: 'a: x\nhttp://secret' }, "line 2 must be 'name: command'"],
  ['check', { Procfile: 'a: x\na: y' }, 'line 2 repeats the name a'],
  ['check', { Procfile: 'a: x ‘secret’' }, 'typographic quote'],
  ['check', { Procfile: 'a: x\u00a0secret' }, 'line 1 has a no-break space'],
  ['check', { '.env': 'A=1\nsecret' }, ".env: line 2 must be 'NAME=value'"],
  ['check', { '.env': 'A="secret' }, 'line 1 lacks a closing "'],
  ['-f Other check', {}, 'Other does not exist'],
  ['-b 65500 check', {}, 'b would get port 65600'],
  ['-p x check', {}, "-p must be a number from 0 to 65535, not 'x'"],
  ['-x check', {}, 'not defined: -x'],
  ['---f check', {}, 'bad flag syntax: ---f'],
  ['run stop', {}, 'needs the name of a process'],
])("'%s' with %j fails: %s", async (line, files, message) => {
  const { proc } = await createProcSession({ Procfile: 'a: x\nb: y', ...files })
  const { code, stderr } = await proc(line)
  expect(stderr).toContain(message)
  expect(stderr).not.toContain('secret')
  expect(code).toBe(1)
})

testWithTools(POSIX, 'start fails for an unknown name, also after --', async () => {
  const { proc } = await createProcSession({ Procfile: 'a: x' })
  for (const [line, name] of [
    ['start c', 'c'],
    ['start -- -x', '-x'],
  ] as const)
    expect(await proc(line)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`unknown proc: ${name}`),
    })
})

test('a command can be continued at any space', async () => {
  const words = fc.array(fc.stringMatching(/^[\w:=#$'"-]+$/), { minLength: 1 })
  await fc.assert(
    fc.property(words, (parts) => {
      expect(parseProcfile(`a: ${parts.join(' \\\n  ')}`)).toEqual([
        { name: 'a', command: parts.join(' ') },
      ])
    }),
  )
})

describe('.env', () => {
  test.each([
    ['A=a#b # comment', 'a#b'],
    ['A= # comment\nB=1', ''],
    ['A: C:\\new', 'C:\\new'],
    ["A='$SET\\n'", '$SET\\n'],
    ['A="1\n2\\n3" # comment', '1\n2\n3'],
    [`B=b\nSET=new\nA=$SET\${B}\\$B`, 'oldb$B'],
  ])('%j sets A to %j', (text, value) => {
    expect(applyEnvFile(text, { SET: 'old' })['A']).toBe(value)
  })

  test('any value can be quoted', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: fc.constantFrom(...'nA"\'\\$#{}= \né') }), (value) => {
        const text = `A="${value.replace(/["\\$]/g, '\\$&')}"\nB=1`
        expect(applyEnvFile(text, {})).toEqual({ A: value, B: '1' })
      }),
    )
  })
})

test.each([
  ['A="b c" bin/etcd --name x', /^A="b c" '.*' server --data-dir='x.etcd' --name x$/],
  ['./etcd --data-dir=d', /' server --data-dir=d$/],
  ['ETCD_DATA_DIR=d etcd', /' server$/],
  ['etcd grpc-proxy start', /' grpc-proxy start$/],
  ['etcdctl get etcd', /^etcdctl get etcd$/],
])('without etcd, %s runs as %s', async (command, expected) => {
  const { directory } = await createProcSession({})
  expect(resolveCommand(command, directory, {}).command).toMatch(expected)
})
