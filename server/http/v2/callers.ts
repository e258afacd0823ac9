/** Gives a v2 request access to the member's v3 routes, with the permissions of its caller. */

import { createHash } from 'node:crypto'
import type { CallContext, ServiceTable } from '../../../client/host/calls/service.js'
import type { Clock } from '../../../client/host/clock.js'
import { etcdErrors } from '../../../client/wire/etcd-errors.js'
import type { RangeRequest, TxnRequest } from '../../../client/wire/generated/rpc.js'
import { Auth } from '../../../client/wire/methods.js'
import { CallerStore } from '../../api/concurrency/caller-store.js'
import type { Member } from '../../member/member.js'
import { findFailureName, type V3Store } from '../../v2/v3-store.js'
import { readCaller } from '../gateway/caller.js'
import type { HttpRequest } from '../responses.js'

/** Tokens that are kept for Basic credentials, so that not every request is a login. */
const TOKENS_MAX = 1_000
/** Reads of past revisions in one turn of the event loop. One change may wake many watches. */
const READS_PER_TURN = 32

/** Identifies the callers of one member. */
export class Callers {
  readonly #member: Member
  readonly #clock: Clock
  readonly #routes: ServiceTable
  /** By a hash of the credentials and the revision of users and roles. */
  readonly #tokens = new Map<string, string>()
  #turn = Promise.resolve()
  #readCount = 0

  constructor(member: Member, clock: Clock, routes: ServiceTable) {
    this.#member = member
    this.#clock = clock
    this.#routes = routes
  }

  /**
   * Returns the store for a request with Basic credentials, a token or a certificate.
   *
   * @throws authFailed, invalidAuthToken, userEmpty, stopped
   */
  async open(request: HttpRequest, signal: AbortSignal): Promise<V3Store> {
    this.#member.assertReadable()
    const context = { ...readCaller(request, this.#member.config.cors), signal }
    const waitForTurn = (isPage: boolean) => this.#waitForTurn(isPage)
    let store = await this.#identify(context)
    const call: V3Store['call'] = async (method, message) => {
      try {
        return await store.call(method, message)
      } catch (error) {
        // A watch may outlast the token for its Basic credentials.
        const name = findFailureName(error)
        if (name !== 'invalidAuthToken' && name !== 'authOldRevision') throw error
        store = await this.#identify(context)
        return store.call(method, message)
      }
    }
    return {
      clock: this.#clock,
      async call(method, message) {
        const { revision, limit = 0, success } = message as Partial<RangeRequest & TxnRequest>
        if (!revision && !success?.[0]?.requestRange?.revision) return call(method, message)
        // This member has reported the revision, so reading it needs no quorum.
        await waitForTurn(limit > READS_PER_TURN)
        const reads = success?.map((op) => ({
          requestRange: { ...op.requestRange, serializable: true },
        }))
        return call(method, { ...message, serializable: true, success: reads })
      },
      async *watch(keys, firstRevision) {
        for (let startRevision = firstRevision; ;) {
          const response = await store.watch({ ...keys, startRevision })
          if (response === undefined) throw etcdErrors.compacted.error()
          for (const [i, { kv }] of response.events.entries()) {
            if (i % 1024 === 1023) await waitForTurn(true)
            startRevision = kv!.modRevision + 1
            yield kv!
          }
        }
      },
    }
  }

  #waitForTurn(needsOwnTurn: boolean): Promise<void> {
    if (needsOwnTurn || ++this.#readCount % READS_PER_TURN === 0)
      this.#turn = this.#turn.then(() => this.#member.nextTurn())
    return this.#turn
  }

  async #identify(context: CallContext): Promise<CallerStore> {
    const member = this.#member
    const deps = { member, routes: this.#routes, waitForScanTurn: () => this.#waitForTurn(true) }
    const identify = async (metadata: CallContext['metadata']) => {
      const store = new CallerStore(deps, { ...context, metadata })
      await store.identify()
      return store
    }
    const basic = /^Basic (.*)/i.exec(context.metadata['authorization'] ?? '')?.[1]
    if (basic === undefined || !member.authentication.isEnabled) return identify(context.metadata)
    const hash = createHash('sha256')
      .update(`${member.machine.auth.revision} ${basic}`)
      .digest('hex')
    const known = this.#tokens.get(hash)
    const store = known && (await identify({ token: known }).catch(() => undefined))
    if (store) return store
    const [name = '', ...rest] = Buffer.from(basic, 'base64').toString().split(':')
    const anonymous = new CallerStore(deps, { ...context, metadata: {} })
    const { token } = await anonymous.call(Auth.authenticate, { name, password: rest.join(':') })
    if (this.#tokens.size >= TOKENS_MAX) this.#tokens.delete(this.#tokens.keys().next().value!)
    this.#tokens.set(hash, token)
    return identify({ token })
  }
}
