/**
 * The service through which members communicate with each other, on their peer URLs.
 *
 * Generated from proto/peer.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  openReader,
  type Reader,
  readBytes,
  readInt53,
  readInt64,
  readString,
  readUint53,
  readUint64,
  Writer,
  writeBigint,
  writeNumber,
} from '../codec.js'
import { Message } from './raft.js'
import { Member } from './rpc.js'

/** Message `conclavepb.AwaitHangUpRequest`. */
export interface AwaitHangUpRequest {
  pair: bigint
}
/** Codec for `conclavepb.AwaitHangUpRequest`. */
export const AwaitHangUpRequest: Codec<AwaitHangUpRequest> = {
  name: 'conclavepb.AwaitHangUpRequest',
  create(init: Init<AwaitHangUpRequest> = {}): AwaitHangUpRequest {
    return {
      pair: init.pair ?? 0n,
    }
  },
  encode(message: Init<AwaitHangUpRequest>, w: Writer = Writer.create()): Writer {
    if (message.pair) writeBigint(w.uint32(8), message.pair)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: AwaitHangUpRequest,
  ): AwaitHangUpRequest {
    const reader = openReader(source, depth, 'conclavepb.AwaitHangUpRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: AwaitHangUpRequest = into ?? {
        pair: 0n,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.pair = readInt64(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.AwaitHangUpRequest', error)
    }
  },
}

/** Message `conclavepb.AwaitHangUpResponse`. */
export interface AwaitHangUpResponse {
  isHungUp: boolean
}
/** Codec for `conclavepb.AwaitHangUpResponse`. */
export const AwaitHangUpResponse: Codec<AwaitHangUpResponse> = {
  name: 'conclavepb.AwaitHangUpResponse',
  create(init: Init<AwaitHangUpResponse> = {}): AwaitHangUpResponse {
    return {
      isHungUp: init.isHungUp ?? false,
    }
  },
  encode(message: Init<AwaitHangUpResponse>, w: Writer = Writer.create()): Writer {
    if (message.isHungUp) w.uint32(8).bool(message.isHungUp)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: AwaitHangUpResponse,
  ): AwaitHangUpResponse {
    const reader = openReader(source, depth, 'conclavepb.AwaitHangUpResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: AwaitHangUpResponse = into ?? {
        isHungUp: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.isHungUp = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.AwaitHangUpResponse', error)
    }
  },
}

/** Message `conclavepb.PeerBatch`. */
export interface PeerBatch {
  /** Batches from another cluster are rejected. */
  clusterId: bigint
  from: bigint
  messages: Message[]
  /**
   * The sender's peer URLs, in batches that announce the sender. With them, a receiver that has
   * missed a membership change can still reach the sender.
   */
  peerUrls: string[]
  /** Sent in the same batches. The leader uses it to compact the history and to clear alarms. */
  space: SpaceReport | undefined
}
/** Codec for `conclavepb.PeerBatch`. */
export const PeerBatch: Codec<PeerBatch> = {
  name: 'conclavepb.PeerBatch',
  create(init: Init<PeerBatch> = {}): PeerBatch {
    return {
      clusterId: init.clusterId ?? 0n,
      from: init.from ?? 0n,
      messages: init.messages?.map((item) => Message.create(item)) ?? [],
      peerUrls: init.peerUrls ? [...init.peerUrls] : [],
      space: init.space && SpaceReport.create(init.space),
    }
  },
  encode(message: Init<PeerBatch>, w: Writer = Writer.create()): Writer {
    if (message.clusterId) writeBigint(w.uint32(8), message.clusterId)
    if (message.from) writeBigint(w.uint32(16), message.from)
    if (message.messages)
      for (const item of message.messages) Message.encode(item, w.uint32(26).fork()).ldelim()
    if (message.peerUrls) for (const item of message.peerUrls) w.uint32(34).string(item)
    if (message.space !== undefined) SpaceReport.encode(message.space, w.uint32(42).fork()).ldelim()
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: PeerBatch): PeerBatch {
    const reader = openReader(source, depth, 'conclavepb.PeerBatch')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: PeerBatch = into ?? {
        clusterId: 0n,
        from: 0n,
        messages: [],
        peerUrls: [],
        space: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.clusterId = readUint64(reader)
            break
          case 16:
            message.from = readUint64(reader)
            break
          case 26:
            message.messages.push(Message.decode(reader, reader.size(), depth + 1))
            break
          case 34:
            message.peerUrls.push(readString(reader))
            break
          case 42:
            message.space = SpaceReport.decode(reader, reader.size(), depth + 1, message.space)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.PeerBatch', error)
    }
  },
}

/** How full a member's database is, and which part of the history the member still needs. */
export interface SpaceReport {
  /** Used part of the member's space quota or heap quota, whichever is fuller, in thousandths. */
  usedPermille: number
  /** Oldest revision that a watch or a read in progress still needs; 0 if there is none. */
  neededRevision: number
  /** The same, not counting watches whose client has stopped reading, and reads that take too long. */
  activeRevision: number
  /** Whether the member's NOSPACE alarm may be cleared. */
  mayDisarm: boolean
  /** Whether history is about to fill the member's quotas, so that it must be compacted early. */
  needsCompaction: boolean
  /** Whether producers wait at the member for a compaction. */
  hasWaitingProducers: boolean
  /** The member's quotas in bytes; 0 if there is none. */
  quotaBytes: number
  heapQuotaBytes: number
}
/** Codec for `conclavepb.SpaceReport`. */
export const SpaceReport: Codec<SpaceReport> = {
  name: 'conclavepb.SpaceReport',
  create(init: Init<SpaceReport> = {}): SpaceReport {
    return {
      usedPermille: init.usedPermille ?? 0,
      neededRevision: init.neededRevision ?? 0,
      activeRevision: init.activeRevision ?? 0,
      mayDisarm: init.mayDisarm ?? false,
      needsCompaction: init.needsCompaction ?? false,
      hasWaitingProducers: init.hasWaitingProducers ?? false,
      quotaBytes: init.quotaBytes ?? 0,
      heapQuotaBytes: init.heapQuotaBytes ?? 0,
    }
  },
  encode(message: Init<SpaceReport>, w: Writer = Writer.create()): Writer {
    if (message.usedPermille) w.uint32(8).uint32(message.usedPermille)
    if (message.neededRevision) writeNumber(w.uint32(16), message.neededRevision)
    if (message.activeRevision) writeNumber(w.uint32(24), message.activeRevision)
    if (message.mayDisarm) w.uint32(32).bool(message.mayDisarm)
    if (message.needsCompaction) w.uint32(40).bool(message.needsCompaction)
    if (message.hasWaitingProducers) w.uint32(48).bool(message.hasWaitingProducers)
    if (message.quotaBytes) writeNumber(w.uint32(56), message.quotaBytes)
    if (message.heapQuotaBytes) writeNumber(w.uint32(64), message.heapQuotaBytes)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: SpaceReport): SpaceReport {
    const reader = openReader(source, depth, 'conclavepb.SpaceReport')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SpaceReport = into ?? {
        usedPermille: 0,
        neededRevision: 0,
        activeRevision: 0,
        mayDisarm: false,
        needsCompaction: false,
        hasWaitingProducers: false,
        quotaBytes: 0,
        heapQuotaBytes: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.usedPermille = reader.uint32()
            break
          case 16:
            message.neededRevision = readUint53(reader)
            break
          case 24:
            message.activeRevision = readUint53(reader)
            break
          case 32:
            message.mayDisarm = reader.bool()
            break
          case 40:
            message.needsCompaction = reader.bool()
            break
          case 48:
            message.hasWaitingProducers = reader.bool()
            break
          case 56:
            message.quotaBytes = readUint53(reader)
            break
          case 64:
            message.heapQuotaBytes = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SpaceReport', error)
    }
  },
}

/** Message `conclavepb.PeerAck`. */
export interface PeerAck {}
/** Codec for `conclavepb.PeerAck`. */
export const PeerAck: Codec<PeerAck> = {
  name: 'conclavepb.PeerAck',
  create(_init: Init<PeerAck> = {}): PeerAck {
    return {}
  },
  encode(_message: Init<PeerAck>, w: Writer = Writer.create()): Writer {
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: PeerAck): PeerAck {
    const reader = openReader(source, depth, 'conclavepb.PeerAck')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: PeerAck = into ?? {}
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.PeerAck', error)
    }
  },
}

/** Message `conclavepb.SnapshotChunk`. */
export interface SnapshotChunk {
  header: SnapshotHeader | undefined
  /** Part of a file in the snapshot format (server/storage/snapshot-format.ts). */
  data: Uint8Array | undefined
}
/** Codec for `conclavepb.SnapshotChunk`. */
export const SnapshotChunk: Codec<SnapshotChunk> = {
  name: 'conclavepb.SnapshotChunk',
  create(init: Init<SnapshotChunk> = {}): SnapshotChunk {
    return {
      header: init.header && SnapshotHeader.create(init.header),
      data: init.data,
    }
  },
  encode(message: Init<SnapshotChunk>, w: Writer = Writer.create()): Writer {
    if (message.header !== undefined)
      SnapshotHeader.encode(message.header, w.uint32(10).fork()).ldelim()
    if (message.data !== undefined) w.uint32(18).bytes(message.data)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: SnapshotChunk,
  ): SnapshotChunk {
    const reader = openReader(source, depth, 'conclavepb.SnapshotChunk')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SnapshotChunk = into ?? {
        header: undefined,
        data: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.data = undefined
            message.header = SnapshotHeader.decode(reader, reader.size(), depth + 1, message.header)
            break
          case 18:
            message.header = undefined
            message.data = readBytes(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SnapshotChunk', error)
    }
  },
}

/** Message `conclavepb.SnapshotHeader`. */
export interface SnapshotHeader {
  clusterId: bigint
  from: bigint
  /** The Raft SNAPSHOT message for this data. It is passed to Raft once the data is on disk. */
  message: Message | undefined
}
/** Codec for `conclavepb.SnapshotHeader`. */
export const SnapshotHeader: Codec<SnapshotHeader> = {
  name: 'conclavepb.SnapshotHeader',
  create(init: Init<SnapshotHeader> = {}): SnapshotHeader {
    return {
      clusterId: init.clusterId ?? 0n,
      from: init.from ?? 0n,
      message: init.message && Message.create(init.message),
    }
  },
  encode(message: Init<SnapshotHeader>, w: Writer = Writer.create()): Writer {
    if (message.clusterId) writeBigint(w.uint32(8), message.clusterId)
    if (message.from) writeBigint(w.uint32(16), message.from)
    if (message.message !== undefined) Message.encode(message.message, w.uint32(26).fork()).ldelim()
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: SnapshotHeader,
  ): SnapshotHeader {
    const reader = openReader(source, depth, 'conclavepb.SnapshotHeader')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SnapshotHeader = into ?? {
        clusterId: 0n,
        from: 0n,
        message: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.clusterId = readUint64(reader)
            break
          case 16:
            message.from = readUint64(reader)
            break
          case 26:
            message.message = Message.decode(reader, reader.size(), depth + 1, message.message)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SnapshotHeader', error)
    }
  },
}

/** Message `conclavepb.SnapshotReceipt`. */
export interface SnapshotReceipt {}
/** Codec for `conclavepb.SnapshotReceipt`. */
export const SnapshotReceipt: Codec<SnapshotReceipt> = {
  name: 'conclavepb.SnapshotReceipt',
  create(_init: Init<SnapshotReceipt> = {}): SnapshotReceipt {
    return {}
  },
  encode(_message: Init<SnapshotReceipt>, w: Writer = Writer.create()): Writer {
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: SnapshotReceipt,
  ): SnapshotReceipt {
    const reader = openReader(source, depth, 'conclavepb.SnapshotReceipt')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SnapshotReceipt = into ?? {}
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SnapshotReceipt', error)
    }
  },
}

/** Message `conclavepb.DescribeRequest`. */
export interface DescribeRequest {}
/** Codec for `conclavepb.DescribeRequest`. */
export const DescribeRequest: Codec<DescribeRequest> = {
  name: 'conclavepb.DescribeRequest',
  create(_init: Init<DescribeRequest> = {}): DescribeRequest {
    return {}
  },
  encode(_message: Init<DescribeRequest>, w: Writer = Writer.create()): Writer {
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: DescribeRequest,
  ): DescribeRequest {
    const reader = openReader(source, depth, 'conclavepb.DescribeRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: DescribeRequest = into ?? {}
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.DescribeRequest', error)
    }
  },
}

/** Message `conclavepb.DescribeResponse`. */
export interface DescribeResponse {
  clusterId: bigint
  memberId: bigint
  version: string
  members: Member[]
}
/** Codec for `conclavepb.DescribeResponse`. */
export const DescribeResponse: Codec<DescribeResponse> = {
  name: 'conclavepb.DescribeResponse',
  create(init: Init<DescribeResponse> = {}): DescribeResponse {
    return {
      clusterId: init.clusterId ?? 0n,
      memberId: init.memberId ?? 0n,
      version: init.version ?? '',
      members: init.members?.map((item) => Member.create(item)) ?? [],
    }
  },
  encode(message: Init<DescribeResponse>, w: Writer = Writer.create()): Writer {
    if (message.clusterId) writeBigint(w.uint32(8), message.clusterId)
    if (message.memberId) writeBigint(w.uint32(16), message.memberId)
    if (message.version) w.uint32(26).string(message.version)
    if (message.members)
      for (const item of message.members) Member.encode(item, w.uint32(34).fork()).ldelim()
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: DescribeResponse,
  ): DescribeResponse {
    const reader = openReader(source, depth, 'conclavepb.DescribeResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: DescribeResponse = into ?? {
        clusterId: 0n,
        memberId: 0n,
        version: '',
        members: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.clusterId = readUint64(reader)
            break
          case 16:
            message.memberId = readUint64(reader)
            break
          case 26:
            message.version = readString(reader)
            break
          case 34:
            message.members.push(Member.decode(reader, reader.size(), depth + 1))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.DescribeResponse', error)
    }
  },
}

/** Message `conclavepb.PeerHashRequest`. */
export interface PeerHashRequest {
  /** The call fails unless the receiver has these ids. */
  clusterId: bigint
  memberId: bigint
  revision: number
  /** The call fails if the receiver has another compact revision, because the hash depends on it. */
  compactRevision: number
  /** Whether the receiver first applies all committed entries. */
  linearizable: boolean
}
/** Codec for `conclavepb.PeerHashRequest`. */
export const PeerHashRequest: Codec<PeerHashRequest> = {
  name: 'conclavepb.PeerHashRequest',
  create(init: Init<PeerHashRequest> = {}): PeerHashRequest {
    return {
      clusterId: init.clusterId ?? 0n,
      memberId: init.memberId ?? 0n,
      revision: init.revision ?? 0,
      compactRevision: init.compactRevision ?? 0,
      linearizable: init.linearizable ?? false,
    }
  },
  encode(message: Init<PeerHashRequest>, w: Writer = Writer.create()): Writer {
    if (message.clusterId) writeBigint(w.uint32(8), message.clusterId)
    if (message.memberId) writeBigint(w.uint32(16), message.memberId)
    if (message.revision) writeNumber(w.uint32(24), message.revision)
    if (message.compactRevision) writeNumber(w.uint32(32), message.compactRevision)
    if (message.linearizable) w.uint32(40).bool(message.linearizable)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: PeerHashRequest,
  ): PeerHashRequest {
    const reader = openReader(source, depth, 'conclavepb.PeerHashRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: PeerHashRequest = into ?? {
        clusterId: 0n,
        memberId: 0n,
        revision: 0,
        compactRevision: 0,
        linearizable: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.clusterId = readUint64(reader)
            break
          case 16:
            message.memberId = readUint64(reader)
            break
          case 24:
            message.revision = readInt53(reader)
            break
          case 32:
            message.compactRevision = readInt53(reader)
            break
          case 40:
            message.linearizable = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.PeerHashRequest', error)
    }
  },
}

/** Message `conclavepb.PeerHashResponse`. */
export interface PeerHashResponse {
  /** 0 if the request is linearizable and the receiver lacks the requested revision. */
  hash: number
  /** The receiver's newest revision. */
  revision: number
}
/** Codec for `conclavepb.PeerHashResponse`. */
export const PeerHashResponse: Codec<PeerHashResponse> = {
  name: 'conclavepb.PeerHashResponse',
  create(init: Init<PeerHashResponse> = {}): PeerHashResponse {
    return {
      hash: init.hash ?? 0,
      revision: init.revision ?? 0,
    }
  },
  encode(message: Init<PeerHashResponse>, w: Writer = Writer.create()): Writer {
    if (message.hash) w.uint32(8).uint32(message.hash)
    if (message.revision) writeNumber(w.uint32(16), message.revision)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: PeerHashResponse,
  ): PeerHashResponse {
    const reader = openReader(source, depth, 'conclavepb.PeerHashResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: PeerHashResponse = into ?? {
        hash: 0,
        revision: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.hash = reader.uint32()
            break
          case 16:
            message.revision = readInt53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.PeerHashResponse', error)
    }
  },
}
