/**
 * Fixture: a pipeline session on a state machine that sends batches and reads the stored answers.
 */

import { encodeBytes, type Init } from '../../../client/wire/codec.js'
import { findEtcdErrorName } from '../../../client/wire/etcd-errors.js'
import type { Command, PipelineBatch } from '../../../client/wire/generated/command.js'
import { PipelineAnswer, PipelineCall } from '../../../client/wire/generated/pipeline.js'
import type { AppliedEntry } from '../../../server/state/applied.js'
import type { SessionView } from '../../../server/state/pipeline/sessions.js'
import type { MachineBed } from './machine-bed.js'

/**
 * Initial nesting depth for decoding a `PipelineAnswer`, so that the response inside it starts at
 * depth 0, as if it were decoded on its own.
 */
const ANSWER_DEPTH = -1

/** Additional fields of a batch. */
export type BatchOptions = Partial<Omit<PipelineBatch, 'calls' | 'session'>>

/** A pipeline session. */
export class SessionBed {
  constructor(
    readonly bed: MachineBed,
    readonly id: bigint = 7n,
  ) {}

  /** Grants the session's lease. */
  static granted(bed: MachineBed, id = 7n): SessionBed {
    bed.ok({ leaseGrant: { ID: id, TTL: 60 } })
    return new SessionBed(bed, id)
  }

  /** The state machine's view of the session. */
  get view(): SessionView | undefined {
    return this.bed.machine.sessions.get(this.id)
  }

  /**
   * Applies a batch. By default, it starts after the last applied call and acknowledges nothing.
   *
   * @param user fields of the command that name its user.
   */
  batch(
    calls: readonly (Init<PipelineCall> | Uint8Array)[],
    options: BatchOptions = {},
    user: Partial<Pick<Command, 'username' | 'authRevision'>> = {},
  ): AppliedEntry {
    const { view } = this
    return this.bed.apply({
      ...user,
      pipeline: {
        session: this.id,
        grantedIndex: view?.grantedIndex ?? 0,
        acknowledged: 0,
        first: (view?.applied ?? 0) + 1,
        ...options,
        calls: calls.map((call) =>
          call instanceof Uint8Array ? call : encodeBytes(PipelineCall, call),
        ),
      },
    })
  }

  /** Applies calls with the next sequence numbers and returns their answers. */
  send(...calls: (Init<PipelineCall> | Uint8Array)[]): PipelineAnswer[] {
    const first = (this.view?.applied ?? 0) + 1
    this.batch(calls)
    return calls.map((_, i) => this.answer(first + i))
  }

  /** The stored answer to a write. */
  answer(sequence: number): PipelineAnswer {
    const bytes = this.bed.machine.sessions.answer(this.id, sequence)
    if (!bytes) throw new Error(`There is no answer ${sequence}`)
    return PipelineAnswer.decode(bytes, undefined, ANSWER_DEPTH)
  }

  /**
   * Applies one call that must be rejected and returns the name of the error, or its text if it is
   * not an etcd error.
   */
  rejected(call: Init<PipelineCall> | Uint8Array): string {
    const { error } = this.send(call)[0]!
    if (!error) throw new Error('The call was not rejected')
    return findEtcdErrorName(error.text) ?? error.text
  }

  /** Number of session records in the backend. */
  get records(): number {
    const { backend } = this.bed
    return [...backend.entries('session')].length
  }
}
