/**
 * Interface of the fuzz targets, which generate cases and check them.
 *
 * A case is plain JSON, so that a failed one can be stored, read and reduced by hand. Bytes are
 * hexadecimal text.
 */

import type { SeededRandom } from '../support/random.js'

/** Any JSON value. */
export type Json =
  null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json | undefined }

/** A fuzz target. */
export interface FuzzTarget {
  readonly name: string
  /** One line: the input, and what must hold. */
  readonly about: string
  /** Generates a new case, or changes a known one. `known` may be empty. */
  draw(random: SeededRandom, known: readonly Json[]): Json
  /** Runs a case. @throws {Error} if the check failed. */
  run(input: Json): void | Promise<void>
  /** Releases what the target keeps between cases. */
  close?(): Promise<void>
}

/** Defines a target with typed cases. Cases from files are not validated. */
export function defineTarget<Case extends Json>(target: {
  readonly name: string
  readonly about: string
  draw(random: SeededRandom, known: readonly Case[]): Case
  run(input: Case): void | Promise<void>
  close?(): Promise<void>
}): FuzzTarget {
  return target as unknown as FuzzTarget
}
