/** Errors that end a client command, with one line on stderr and one of etcdctl's exit codes. */

import { ConclaveError } from '../../client/errors.js'
import { findEtcdErrorName } from '../../client/wire/etcd-errors.js'
import { formatStatus, Status } from '../../client/wire/status.js'

/** etcdctl's exit codes. */
export const ExitCode = {
  SUCCESS: 0,
  /** The command failed, or a flag cannot be parsed. */
  ERROR: 1,
  BAD_CONNECTION: 2,
  /** Invalid standard input of `txn` or `watch -i`. */
  INVALID_INPUT: 3,
  /** A flag has a value that is not supported, such as an unknown output format. */
  BAD_FEATURE: 4,
  INTERRUPTED: 5,
  /** etcdctl reports every failure to save a snapshot as an interruption, even a wrong endpoint. */
  SNAPSHOT_NOT_SAVED: 5,
  /** `lock --wait` found the lock held. Not from etcdctl: `EX_TEMPFAIL` of sysexits.h. */
  LOCK_BUSY: 75,
  BAD_ARGUMENTS: 128,
} as const

/** Ends a command with an exit code, after `Error: ` and the message on stderr. */
export class CliError extends Error {
  constructor(
    readonly exitCode: number,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options)
  }
}

/** Creates the error for a wrong number or combination of arguments. */
export function badArguments(message: string): CliError {
  return new CliError(ExitCode.BAD_ARGUMENTS, message)
}

/** Creates the error for a value of `--write-out` that the command does not support. */
export function unsupportedFormat(format: string): CliError {
  const isKnown = ['table', 'fields', 'protobuf'].includes(format)
  const message = isKnown ? `${format} not supported as output format` : 'unsupported output format'
  return new CliError(ExitCode.BAD_FEATURE, message)
}

/** Whether the server has rejected the name and password. etcdctl exits with code 2 for this. */
export function isLoginFailure({ etcd }: ConclaveError): boolean {
  return /^(etcdserver|auth): authentication failed/.test(etcd?.text ?? '')
}

/** Converts an error from the client. Rethrows errors of any other kind. */
export function toCliError(error: unknown, exitCode: number = ExitCode.ERROR): CliError {
  if (error instanceof CliError) return error
  if (!(error instanceof ConclaveError)) throw error
  return new CliError(
    isLoginFailure(error) ? ExitCode.BAD_CONNECTION : exitCode,
    formatError(error),
  )
}

/** Formats an error with etcdctl's text, followed by details where that text is vague. */
export function formatError(error: ConclaveError): string {
  const { code, etcd, message } = error
  if (code === 'cancelled') return 'context canceled'
  if (etcd !== undefined && findEtcdErrorName(etcd.text) !== undefined) return etcd.text
  const isTimeout = code === 'deadline-exceeded' || error.timeoutReason === 'unavailable'
  if (isTimeout || etcd?.status === Status.DEADLINE_EXCEEDED)
    return withDetail('context deadline exceeded', etcd?.text)
  if (etcd === undefined) return message
  // If no endpoint responds, etcdctl retries until its deadline, and then prints this text.
  if (etcd.status === Status.UNAVAILABLE) return withDetail('context deadline exceeded', etcd.text)
  return formatRpcError(etcd)
}

/** Formats a gRPC status and its text the way Go does. */
export function formatRpcError({ status, text }: NonNullable<ConclaveError['etcd']>): string {
  return `rpc error: code = ${formatStatus(status)} desc = ${text}`
}

function withDetail(text: string, detail: string | undefined): string {
  return detail === undefined || detail === '' ? text : `${text} (${detail})`
}
