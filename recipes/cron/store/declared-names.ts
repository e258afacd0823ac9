/**
 * Finds the segment of the job that a coordinator's call means. A name in parts is shown with commas,
 * so `'flow,7'` and `['flow', 7]` are one job, with the segment of the name that came first. If both
 * are stored, each name means its own.
 */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { isTransient } from '../../core/errors.js'
import { decodeName, type Name } from '../../core/name.js'
import { listAlikeSegments, readAlikeSegments, showName } from './job-names.js'
import type { CronKeys } from './keys.js'

const RETRY_MS = 200

/** The names of the jobs that one node declares. */
export class DeclaredNames {
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #isDeclared: (segment: string) => boolean
  /** Later calls for a name wait for the same read, and so keep their order. */
  readonly #reads = new Map<string, Promise<string[]>>()

  constructor(client: Keyspace, keys: CronKeys, isDeclared: (segment: string) => boolean) {
    this.#client = client
    this.#keys = keys
    this.#isDeclared = isDeclared
  }

  /**
   * Calls `work` with the segment, at once unless the store has to be read.
   *
   * @param beforeRead may refuse the call. Without it, only the jobs of this node count.
   */
  use<T>(name: Name, work: (segment: string) => Promise<T>, beforeRead?: () => void): Promise<T> {
    const [[own, ...alike], shown] = [listAlikeSegments(name) as [string], showName(name)]
    const others = alike.filter((one) => decodeName(one) === shown)
    const choose = (stored: readonly string[]) =>
      stored.includes(own) ? own : ([own, ...others].find(this.#isDeclared) ?? stored[0] ?? own)
    let read = this.#reads.get(shown)
    if (beforeRead && others.length > 0 && !this.#isDeclared(own)) {
      beforeRead()
      if (!read) {
        read = this.#read(name)
        const forget = () => this.#reads.delete(shown)
        this.#reads.set(shown, read)
        read.then(forget, forget)
      }
    }
    return read?.then((stored) => work(choose(stored))) ?? work(choose([]))
  }

  async #read(name: Name): Promise<string[]> {
    for (;;) {
      try {
        const stored = await readAlikeSegments(this.#client, this.#keys, name, {})
        return stored.filter((one) => decodeName(one) === showName(name))
      } catch (error) {
        if (!isTransient(error) || this.#client.closed) throw error
      }
      await sleep(this.#client.clock, RETRY_MS)
    }
  }
}
