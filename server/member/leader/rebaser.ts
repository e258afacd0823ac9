/**
 * Lets many clients change one counter or rate limit without conflicts (client/wire/rebase.ts).
 *
 * Before the leader appends such a transaction, it predicts the value that the key will have by
 * then, and rewrites the transaction to a compare-and-swap from that value. The log thus holds only
 * ordinary transactions, which every version applies. A wrong prediction only fails the compare.
 */

import { encodeBytes } from '../../../client/wire/codec.js'
import { Command } from '../../../client/wire/generated/command.js'
import { PipelineCall } from '../../../client/wire/generated/pipeline.js'
import { Compare, CompareTarget, type TxnRequest } from '../../../client/wire/generated/rpc.js'
import { applyChange, REBASE_START } from '../../../client/wire/rebase.js'
import { decodeKey } from '../../mvcc/interval.js'
import type { StateMachine } from '../../state/machine.js'
import { decodeCall } from '../../state/pipeline/apply-pipeline.js'

/** Larger entries and values stay as they are, since decoding them would hold the event loop. */
const ENTRY_BYTES_MAX = 128 * 1024
const VALUE_BYTES_MAX = 4 * 1024
const MARK = Buffer.from(REBASE_START)

/** The changes to one key that are in the log, but not applied yet. */
interface Chain {
  readonly key: string
  /** The value that the key has now, if all predictions were right. */
  stored: string | undefined
  /** The value after the last change. */
  last: string | undefined
  length: number
}

/** The leader's predictions in one term. */
export class Rebaser {
  readonly #chains = new Map<string, Chain>()
  /** In the order of the log. Raft's limit on uncommitted entries bounds them. */
  readonly #changes = new Set<{ chain: Chain; index: number; value: string }>()
  readonly #machine: Pick<StateMachine, 'appliedIndex' | 'store'>

  constructor(machine: Pick<StateMachine, 'appliedIndex' | 'store'>) {
    this.#machine = machine
  }

  /** Whether an encoded command or call may contain a transaction to rewrite. */
  static mayApply(data: Uint8Array): boolean {
    return data.length <= ENTRY_BYTES_MAX && view(data).includes(MARK)
  }

  /** Returns the encoded command to append at `index`. */
  rewrite(data: Uint8Array, index: number): Uint8Array {
    this.#forgetApplied()
    try {
      const command = Command.decode(data)
      let isChanged = this.#rewriteTxn(command.txn, index)
      const calls = command.pipeline?.calls ?? []
      for (const [i, bytes] of calls.entries()) {
        const call = Rebaser.mayApply(bytes) ? decodeCall(bytes) : undefined
        if (!this.#rewriteTxn(call?.txn, index)) continue
        calls[i] = encodeBytes(PipelineCall, call!)
        isChanged = true
      }
      return isChanged ? encodeBytes(Command, command) : data
    } catch {
      // A description or a value is malformed. The client's own compares decide.
      return data
    }
  }

  /** Returns whether it has changed the transaction. */
  #rewriteTxn(txn: TxnRequest | undefined, index: number): boolean {
    const put = txn?.success[0]?.requestPut
    if (!txn?.rebase || put === undefined || put.value.length > VALUE_BYTES_MAX) return false
    const change = JSON.parse(txn.rebase)
    if (!(change.replaces >= 1 && change.replaces <= txn.compare.length)) return false
    const chain = this.#getChain(decodeKey(put.key))
    const [current, intended] = [chain.last, view(put.value).toString()]
    if (current === undefined) {
      const first = txn.compare[0]!
      const hasExpired = change.orMissing === true && Boolean(first.modRevision)
      if (hasExpired) first.modRevision = 0
      if (first.modRevision === 0) this.#predict(chain, index, intended)
      return hasExpired
    }
    const next = applyChange(change, current, intended)
    if (next === undefined) return false
    this.#predict(chain, index, next)
    const isCurrent = { key: put.key, target: CompareTarget.VALUE, value: Buffer.from(current) }
    txn.compare.splice(0, change.replaces, Compare.create(isCurrent))
    txn.rebase = ''
    put.value = Buffer.from(next)
    put.prevKv = true
    return true
  }

  /** Starts from the stored value if a change has failed, or another write has come between. */
  #getChain(key: string): Chain {
    const value = this.#machine.store.get(key)?.value
    const stored = value && view(value).toString('utf8', 0, VALUE_BYTES_MAX)
    const chain = this.#chains.get(key)
    return chain && chain.stored === stored ? chain : { key, stored, last: stored, length: 0 }
  }

  #predict(chain: Chain, index: number, value: string): void {
    chain.last = value
    chain.length++
    this.#chains.set(chain.key, chain)
    this.#changes.add({ chain, index, value })
  }

  #forgetApplied(): void {
    for (const change of this.#changes) {
      const { chain, index, value } = change
      if (index > this.#machine.appliedIndex) return
      this.#changes.delete(change)
      chain.stored = value
      if (--chain.length === 0 && this.#chains.get(chain.key) === chain)
        this.#chains.delete(chain.key)
    }
  }
}

function view(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
