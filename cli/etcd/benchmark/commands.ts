/** Names, flags and help texts of `conclave benchmark`. */

import { type Command, Option } from 'commander'
import { GoSyntaxError } from '../../../server/config/go-values.js'
import type { Runner } from '../../core/cli-context.js'
import { choiceFlag, countFlag, durationFlag, valueFlag } from '../../core/flags/flag-builders.js'
import type { WorkloadName } from './benchmark.js'

const CONNECTIONS_MAX = 10_000
const CLIENTS_MAX = 100_000
const WATCHERS_MAX = 1_000_000

const total = () => countFlag('total', 'Number of requests', 10_000)
const rate = (name = 'rate', initial = 0) =>
  countFlag(name, 'Requests per second; 0 for no limit', initial)
const keySize = (bytes = 8) => countFlag('key-size', 'Bytes in a key', bytes, 1)
const valSize = (bytes = 8) => countFlag('val-size', 'Bytes in a value', bytes)
const keySpace = () => countFlag('key-space-size', 'Number of different keys', 1, 1, 2 ** 52)
const sequential = () => new Option('--sequential-keys', 'Use keys in order, not at random')
const consistency = () => choiceFlag('consistency', 'Linearizable or serializable', ['l', 's'])
const streams = (count: number) =>
  countFlag('streams', 'Number of watch streams', count, 1, CONNECTIONS_MAX)
const putTotal = () => countFlag('put-total', 'Number of puts', 1000)
const writes = () => [total(), rate(), keySize(), valSize(), keySpace()]

/** Adds `benchmark` and its subcommands to the program. */
export function addBenchmarkCommands(program: Command, run: Runner): void {
  const group = program
    .command('benchmark')
    .usage('<command>')
    .description('Measure throughput and latency')
    .helpCommand(false)
    .addOption(countFlag('conns', 'Number of connections', 1, 1, CONNECTIONS_MAX))
    .addOption(countFlag('clients', 'Number of concurrent requests', 1, 1, CLIENTS_MAX))
    .addOption(durationFlag('auto-sync-interval', 'Interval for updating the endpoints'))
    .option('--target-leader', 'Connect only to the leader')
    .option('--precise', 'Print all digits')
    .option('--sample', 'Also print figures for each second')
    .option('--report-perfdash', 'Also write percentiles as JSON to $ARTIFACTS or ./_artifacts')
  const add = (name: WorkloadName, text: string, options: readonly Option[]) => {
    const command = group.command(name).usage('[options]').description(text).argument('[words...]')
    for (const option of options) command.addOption(option)
    return command.action(
      run(async (context, args) => {
        const { benchmark } = await import('./benchmark.js')
        return benchmark(context, name, args, {
          ...group.opts<object>(),
          ...command.opts<object>(),
        } as never)
      }),
    )
  }
  add('put', 'Write keys', [
    ...writes(),
    sequential(),
    durationFlag('compact-interval', 'Interval between compactions'),
    countFlag('compact-index-delta', 'Revisions that a compaction keeps', 1000),
  ]).option('--check-hashkv', 'Afterwards, measure how long hashing the keys takes')
  add('range', 'Read a key or a range', [
    total(),
    rate(),
    consistency(),
    countFlag('limit', 'Keys per read; 0 for all', 0),
  ])
    .usage('[options] <key> [range_end]')
    .option('--prefix', 'Read all keys that start with <key>')
    .option('--count-only', 'Read only the number of keys')
    .option('--keys-only', 'Read no values')
    .option('--stream', 'Read with RangeStream')
    .option('--paginate', 'Read in pages of 10,000 keys')
  add('txn-put', 'Write keys in transactions', [
    ...writes(),
    countFlag('txn-ops', 'Puts per transaction', 1, 1, 100_000),
  ])
  add('txn-mixed', 'Read and write in transactions', [
    ...writes(),
    consistency(),
    countFlag('limit', 'Keys per read; 0 for all', 1000),
    valueFlag('rw-ratio', 'ratio', 'Reads per write', '1', parseRatio),
  ]).option('--end-key <key>', 'Read only the keys before this one')
  add('stm', 'Run transactions that retry after conflicts', [
    total(),
    rate(),
    valSize(),
    choiceFlag('isolation', 'Repeatable reads, read committed, serializable or snapshot', [
      'r',
      'c',
      's',
      'ss',
    ]),
    choiceFlag('stm-locker', 'Lock around each transaction; stm for none', [
      'stm',
      'lock-client',
      'lock-rpc',
    ]),
    countFlag('keys', 'Number of different keys', 1, 1),
    countFlag('keys-per-txn', 'Keys that a transaction reads', 1, 0, 100_000),
    countFlag('txn-wr-percent', 'Percentage of these keys that it writes', 50, 0, 100),
  ])
  add('lease-keepalive', 'Renew leases', [total()])
  add('watch', 'Create watchers and send them events', [
    streams(10),
    putTotal(),
    rate('put-rate'),
    keySize(32),
    keySpace(),
    sequential(),
    countFlag('watch-per-stream', 'Watchers on each stream', 100, 1, WATCHERS_MAX),
    countFlag('watched-key-total', 'Number of watched keys', 1, 1, WATCHERS_MAX),
  ])
  add('watch-get', 'Read while watchers catch up with the history', [
    streams(1),
    countFlag('watchers', 'Number of watchers', 10_000, 1, WATCHERS_MAX),
    countFlag('events', 'Events for each watcher', 8, 1),
  ])
  add('watch-latency', 'Measure the delay between a put and its events', [
    streams(10),
    putTotal(),
    rate('put-rate', 100),
    keySize(32),
    valSize(32),
    countFlag('watchers-per-stream', 'Watchers on each stream', 10, 1, WATCHERS_MAX),
  ]).option('--prevkv', 'Request the previous value with each event')
}

function parseRatio(text: string): number {
  const ratio = Number(text)
  if (text.trim() !== '' && Number.isFinite(ratio) && ratio >= 0) return ratio
  throw new GoSyntaxError('must be a number of at least 0')
}
