/**
 * The times of revisions, a service that etcd does not have. Each member answers from its own
 * samples and its own wall clock. Times are milliseconds since 1970; 0 means unknown.
 *
 * Generated from proto/history.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  openReader,
  type Reader,
  readInt53,
  Writer,
  writeNumber,
} from '../codec.js'
import { ResponseHeader } from './rpc.js'

/** Message `conclavepb.RevisionTimesRequest`. */
export interface RevisionTimesRequest {
  /** At most 10,000. */
  revisions: number[]
}
/** Codec for `conclavepb.RevisionTimesRequest`. */
export const RevisionTimesRequest: Codec<RevisionTimesRequest> = {
  name: 'conclavepb.RevisionTimesRequest',
  create(init: Init<RevisionTimesRequest> = {}): RevisionTimesRequest {
    return {
      revisions: init.revisions ? [...init.revisions] : [],
    }
  },
  encode(message: Init<RevisionTimesRequest>, w: Writer = Writer.create()): Writer {
    if (message.revisions?.length) {
      w.uint32(10).fork()
      for (const item of message.revisions) writeNumber(w, item)
      w.ldelim()
    }
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: RevisionTimesRequest,
  ): RevisionTimesRequest {
    const reader = openReader(source, depth, 'conclavepb.RevisionTimesRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: RevisionTimesRequest = into ?? {
        revisions: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.revisions.push(readInt53(reader))
            break
          case 10: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.revisions.push(readInt53(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.RevisionTimesRequest', error)
    }
  },
}

/** Message `conclavepb.RevisionTimesResponse`. */
export interface RevisionTimesResponse {
  header: ResponseHeader | undefined
  /** One for each revision of the request. */
  timesMs: number[]
}
/** Codec for `conclavepb.RevisionTimesResponse`. */
export const RevisionTimesResponse: Codec<RevisionTimesResponse> = {
  name: 'conclavepb.RevisionTimesResponse',
  create(init: Init<RevisionTimesResponse> = {}): RevisionTimesResponse {
    return {
      header: init.header && ResponseHeader.create(init.header),
      timesMs: init.timesMs ? [...init.timesMs] : [],
    }
  },
  encode(message: Init<RevisionTimesResponse>, w: Writer = Writer.create()): Writer {
    if (message.header !== undefined)
      ResponseHeader.encode(message.header, w.uint32(10).fork()).ldelim()
    if (message.timesMs?.length) {
      w.uint32(18).fork()
      for (const item of message.timesMs) writeNumber(w, item)
      w.ldelim()
    }
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: RevisionTimesResponse,
  ): RevisionTimesResponse {
    const reader = openReader(source, depth, 'conclavepb.RevisionTimesResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: RevisionTimesResponse = into ?? {
        header: undefined,
        timesMs: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.header = ResponseHeader.decode(reader, reader.size(), depth + 1, message.header)
            break
          case 16:
            message.timesMs.push(readInt53(reader))
            break
          case 18: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.timesMs.push(readInt53(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.RevisionTimesResponse', error)
    }
  },
}

/** Message `conclavepb.RevisionAtRequest`. */
export interface RevisionAtRequest {
  timeMs: number
}
/** Codec for `conclavepb.RevisionAtRequest`. */
export const RevisionAtRequest: Codec<RevisionAtRequest> = {
  name: 'conclavepb.RevisionAtRequest',
  create(init: Init<RevisionAtRequest> = {}): RevisionAtRequest {
    return {
      timeMs: init.timeMs ?? 0,
    }
  },
  encode(message: Init<RevisionAtRequest>, w: Writer = Writer.create()): Writer {
    if (message.timeMs) writeNumber(w.uint32(8), message.timeMs)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: RevisionAtRequest,
  ): RevisionAtRequest {
    const reader = openReader(source, depth, 'conclavepb.RevisionAtRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: RevisionAtRequest = into ?? {
        timeMs: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.timeMs = readInt53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.RevisionAtRequest', error)
    }
  },
}

/** Message `conclavepb.RevisionAtResponse`. */
export interface RevisionAtResponse {
  header: ResponseHeader | undefined
  /** 0 if unknown. It may have been compacted. */
  revision: number
  /** The oldest revision that can be read; 0 if the history has never been compacted. */
  compactRevision: number
  /** The earliest time whose revision is known and can be read. */
  earliestMs: number
}
/** Codec for `conclavepb.RevisionAtResponse`. */
export const RevisionAtResponse: Codec<RevisionAtResponse> = {
  name: 'conclavepb.RevisionAtResponse',
  create(init: Init<RevisionAtResponse> = {}): RevisionAtResponse {
    return {
      header: init.header && ResponseHeader.create(init.header),
      revision: init.revision ?? 0,
      compactRevision: init.compactRevision ?? 0,
      earliestMs: init.earliestMs ?? 0,
    }
  },
  encode(message: Init<RevisionAtResponse>, w: Writer = Writer.create()): Writer {
    if (message.header !== undefined)
      ResponseHeader.encode(message.header, w.uint32(10).fork()).ldelim()
    if (message.revision) writeNumber(w.uint32(16), message.revision)
    if (message.compactRevision) writeNumber(w.uint32(24), message.compactRevision)
    if (message.earliestMs) writeNumber(w.uint32(32), message.earliestMs)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: RevisionAtResponse,
  ): RevisionAtResponse {
    const reader = openReader(source, depth, 'conclavepb.RevisionAtResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: RevisionAtResponse = into ?? {
        header: undefined,
        revision: 0,
        compactRevision: 0,
        earliestMs: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.header = ResponseHeader.decode(reader, reader.size(), depth + 1, message.header)
            break
          case 16:
            message.revision = readInt53(reader)
            break
          case 24:
            message.compactRevision = readInt53(reader)
            break
          case 32:
            message.earliestMs = readInt53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.RevisionAtResponse', error)
    }
  },
}
