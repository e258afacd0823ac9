/** Encodes a backlog's terms. The errors import backlog.ts, which therefore must not load protobufjs. */

import { encodeBytes } from './codec.js'
import { BacklogTerms } from './generated/rpc.js'

/** Encodes the terms for `TxnRequest.backlogTerms`. */
export function encodeBacklogTerms(terms: BacklogTerms): Uint8Array {
  return encodeBytes(BacklogTerms, terms)
}
