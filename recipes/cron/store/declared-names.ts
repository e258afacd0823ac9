/**
 * Finds the segment of the job that a coordinator's call means. A name in parts is shown with commas,
 * so the text `'flow,7'` stands for the job `['flow', 7]` if that exists.
 */

import type { Keyspace } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { isTransient } from '../../core/errors.js'
import { decodeName, encodeName, listSegments, type Name } from '../../core/name.js'
import { findStoredSegment } from './job-names.js'
import type { CronKeys } from './keys.js'

const RETRY_MS = 200

/** The names of the jobs that one node declares. */
export class DeclaredNames {
  readonly #client: Keyspace
  readonly #keys: CronKeys
  readonly #isDeclared: (segment: string) => boolean
  /** Later calls for a name wait for the same read, and so keep their order. */
  readonly #reads = new Map<string, Promise<string>>()

  constructor(client: Keyspace, keys: CronKeys, isDeclared: (segment: string) => boolean) {
    this.#client = client
    this.#keys = keys
    this.#isDeclared = isDeclared
  }

  /**
   * Calls `work` with the segment, at once unless the store has to be read.
   *
   * @param mayRead whether a text can also stand for a job that only other nodes declare.
   */
  use<T>(name: Name, mayRead: boolean, work: (segment: string) => Promise<T>): Promise<T> {
    const own = encodeName(name)
    const shown = typeof name === 'string' ? name : decodeName(own)
    const others = [...listSegments(shown), shown].filter(
      (one) => one !== own && !/[/@]/.test(one) && decodeName(one) === shown,
    )
    const declared = [own, ...others].find(this.#isDeclared)
    let read = this.#reads.get(shown)
    if (!read && !declared && mayRead && name === shown && others.length > 0) {
      read = this.#read(shown)
      const forget = () => this.#reads.delete(shown)
      this.#reads.set(shown, read)
      read.then(forget, forget)
    }
    return read?.then(work) ?? work(declared ?? own)
  }

  async #read(name: string): Promise<string> {
    for (;;) {
      try {
        return (await findStoredSegment(this.#client, this.#keys, name, {})) ?? encodeName(name)
      } catch (error) {
        if (!isTransient(error) || this.#client.closed) throw error
      }
      await sleep(this.#client.clock, RETRY_MS)
    }
  }
}
