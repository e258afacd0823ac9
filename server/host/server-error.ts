/** Converts what a server throws into the errors that the package promises to its users. */

import { ConclaveError, type ErrorCode } from '../../client/errors.js'
import { messageOf } from '../../client/thrown-value.js'

/** Creates the error for an option out of range, with the code `CONFIG_INVALID`. */
export function outOfRange(message: string): ConclaveError {
  return new ConclaveError('CONFIG_INVALID', message)
}

/**
 * Returns a `ConclaveError` with the same message. An error of the system keeps its code and its
 * fields, such as `syscall`.
 *
 * @param fallback the code if neither the error nor its cause has one.
 */
export function toServerError(thrown: unknown, fallback: ErrorCode = 'internal'): ConclaveError {
  if (thrown instanceof ConclaveError) return thrown
  const { code, cause, errno, syscall, path, dest } = Object(thrown)
  const known = [code, cause?.code].find((each) => /^[A-Z][A-Z\d_]+$/.test(each))
  const error = new ConclaveError(known ?? fallback, messageOf(thrown), { cause: cause ?? thrown })
  for (const [field, value] of Object.entries({ errno, syscall, path, dest }))
    if (value !== undefined) Object.assign(error, { [field]: value })
  return error
}

/** Throws the result of {@link toServerError}. For `promise.catch`. */
export function throwServerError(thrown: unknown): never {
  throw toServerError(thrown)
}
