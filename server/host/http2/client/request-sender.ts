/** Sends the requests on a connection, within the server's flow-control windows. */

import { DataSender } from '../frames/data-sender.js'
import { Flag, FrameType } from '../frames/frames.js'
import type { ClientCall } from './call.js'

const NO_PAYLOAD: Buffer = Buffer.alloc(0)

/** The outgoing side of one connection to a server. */
export class RequestSender extends DataSender<ClientCall> {
  /** Sends one message. */
  send(call: ClientCall, message: Uint8Array, onWritten: (() => void) | undefined): void {
    if (!call.isClosed) this.sendMessage(call, [message], onWritten)
  }

  /** Sends the only message of a call, which ends this side. */
  sendLast(call: ClientCall, message: Uint8Array): void {
    if (this.fits(call, message.length)) {
      this.recordSent(call, message.length)
      this.writer.writeMessage(call.id, message, Flag.END_STREAM)
      call.hasEnded = true
      return
    }
    call.isEnding = true
    this.send(call, message, undefined)
  }

  /** Ends this side once everything has been sent. */
  end(call: ClientCall): void {
    call.isEnding = true
    if (!call.unsent?.length) this.#writeEnd(call)
  }

  protected override onDataSent(call: ClientCall): void {
    if (call.isEnding) this.#writeEnd(call)
  }

  #writeEnd(call: ClientCall): void {
    if (call.hasEnded || call.isClosed) return
    call.hasEnded = true
    this.writer.writeFrame(FrameType.DATA, Flag.END_STREAM, call.id, NO_PAYLOAD)
  }
}
