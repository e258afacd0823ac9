/** Every public call is in the table, or is exempt with a reason. */

import { expect, test } from '@jest/globals'
import { ROWS } from './calls/index.js'
import { listPublicCalls } from './public-calls.js'

/** By reason, patterns for the whole names of calls that have no row. */
const EXEMPT: Record<string, string[]> = {
  'adds or removes a listener': ['.+\\.(on|off)'],
  'disposes of an object with a call that has a row, or with one request': [
    '.+\\.\\[Symbol.(asyncDispose|dispose)]',
  ],
  'computes its result from a value, without a client': [
    '.+\\.toJSON',
    '\\w+Error\\.from',
    'compare|CompareTargets\\..+|op\\..+|prefixEnd',
    'json|(ValueCodec|KeyValue|Candidate)\\..+',
    'parseSchedule|Schedule\\..+',
    'rendezvous|RendezvousOrder\\.owners',
  ],
  'belongs to a port, a raw stream or options, which a program can also provide': [
    '(Clock|Timer|Log|Random|MessageStream|Receiver|ChannelOptions|CacheOptions)\\..+',
  ],
  'uses HTTP, which the simulated members do not serve': [
    'MaintenanceClient\\.(memberMetrics|conclaveVersion)',
  ],
  'writes the chunks of `snapshot`, which has a row, to a real disk': [
    'MaintenanceClient\\.saveSnapshot',
  ],
  'handles the signals of the real process with `close`, which has a row': [
    'Coordinator\\.closeOnSignals',
  ],
}

/** Calls whose `timeoutMs` or `waitMs` limits something else, such as later calls or a callback. */
const HAS_OTHER_LIMITS = /^(connect|checkAll|checkOwn)$|\.drain$/

const calls = listPublicCalls()
const patterns = Object.values(EXEMPT)
  .flat()
  .map((pattern) => new RegExp(`^(${pattern})$`))
const methods = new Set(ROWS.map(({ method }) => method))
const isExempt = (name: string) => patterns.some((pattern) => pattern.test(name))

test('every public call has a row or is exempt, but not both', () => {
  expect([...calls.keys()].filter((name) => methods.has(name) === isExempt(name))).toEqual([])
})

test('every row and every exemption names a public call', () => {
  expect([...methods].filter((name) => !calls.has(name))).toEqual([])
  expect(patterns.filter((pattern) => !calls.keys().some((name) => pattern.test(name)))).toEqual([])
})

test('rows have different names', () => {
  expect(ROWS.filter((row) => ROWS.find(({ name }) => name === row.name) !== row)).toEqual([])
})

test('a call that takes a signal or a time limit has a row that says so', () => {
  const unsaid = [...methods].flatMap((method) => {
    const said = ROWS.filter((row) => row.method === method)
      .map(({ limit, takesSignal }) => `${limit} ${takesSignal && 'signal'}`)
      .join()
    const options = HAS_OTHER_LIMITS.test(method) ? ['signal'] : ['signal', 'timeoutMs', 'waitMs']
    return options
      .filter((option) => calls.get(method)?.has(option) && !said.includes(option))
      .map((option) => `${method}: ${option}`)
  })
  expect(unsaid).toEqual([])
})
