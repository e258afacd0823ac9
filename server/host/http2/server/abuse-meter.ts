/**
 * Detects clients that send many frames but receive few responses, as in rapid reset, ping flood
 * and settings flood attacks (CVE-2023-44487, CVE-2025-8671, CVE-2019-9512 to 9518,
 * CVE-2024-27983).
 */

import { ConnectionError, ErrorCode } from '../frames/frames.js'

/** A connection with a higher score is closed. */
const SCORE_MAX = 10_000
/**
 * Each response lowers the score by this much, since the client may react to it with a ping and two
 * window updates.
 */
const RESPONSE_CREDIT = 4
/** This many sent bytes count as one more response, since large ones need many window updates. */
const BYTES_PER_CREDIT = 16 * 1024

/** How much each frame adds to the score, depending on what it costs the server. */
export const FrameScore = {
  /** Other control frames, acknowledgements, empty DATA frames, and frames of unknown types. */
  CHEAP: 1,
  /** SETTINGS and CONTINUATION frames, and resets of young calls without a response. */
  EXPENSIVE: 10,
} as const

/** The score of one connection. */
export class AbuseMeter {
  #score = 0
  /** Sent bytes that have already lowered the score. */
  #creditedBytes = 0
  /**
   * Recent work without a result, in the unit of the score. It slows a connection down but never
   * closes it, so it also counts what honest clients may cause, such as rejected requests.
   */
  waste = 0

  add(score: number): void {
    this.#score += score
    this.waste += score
  }

  /** Lowers the score after a message was sent to the client. */
  recordResponse(): void {
    this.#lower(RESPONSE_CREDIT)
  }

  /** Lowers the score for sent data. @param sentBytes total since the connection was opened. */
  recordSentBytes(sentBytes: number): void {
    const credits = Math.floor((sentBytes - this.#creditedBytes) / BYTES_PER_CREDIT)
    this.#creditedBytes += credits * BYTES_PER_CREDIT
    this.#lower(credits * RESPONSE_CREDIT)
  }

  /** Halves the score. Called at regular intervals. */
  decay(): void {
    this.#score = Math.floor(this.#score / 2)
  }

  /** @throws {ConnectionError} `ENHANCE_YOUR_CALM` if the score is too high. */
  check(): void {
    if (this.#score > SCORE_MAX)
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, 'too many frames without a call')
  }

  #lower(credit: number): void {
    this.#score = Math.max(0, this.#score - credit)
    this.waste = Math.max(0, this.waste - credit)
  }
}
