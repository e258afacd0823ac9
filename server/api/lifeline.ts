/** The Lifeline service: streams to which a client binds the leases that end with its process. */

import { toRpcError, unimplemented } from '../../client/host/calls/failure.js'
import type { CallContext, ServiceTable } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { LifelineRequest, LifelineResponse } from '../../client/wire/generated/lifeline.js'
import { Lifeline } from '../../client/wire/methods.js'
import { LIFELINE_LEASES_MAX } from '../config/limits.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { BoundLease } from '../member/lifelines.js'
import type { Member } from '../member/member.js'
import { ANONYMOUS, type Caller } from '../state/auth/authorize.js'
import { identifyUser } from './authorize-read.js'
import { createCheckedStreamRoute } from './checked-routes.js'

type LifelineStream = MessageStream<LifelineRequest, Init<LifelineResponse>>

/** Heap of a bound lease in bytes. */
const LEASE_BYTES = 140

/** Creates the routes for the Lifeline service; none with `--enable-lifelines=false`. */
export function createLifelineService(member: Member, clock: Clock): ServiceTable {
  if (!member.config.enableLifelines) return []
  return [
    createCheckedStreamRoute(member, clock, Lifeline.hold, (stream, context, holding) => {
      const hold = new Hold(member, stream, context, holding)
      hold.welcome().catch((error) => stream.fail(toRpcError(error)))
    }),
  ]
}

/** One stream. It is paused while a request is handled, and while the client does not read. */
class Hold {
  readonly #member: Member
  readonly #stream: LifelineStream
  readonly #context: CallContext
  readonly #holding: Holding
  readonly #leases = new Map<bigint, BoundLease>()
  readonly #closed: Promise<void>
  #caller: Caller = ANONYMOUS
  #hasRequest = false

  constructor(member: Member, stream: LifelineStream, context: CallContext, holding: Holding) {
    this.#holding = holding
    this.#member = member
    this.#stream = stream
    this.#context = context
    stream.pause()
    this.#closed = new Promise((resolve) =>
      stream.receive({
        message: (request) =>
          void this.#handle(request).catch((error) => stream.fail(toRpcError(error))),
        end: () => stream.end(),
        drain: () => stream.resume(),
        close: () => resolve(),
      }),
    )
  }

  /** @throws UNIMPLEMENTED on a transport without connections; invalidAuthToken, userEmpty */
  async welcome(): Promise<void> {
    const member = this.#member
    if (this.#context.watchHangUp === undefined) throw unimplemented(Lifeline.hold.path)
    if (member.authentication.isEnabled) this.#caller = await identifyUser(member, this.#context)
    this.#respond({
      addresses: this.#context.watchHangUp(),
      clusterId: member.clusterId,
      memberId: member.id,
      voters: member.machine.members.list().filter(({ isLearner }) => !isLearner).length,
    })
  }

  async #handle(request: LifelineRequest): Promise<void> {
    const { lease: id, delayMs, unbind } = request
    if (!this.#hasRequest) this.#watch(request)
    if (this.#leases.delete(id)) this.#holding.add(-LEASE_BYTES)
    if (unbind) return
    this.#stream.pause()
    // The client may have granted the lease through another member.
    if (id !== 0n && !this.#member.machine.lessor.has(id)) await this.#member.readBarrier()
    const { lessor, appliedIndex } = this.#member.machine
    const isBound =
      lessor.has(id) &&
      this.#member.isolation.mayRevoke(this.#caller.username, id) &&
      this.#leases.size < LIFELINE_LEASES_MAX &&
      this.#holding.admit(LEASE_BYTES) === undefined
    if (isBound) this.#leases.set(id, { id, delayMs, appliedIndex })
    this.#respond({ lease: id, isBound })
  }

  #watch({ isProxied, pair, partner }: LifelineRequest): void {
    const context = this.#context
    this.#hasRequest = true
    void this.#member.lifelines.watch({
      caller: this.#caller,
      remote: context.peer,
      leases: this.#leases,
      pair,
      partner,
      ended: this.#closed.then(
        () => context.hangUp === 'connection' || (isProxied && context.hangUp === 'stream'),
      ),
      rejectCaller: () => this.#stream.fail(etcdErrors.invalidAuthToken.error()),
    })
  }

  #respond(response: Init<LifelineResponse>): void {
    if (this.#stream.send(response)) this.#stream.resume()
  }
}
