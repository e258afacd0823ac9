/** Errors of the process manager. */

import { CliError, ExitCode } from '../../core/cli-error.js'

/** Creates an error that ends `conclave proc` with exit code 1, like every error of goreman. */
export function procError(message: string): CliError {
  return new CliError(ExitCode.ERROR, message)
}

/** Adds the path to the errors of a function that reads a file. */
export async function withPath<T>(path: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read()
  } catch (error) {
    throw procError(`cannot read ${path}: ${(error as Error).message}`)
  }
}
