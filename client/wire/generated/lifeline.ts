/**
 * Lifelines, a service that etcd does not have. A lifeline is a silent stream on a connection of its
 * own. If the client hangs up without a goodbye, the member revokes the leases that are bound to it.
 *
 * Generated from proto/lifeline.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  openReader,
  type Reader,
  readInt64,
  readString,
  readUint64,
  Writer,
  writeBigint,
} from '../codec.js'

/** Message `conclavepb.LifelineRequest`. */
export interface LifelineRequest {
  /** The lease to bind or unbind; 0 for none. */
  lease: bigint
  /** Time from the hang-up to the revocation of the lease. */
  delayMs: number
  unbind: boolean
  /**
   * This field and the next two count only in the first request. With `is_proxied`, a reset of the
   * stream is a hang-up too, since that is how an HTTP/2 proxy passes one on.
   */
  isProxied: boolean
  /** Random id of a pair of lifelines to two members, which must both be hung up; 0 for a single one. */
  pair: bigint
  /** The member with the other lifeline of the pair. That lifeline has no partner and no leases. */
  partner: bigint
}
/** Codec for `conclavepb.LifelineRequest`. */
export const LifelineRequest: Codec<LifelineRequest> = {
  name: 'conclavepb.LifelineRequest',
  create(init: Init<LifelineRequest> = {}): LifelineRequest {
    return {
      lease: init.lease ?? 0n,
      delayMs: init.delayMs ?? 0,
      unbind: init.unbind ?? false,
      isProxied: init.isProxied ?? false,
      pair: init.pair ?? 0n,
      partner: init.partner ?? 0n,
    }
  },
  encode(message: Init<LifelineRequest>, w: Writer = Writer.create()): Writer {
    if (message.lease) writeBigint(w.uint32(8), message.lease)
    if (message.delayMs) w.uint32(16).uint32(message.delayMs)
    if (message.unbind) w.uint32(24).bool(message.unbind)
    if (message.isProxied) w.uint32(32).bool(message.isProxied)
    if (message.pair) writeBigint(w.uint32(40), message.pair)
    if (message.partner) writeBigint(w.uint32(48), message.partner)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: LifelineRequest,
  ): LifelineRequest {
    const reader = openReader(source, depth, 'conclavepb.LifelineRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: LifelineRequest = into ?? {
        lease: 0n,
        delayMs: 0,
        unbind: false,
        isProxied: false,
        pair: 0n,
        partner: 0n,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.lease = readInt64(reader)
            break
          case 16:
            message.delayMs = reader.uint32()
            break
          case 24:
            message.unbind = reader.bool()
            break
          case 32:
            message.isProxied = reader.bool()
            break
          case 40:
            message.pair = readInt64(reader)
            break
          case 48:
            message.partner = readUint64(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.LifelineRequest', error)
    }
  },
}

/** Message `conclavepb.LifelineResponse`. */
export interface LifelineResponse {
  /** Welcome: both ends of the connection as the member sees them; empty if they have no address. */
  addresses: string
  clusterId: bigint
  memberId: bigint
  voters: number
  /** Later responses: the lease of the request, and whether the member has bound it. */
  lease: bigint
  isBound: boolean
}
/** Codec for `conclavepb.LifelineResponse`. */
export const LifelineResponse: Codec<LifelineResponse> = {
  name: 'conclavepb.LifelineResponse',
  create(init: Init<LifelineResponse> = {}): LifelineResponse {
    return {
      addresses: init.addresses ?? '',
      clusterId: init.clusterId ?? 0n,
      memberId: init.memberId ?? 0n,
      voters: init.voters ?? 0,
      lease: init.lease ?? 0n,
      isBound: init.isBound ?? false,
    }
  },
  encode(message: Init<LifelineResponse>, w: Writer = Writer.create()): Writer {
    if (message.addresses) w.uint32(10).string(message.addresses)
    if (message.clusterId) writeBigint(w.uint32(16), message.clusterId)
    if (message.memberId) writeBigint(w.uint32(24), message.memberId)
    if (message.voters) w.uint32(32).uint32(message.voters)
    if (message.lease) writeBigint(w.uint32(40), message.lease)
    if (message.isBound) w.uint32(48).bool(message.isBound)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: LifelineResponse,
  ): LifelineResponse {
    const reader = openReader(source, depth, 'conclavepb.LifelineResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: LifelineResponse = into ?? {
        addresses: '',
        clusterId: 0n,
        memberId: 0n,
        voters: 0,
        lease: 0n,
        isBound: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.addresses = readString(reader)
            break
          case 16:
            message.clusterId = readUint64(reader)
            break
          case 24:
            message.memberId = readUint64(reader)
            break
          case 32:
            message.voters = reader.uint32()
            break
          case 40:
            message.lease = readInt64(reader)
            break
          case 48:
            message.isBound = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.LifelineResponse', error)
    }
  },
}
