/** Global flags from the environment of a command. */

import { afterEach, expect, test } from '@jest/globals'
import { Command } from 'commander'
import { addGlobalOptions, type GlobalOptions } from './global-options.js'

afterEach(() => {
  delete process.env['ETCDCTL_ENDPOINTS']
})

function parse(env: NodeJS.ProcessEnv, ...flags: string[]): GlobalOptions {
  const program = new Command().exitOverride()
  program.command('get').action(() => {})
  addGlobalOptions(program, env)
  return program.parse(['get', ...flags], { from: 'user' }).opts<GlobalOptions>()
}

test('reads the given environment, never that of the process', () => {
  const env = { ETCDCTL_ENDPOINTS: 'given:1\r', ETCDCTL_HEX: 'true', ETCDCTL_DIAL_TIMEOUT: '3s' }
  expect(parse(env)).toMatchObject({ endpoints: ['given:1'], hex: true, dialTimeout: 3_000 })
  process.env['ETCDCTL_ENDPOINTS'] = 'process:1'
  expect(parse(env).endpoints).toEqual(['given:1'])
  expect(parse({}).endpoints).toEqual(['127.0.0.1:2379'])
})

test('prefers CONCLAVE_ to ETCDCTL_, as the client does', () => {
  const env = { CONCLAVE_ENDPOINTS: 'a:1', ETCDCTL_ENDPOINTS: 'b:1', CONCLAVE_USER: 'u:p' }
  expect(parse(env)).toMatchObject({ endpoints: ['a:1'], user: 'u:p' })
  expect(parse({ ...env, CONCLAVE_ENDPOINTS: '' }).endpoints).toEqual(['b:1'])
  expect(() => parse({ CONCLAVE_HEX: 'maybe' })).toThrow('"maybe" for CONCLAVE_HEX')
  expect(() => parse({ CONCLAVE_COMMAND_TIMEOUT: '5' })).toThrow(
    /^invalid value "5" for CONCLAVE_COMMAND_TIMEOUT: .*unit/,
  )
})

test('prefers a flag to its variable, even if the variable is invalid', () => {
  expect(parse({ ETCDCTL_DIAL_TIMEOUT: 'soon' }, '--dial-timeout=1s').dialTimeout).toBe(1_000)
})

test('names the variable that has an invalid value for a switch', () => {
  expect(() => parse({ ETCDCTL_HEX: 'maybe' })).toThrow('invalid value "maybe" for ETCDCTL_HEX')
})
