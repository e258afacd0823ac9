/** An operation in a transaction, and the type of its result. */

import { recognizeCopies } from '../copies.js'
import type { Init } from '../wire/codec.js'
import type { RequestOp } from '../wire/generated/rpc.js'
import type { OpResult } from './op-result.js'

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
  /** Tells the compiler the type of the result. It does not exist at run time. */
  declare readonly '~result'?: Result
  /** Tells the compiler that no other object will do. It does not exist at run time. */
  declare readonly '~kind': 'op'

  /** @internal */
  constructor(wire: Init<RequestOp>) {
    this.wire = wire
  }
}
recognizeCopies({ Op })

/** Result types of a list of operations, in order. */
export type ResultsOf<Ops extends readonly Op[]> = {
  // Not a conditional type: the compiler could not compare those of two copies of the package.
  -readonly [I in keyof Ops]: NonNullable<Ops[I]['~result']>
}
