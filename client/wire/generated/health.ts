/**
 * The standard gRPC health service, which load balancers, Kubernetes and gRPC clients use.
 *
 * Generated from proto/health.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  openReader,
  type Reader,
  readString,
  Writer,
} from '../codec.js'

/** Message `grpc.health.v1.HealthCheckRequest`. */
export interface HealthCheckRequest {
  service: string
}
/** Codec for `grpc.health.v1.HealthCheckRequest`. */
export const HealthCheckRequest: Codec<HealthCheckRequest> = {
  name: 'grpc.health.v1.HealthCheckRequest',
  create(init: Init<HealthCheckRequest> = {}): HealthCheckRequest {
    return {
      service: init.service ?? '',
    }
  },
  encode(message: Init<HealthCheckRequest>, w: Writer = Writer.create()): Writer {
    if (message.service) w.uint32(10).string(message.service)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: HealthCheckRequest,
  ): HealthCheckRequest {
    const reader = openReader(source, depth, 'grpc.health.v1.HealthCheckRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HealthCheckRequest = into ?? {
        service: '',
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.service = readString(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('grpc.health.v1.HealthCheckRequest', error)
    }
  },
}

/** Message `grpc.health.v1.HealthCheckResponse`. */
export interface HealthCheckResponse {
  status: ServingStatus
}
/** Codec for `grpc.health.v1.HealthCheckResponse`. */
export const HealthCheckResponse: Codec<HealthCheckResponse> = {
  name: 'grpc.health.v1.HealthCheckResponse',
  create(init: Init<HealthCheckResponse> = {}): HealthCheckResponse {
    return {
      status: init.status ?? 0,
    }
  },
  encode(message: Init<HealthCheckResponse>, w: Writer = Writer.create()): Writer {
    if (message.status) w.uint32(8).int32(message.status)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: HealthCheckResponse,
  ): HealthCheckResponse {
    const reader = openReader(source, depth, 'grpc.health.v1.HealthCheckResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HealthCheckResponse = into ?? {
        status: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.status = reader.int32() as ServingStatus
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('grpc.health.v1.HealthCheckResponse', error)
    }
  },
}

/** Enum `grpc.health.v1.HealthCheckResponse.ServingStatus`. */
export const ServingStatus = {
  UNKNOWN: 0,
  SERVING: 1,
  NOT_SERVING: 2,
  SERVICE_UNKNOWN: 3,
} as const
/** A value of {@link ServingStatus}. Other programs may send numbers that are not listed there. */
export type ServingStatus = (typeof ServingStatus)[keyof typeof ServingStatus]

/** Message `grpc.health.v1.HealthListRequest`. */
export interface HealthListRequest {}
/** Codec for `grpc.health.v1.HealthListRequest`. */
export const HealthListRequest: Codec<HealthListRequest> = {
  name: 'grpc.health.v1.HealthListRequest',
  create(_init: Init<HealthListRequest> = {}): HealthListRequest {
    return {}
  },
  encode(_message: Init<HealthListRequest>, w: Writer = Writer.create()): Writer {
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: HealthListRequest,
  ): HealthListRequest {
    const reader = openReader(source, depth, 'grpc.health.v1.HealthListRequest')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HealthListRequest = into ?? {}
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
      throw invalid('grpc.health.v1.HealthListRequest', error)
    }
  },
}

/** Message `grpc.health.v1.HealthListResponse`. */
export interface HealthListResponse {
  /** A map from service names to their status, in the form in which protobuf encodes maps. */
  statuses: HealthListEntry[]
}
/** Codec for `grpc.health.v1.HealthListResponse`. */
export const HealthListResponse: Codec<HealthListResponse> = {
  name: 'grpc.health.v1.HealthListResponse',
  create(init: Init<HealthListResponse> = {}): HealthListResponse {
    return {
      statuses: init.statuses?.map((item) => HealthListEntry.create(item)) ?? [],
    }
  },
  encode(message: Init<HealthListResponse>, w: Writer = Writer.create()): Writer {
    if (message.statuses)
      for (const item of message.statuses)
        HealthListEntry.encode(item, w.uint32(10).fork()).ldelim()
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: HealthListResponse,
  ): HealthListResponse {
    const reader = openReader(source, depth, 'grpc.health.v1.HealthListResponse')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HealthListResponse = into ?? {
        statuses: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.statuses.push(HealthListEntry.decode(reader, reader.size(), depth + 1))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('grpc.health.v1.HealthListResponse', error)
    }
  },
}

/** Message `grpc.health.v1.HealthListEntry`. */
export interface HealthListEntry {
  key: string
  value: HealthCheckResponse | undefined
}
/** Codec for `grpc.health.v1.HealthListEntry`. */
export const HealthListEntry: Codec<HealthListEntry> = {
  name: 'grpc.health.v1.HealthListEntry',
  create(init: Init<HealthListEntry> = {}): HealthListEntry {
    return {
      key: init.key ?? '',
      value: init.value && HealthCheckResponse.create(init.value),
    }
  },
  encode(message: Init<HealthListEntry>, w: Writer = Writer.create()): Writer {
    if (message.key) w.uint32(10).string(message.key)
    if (message.value !== undefined)
      HealthCheckResponse.encode(message.value, w.uint32(18).fork()).ldelim()
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: HealthListEntry,
  ): HealthListEntry {
    const reader = openReader(source, depth, 'grpc.health.v1.HealthListEntry')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HealthListEntry = into ?? {
        key: '',
        value: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.key = readString(reader)
            break
          case 18:
            message.value = HealthCheckResponse.decode(
              reader,
              reader.size(),
              depth + 1,
              message.value,
            )
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('grpc.health.v1.HealthListEntry', error)
    }
  },
}
