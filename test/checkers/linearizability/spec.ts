/** The sequential behavior of an object, in the form that the linearizability checker uses. */

/** A call to the object, as recorded by its caller. */
export interface TimedCall<Input, Output> {
  /** Identifies the call in messages. */
  readonly id: number
  readonly input: Input
  /** Undefined if the outcome is unknown; the call may have had no effect. */
  readonly output: Output | undefined
  /** Position of the start in the common order of all starts and ends. */
  readonly began: number
  /** Position of the end; ignored for a call without an output. */
  readonly ended: number
}

/** The sequential behavior of an object. States are immutable. */
export interface SequentialSpec<State, Input, Output> {
  init(): State
  /**
   * Returns the possible states after the call: none if the object cannot return this output,
   * several if the outcome is not determined.
   *
   * @param output the observed output; undefined allows any output.
   */
  step(state: State, input: Input, output: Output | undefined): readonly State[]
  equals(a: State, b: State): boolean
  /** Returns an integer that is equal for equal states. */
  hash(state: State): number
  /**
   * Returns the partition of a call. Partitions are checked independently. Default: one partition.
   */
  partition?(input: Input): string
  /** Formats a call on one line. */
  describe?(input: Input, output: Output | undefined): string
}
