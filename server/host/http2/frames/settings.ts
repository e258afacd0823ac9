/** SETTINGS frames (RFC 9113, section 6.5). */

import { ConnectionError, ErrorCode, FRAME_BYTES_MAX, Setting } from './frames.js'

const SETTING_BYTES = 6

/**
 * The settings of the remote side that matter here. A setting is undefined if the frame does not
 * change it.
 */
export interface RemoteSettings {
  headerTableBytes?: number
  streamWindowBytes?: number
  frameBytesMax?: number
  /** Maximum number of open streams. */
  streamsMax?: number
}

/** Encodes the payload of a SETTINGS frame from pairs of a setting and its value. */
export function encodeSettings(settings: readonly (readonly [number, number])[]): Buffer {
  const payload = Buffer.alloc(SETTING_BYTES * settings.length)
  settings.forEach(([setting, value], i) => {
    payload.writeUInt16BE(setting, SETTING_BYTES * i)
    payload.writeUInt32BE(value, SETTING_BYTES * i + 2)
  })
  return payload
}

/** Decodes the payload of a SETTINGS frame. @throws {ConnectionError} if a value is invalid. */
export function decodeSettings(payload: Buffer): RemoteSettings {
  const settings: RemoteSettings = {}
  for (let at = 0; at < payload.length; at += SETTING_BYTES) {
    const value = payload.readUInt32BE(at + 2)
    switch (payload.readUInt16BE(at)) {
      case Setting.HEADER_TABLE_SIZE:
        settings.headerTableBytes = value
        break
      case Setting.ENABLE_PUSH:
        assertValid(value <= 1)
        break
      case Setting.MAX_CONCURRENT_STREAMS:
        settings.streamsMax = value
        break
      case Setting.INITIAL_WINDOW_SIZE:
        settings.streamWindowBytes = value
        break
      case Setting.MAX_FRAME_SIZE:
        assertValid(value >= FRAME_BYTES_MAX && value < 2 ** 24)
        settings.frameBytesMax = value
        break
      default:
    }
  }
  return settings
}

function assertValid(isValid: boolean): void {
  if (!isValid) throw new ConnectionError(ErrorCode.PROTOCOL_ERROR, 'an invalid setting')
}
