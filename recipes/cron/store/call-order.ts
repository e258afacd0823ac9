/**
 * Sends the calls of one client that change one job in the order in which they were made, so that
 * they do not conflict and the last one wins. Unlike a `Turn`, it keeps the order however slow the
 * cluster is.
 */

import type { Keyspace, RequestOptions } from '../../../client/index.js'
import { checkPositive } from '../../../client/internal.js'
import { WaitContext } from '../../core/waiting/wait-context.js'

/** The unfinished calls for one key. */
interface Line {
  /** Resolves when all calls so far have ended. */
  allEnded: Promise<void> | undefined
  /** Resolves when all calls up to the last exclusive one have ended. */
  exclusiveEnded: Promise<void> | undefined
  /** Monotonic time at which a call last succeeded. */
  succeededAtMs: number
}

const linesOfClients = new WeakMap<Keyspace, Map<string, Line>>()

/**
 * Runs a call after the earlier ones for the same key. `options.timeoutMs` includes the wait. The
 * client's `timeoutMs` starts again whenever an earlier call succeeds, so that a burst of any size
 * completes.
 *
 * @param mode `shared` calls do not wait for each other.
 * @param call gets the options with the time that is left.
 * @throws {ConclaveError} `deadline-exceeded`, `cancelled`, or the error of `call`.
 */
export async function runInOrder<Options extends RequestOptions, T>(
  client: Keyspace,
  key: string,
  mode: 'exclusive' | 'shared',
  options: Options,
  call: (options: Options) => Promise<T>,
): Promise<T> {
  if (!linesOfClients.has(client)) linesOfClients.set(client, new Map())
  const lines = linesOfClients.get(client)!
  const line = lines.get(key) ?? createLine()
  lines.set(key, line)
  const earlier = mode === 'shared' ? line.exclusiveEnded : line.allEnded
  let end!: () => void
  const ended = new Promise<void>((resolve) => {
    end = resolve
  })
  // A call that gives up must not let later calls overtake the earlier ones.
  const allEnded = line.allEnded?.then(() => ended) ?? ended
  line.allEnded = allEnded
  if (mode === 'exclusive') line.exclusiveEnded = allEnded
  void allEnded.then(() => line.allEnded === allEnded && lines.delete(key))
  try {
    const result = await call(
      earlier ? await waitFor(earlier, client, key, line, options) : options,
    )
    line.succeededAtMs = client.clock.now()
    return result
  } finally {
    end()
  }
}

function createLine(): Line {
  return { allEnded: undefined, exclusiveEnded: undefined, succeededAtMs: Number.NEGATIVE_INFINITY }
}

/** Waits for the earlier calls, and returns the options with the time that is left. */
async function waitFor<Options extends RequestOptions>(
  earlier: Promise<void>,
  client: Keyspace,
  key: string,
  line: Line,
  options: Options,
): Promise<Options> {
  const { clock } = client
  const { signal, timeoutMs = client.timeoutMs ?? Number.POSITIVE_INFINITY } = options
  checkPositive(timeoutMs, 'timeoutMs')
  const calledAtMs = clock.now()
  const getLeftMs = () => {
    const isOwnLimit = options.timeoutMs !== undefined
    const startMs = isOwnLimit ? calledAtMs : Math.max(calledAtMs, line.succeededAtMs)
    return Math.ceil(startMs + timeoutMs - clock.now())
  }
  const waiting = new WaitContext(client, { signal }, `Earlier calls that change '${key}'`)
  try {
    waiting.timeOutWhenDue(timeoutMs, getLeftMs)
    await waiting.race(earlier, 0)
    waiting.throwIfEnded()
    return { ...options, timeoutMs: Math.max(1, getLeftMs()) }
  } finally {
    waiting.close()
  }
}
