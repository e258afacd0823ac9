/** Keeps a client's endpoints in sync with the member list. */

import type { Calls } from '../calls/calls.js'
import { parseAddress } from '../host/grpc/address.js'
import { runInCleanContext } from '../host/runtime/clean-context.js'
import { checkRequestOptions } from '../kv/request-checks.js'
import type { RequestOptions } from '../options/request-options.js'
import type { Member } from '../wire/generated/rpc.js'
import { Cluster } from '../wire/methods.js'
import type { Connection } from './connection.js'

/**
 * Syncs a client's endpoints. If the member list cannot be read, the initial endpoints are added
 * back, since the client might be unable to reach the URLs that members advertise. A client that
 * uses TLS ignores `http` URLs, since it would send its password to them unencrypted.
 */
export class MemberSync {
  readonly #connection: Connection
  readonly #calls: Calls
  readonly #initialAddresses: readonly string[]

  constructor(connection: Connection, calls: Calls) {
    this.#connection = connection
    this.#calls = calls
    this.#initialAddresses = connection.endpoints.all.map(({ address }) => address)
  }

  /** Reads the member list once, and returns the new endpoints. */
  async sync(options: RequestOptions = {}): Promise<string[]> {
    const { endpoints, log } = this.#connection
    const request = { linearizable: true }
    const { members } = await this.#calls.call(
      Cluster.memberList,
      request,
      'read',
      checkRequestOptions(options, 'cluster.sync()'),
    )
    const addresses = members.filter(isVoter).flatMap(({ clientURLs }) => clientURLs)
    const isTls = endpoints.all.every(({ address }) => isSecure(address))
    endpoints.replace(addresses.filter(isTls ? isSecure : isAddress))
    const now = endpoints.all.map(({ address }) => address)
    log.debug('synced endpoints with the members', { endpoints: now })
    return now
  }

  /** Syncs every `intervalMs` until the connection closes. */
  start(intervalMs: number): void {
    runInCleanContext(() => this.#run(intervalMs)).catch(() => {
      // Rejects only when the connection closes.
    })
  }

  async #run(intervalMs: number): Promise<void> {
    const { endpoints } = this.#connection
    while (!this.#connection.closed) {
      await this.#connection.sleep(intervalMs)
      try {
        await this.sync()
      } catch (error) {
        this.#connection.log.debug('could not list the members', { error: String(error) })
        if (!this.#connection.closed)
          endpoints.replace([
            ...endpoints.all.map(({ address }) => address),
            ...this.#initialAddresses,
          ])
      }
    }
  }
}

/**
 * Whether a member can serve clients. A learner cannot serve linearizable requests, and a member
 * without a name has not started yet.
 */
function isVoter({ name, isLearner }: Member): boolean {
  return name !== '' && !isLearner
}

function isAddress(address: string): boolean {
  return usesTls(address) !== undefined
}

function isSecure(address: string): boolean {
  return usesTls(address) === true
}

/** Whether an address uses TLS; undefined if it is not valid. */
function usesTls(address: string): boolean | undefined {
  try {
    return parseAddress(address).secure
  } catch {
    return undefined
  }
}
