/** An operation in a transaction, and the type of its result. */

import { recognizeCopies } from '../copies.js'
import type { Init } from '../wire/codec.js'
import type { RequestOp } from '../wire/generated/rpc.js'
import type { OpResult } from './op-result.js'

/** Property from which the compiler infers the result type. It does not exist at run time. */
declare const RESULT: unique symbol

/**
 * Operation in a transaction, created by {@link op}.
 *
 * @example
 * const writes: Op[] = ['a', 'b'].map((key) => op.put(key, 'new'))
 * await client.txn().then(...writes).commit()
 *
 * @typeParam Result type of the result.
 */
export class Op<out Result extends OpResult = OpResult> {
  /** @internal */
  readonly wire: Init<RequestOp>
  declare readonly [RESULT]?: Result

  /** @internal */
  constructor(wire: Init<RequestOp>) {
    this.wire = wire
  }
}
recognizeCopies({ Op })

/** Result types of a list of operations, in order. */
export type ResultsOf<Ops extends readonly Op[]> = {
  -readonly [I in keyof Ops]: Ops[I] extends Op<infer Result> ? Result : never
}
