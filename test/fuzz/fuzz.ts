/**
 * The fuzzing loop: runs the corpus first, then random cases until the budget is used up or one
 * fails.
 *
 * Case `n` in a run with seed `s` is generated from the seed `s + n` alone, so one number is enough
 * to reproduce a failing case, as long as the corpus is the same. The failing case is also stored
 * in a file.
 */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { SeededRandom } from '../support/random.js'
import type { FuzzTarget, Json } from './target.js'

/**
 * Directory of the stored cases, with one subdirectory per target. Relative to the root of the
 * repository, where the fuzzer must be run.
 */
export const CORPUS_DIRECTORY = 'test/fuzz/corpus'

/** Limits of a run. */
export interface Budget {
  /** Maximum number of random cases. */
  readonly cases: number
  /** Called before each case; return true to stop. */
  readonly isOver?: () => boolean
}

/** A failed case. */
export interface Failure {
  readonly target: string
  /** A file in the corpus, or the seed of the case. */
  readonly origin: string
  readonly input: Json
  readonly error: Error
}

/** Result of a run. */
export interface FuzzResult {
  /** Number of cases including the corpus. */
  readonly cases: number
  readonly failure: Failure | undefined
}

/** A file in a corpus. */
export interface CorpusCase {
  readonly file: string
  readonly input: Json
}

/** Reads the corpus of a target, sorted by file name; empty if there is none. */
export function readCorpus(target: string): CorpusCase[] {
  const directory = join(CORPUS_DIRECTORY, target)
  let names: string[]
  try {
    names = readdirSync(directory)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
  return names
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => ({ file: join(directory, name), input: readCase(join(directory, name)) }))
}

/** Reads a case from a file. */
export function readCase(file: string): Json {
  return JSON.parse(readFileSync(file, 'utf8')) as Json
}

/** Stores a failed case. @returns the path of the file. */
export function saveCase(target: string, origin: string, input: Json): string {
  const directory = join(CORPUS_DIRECTORY, target)
  mkdirSync(directory, { recursive: true })
  const file = join(directory, `failed-${origin.replace(/\W+/g, '-')}.json`)
  writeFileSync(file, `${JSON.stringify(input, undefined, 2)}\n`)
  return file
}

/**
 * Runs the corpus and then random cases. Does not close the target.
 *
 * @param onCase called before each case with its origin, to detect hangs.
 */
export async function fuzz(
  target: FuzzTarget,
  seed: number,
  budget: Budget,
  onCase: (origin: string) => void = () => {},
): Promise<FuzzResult> {
  const corpus = readCorpus(target.name)
  const known = corpus.map(({ input }) => input)
  let cases = 0
  const attempt = async (origin: string, make: () => Json): Promise<Failure | undefined> => {
    onCase(origin)
    cases++
    const input = make()
    try {
      await target.run(input)
      return undefined
    } catch (error) {
      const reason = error instanceof Error ? error : new Error(String(error))
      return { target: target.name, origin, input, error: reason }
    }
  }
  for (const { file, input } of corpus) {
    const failure = await attempt(file, () => input)
    if (failure !== undefined) return { cases, failure }
  }
  for (let n = 0; n < budget.cases && !budget.isOver?.(); n++) {
    const draw = () => target.draw(new SeededRandom(seed + n), known)
    const failure = await attempt(`seed ${seed + n}`, draw)
    if (failure !== undefined) return { cases, failure }
  }
  return { cases, failure: undefined }
}
