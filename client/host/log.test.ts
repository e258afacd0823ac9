/** Tests the supported loggers: pino, the console, and objects that implement `Log`. */

import { Writable } from 'node:stream'
import { expect, jest, test } from '@jest/globals'
import { pino } from 'pino'
import { expectFailure } from '../../test/support/outcome.js'
import { connect } from '../index.js'
import { type Log, type LogFields, type Logger, toLog } from './log.js'
import { warningLog } from './log-node.js'

/** Makes a call to an endpoint that refuses connections. */
async function causeFailure(log: Logger): Promise<void> {
  const client = connect({
    endpoints: '127.0.0.1:1',
    retry: { attemptsMax: 1 },
    pipeline: 'off',
    env: {},
    log,
  })
  await expectFailure(client.kv.get('a'))
  client.close()
}
const failed = { endpoint: 'http://127.0.0.1:1', error: 'connection refused at 127.0.0.1:1' }

test('a pino logger receives the message and the fields', async () => {
  const lines: Record<string, unknown>[] = []
  const sink = new Writable({
    write(line, _encoding, done) {
      lines.push(JSON.parse(String(line)))
      done()
    },
  })
  const logger = pino({ level: 'debug' }, sink)
  await causeFailure(logger)
  expect(lines).toContainEqual(expect.objectContaining({ msg: 'endpoint failed', ...failed }))
  toLog(logger).child({ part: 'cron' }).warn('late', { ms: 5 })
  expect(lines.at(-1)).toMatchObject({ msg: 'late', part: 'cron', ms: 5, level: 40 })
})

test('a logger that throws does not change the error of a call', async () => {
  const fail = () => {
    throw new Error('the log file is closed')
  }
  const log = { debug: fail, info: fail, warn: fail, error: fail }
  const retry = { attemptsMax: 2 }
  const client = connect({ endpoints: '127.0.0.1:1', retry, pipeline: 'off', env: {}, log })
  expect(await expectFailure(client.kv.get('a'))).toMatchObject({ code: 'unavailable' })
  client.close()
})

test('a console receives the fields after the message', async () => {
  const lines: unknown[][] = []
  const write = (...line: unknown[]) => void lines.push(line)
  const plain = { debug: write, info: write, warn: write, error: write }
  await causeFailure(plain)
  expect(lines).toContainEqual(['endpoint failed', failed])
  const log = toLog(plain).child({ part: 'cron' })
  log.info('begins')
  log.child({ job: 'a' }).info('ends', { ms: 5 })
  expect(lines.slice(-2)).toEqual([
    ['begins', { part: 'cron' }],
    ['ends', { part: 'cron', job: 'a', ms: 5 }],
  ])
  expect(() => connect({ log: console, env: {} }).close()).not.toThrow()
})

test('an object that implements Log is used unchanged', () => {
  const log: Log = {
    debug(_message: string, _fields?: LogFields) {},
    info() {},
    warn() {},
    error() {},
    child: () => log,
  }
  expect(toLog(log)).toBe(log)
})

test('the default log prints line breaks and terminal escapes as text', () => {
  const emit = jest.spyOn(process, 'emitWarning').mockImplementation(() => {})
  warningLog.warn('The handler threw: \x1b[2Jfirst\nsecond')
  const [message] = emit.mock.calls[0]!
  emit.mockRestore()
  expect(message).toBe('The handler threw: \\u001b[2Jfirst\\nsecond')
})
