/** Parses the arguments of `conclave watch`: a key, a range end and a command. */

import type { Range } from '../../../client/kv/range.js'
import { badArguments } from '../../core/cli-error.js'
import { encodeWord } from '../../core/flags/word-bytes.js'

/** The flags of `watch`. */
export interface WatchFlags {
  readonly interactive?: boolean
  readonly prefix?: boolean
  readonly prevKv?: boolean
  readonly progressNotify?: boolean
  readonly rev?: number
}

/** Parsed arguments of `watch`. */
export interface WatchArguments {
  readonly key: string
  readonly rangeEnd: string
  /** Command to run for each event. Empty if there is none. */
  readonly command: readonly string[]
}

/**
 * Parses the arguments. The key and range end default to ETCDCTL_WATCH_KEY and
 * ETCDCTL_WATCH_RANGE_END.
 *
 * @param args all arguments, including those after `--`.
 * @param afterDashes the arguments after `--`. Undefined if there is no `--`.
 * @throws {CliError}
 */
export function parseWatchArguments(
  args: readonly string[],
  afterDashes: readonly string[] | undefined,
  env: NodeJS.ProcessEnv,
): WatchArguments {
  if (afterDashes?.length === 0)
    throw badArguments('bad number of arguments (found separator --, but no commands)')
  const command = afterDashes ?? []
  const words = args.slice(0, args.length - command.length)
  const envKey = env['ETCDCTL_WATCH_KEY'] ?? ''
  const envEnd = env['ETCDCTL_WATCH_RANGE_END'] ?? ''
  if (envKey === '' && envEnd !== '')
    throw badArguments('ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END')
  if (words.length > 0 && envKey !== '')
    throw badArguments('bad number of arguments (found conflicting environment key)')
  if (words.length > 2 || (words.length === 0 && envKey === ''))
    throw badArguments('bad number of arguments')
  const [key = envKey, rangeEnd = words.length === 0 ? envEnd : ''] = words
  return { key, rangeEnd, command }
}

/**
 * Converts the arguments to a range. Returns undefined for an empty range, which servers reject.
 */
export function toWatchRange(
  { key, rangeEnd }: WatchArguments,
  isPrefix = false,
): Range | undefined {
  if (isPrefix) {
    if (rangeEnd !== '') throw badArguments('`range_end` and `--prefix` are mutually exclusive')
    return { prefix: encodeWord(key) }
  }
  // etcd treats an empty key as the smallest possible key.
  const from = key === '' ? Buffer.of(0) : encodeWord(key)
  if (rangeEnd === '') return { from, to: Buffer.concat([from, Buffer.of(0)]) }
  if (rangeEnd === '\0') return { fromKey: from }
  const to = encodeWord(rangeEnd)
  return Buffer.compare(from, to) < 0 ? { from, to } : undefined
}
