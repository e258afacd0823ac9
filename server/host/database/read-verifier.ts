/** Compares what an open database returns with what was written to it. */

import { type Checksums, describeMismatch } from './checksums.js'
import type { DatabaseWrite } from './database.js'

/** A batch that is being committed. */
export interface PendingCommit {
  readonly checksums: Checksums
  /** Must be written with the batch. */
  readonly seal: Buffer
}

/** The checksums of a database, through its commits. A reader may see a commit before it is reported. */
export class ReadVerifier {
  readonly #fail: (detail: string) => never
  #committed: Checksums
  readonly #pending: PendingCommit[] = []

  /** @param fail reports damage, and throws. */
  constructor(checksums: Checksums, fail: (detail: string) => never) {
    this.#committed = checksums
    this.#fail = fail
  }

  get hasPendingCommits(): boolean {
    return this.#pending.length > 0
  }

  /** Call it before a batch is passed to the database. */
  beginCommit(batch: readonly DatabaseWrite[], transaction: number): PendingCommit {
    const checksums = (this.#pending.at(-1)?.checksums ?? this.#committed).apply(batch)
    const commit = { checksums, seal: checksums.encodeSeal(transaction) }
    this.#pending.push(commit)
    return commit
  }

  endCommit(commit: PendingCommit): void {
    const count = this.#pending.indexOf(commit) + 1
    if (this.#pending.splice(0, count).length > 0) this.#committed = commit.checksums
  }

  /** Returns the checksums for a read transaction. @param readSeal reads in that transaction. */
  select(readSeal: () => Uint8Array | undefined): Checksums {
    const seen = this.hasPendingCommits ? readSeal() : undefined
    return (
      (seen && this.#pending.findLast(({ seal }) => seal.equals(seen)))?.checksums ??
      this.#committed
    )
  }

  /** Returns the result of a read. @param checksums Default: any that a reader can see now. */
  verify<T extends Uint8Array | undefined>(
    table: string,
    key: string,
    value: T,
    checksums?: Checksums,
  ): T {
    const isRight =
      (checksums ?? this.#committed).matches(table, key, value) ||
      (!checksums && this.#pending.some((one) => one.checksums.matches(table, key, value)))
    return isRight ? value : this.#fail(describeMismatch(table))
  }
}
