/** Calls a method of the Auth service and prints the response in the format of `--write-out`. */

import type { Init } from '../../../client/wire/codec.js'
import type { ResponseHeader } from '../../../client/wire/generated/rpc.js'
import type { Method } from '../../../client/wire/method.js'
import type { CliContext } from '../../core/cli-context.js'
import { ExitCode, unsupportedFormat } from '../../core/cli-error.js'
import { formatHeader } from '../../core/output/fields.js'
import { headerJson, type Json, omitEmptyFields, toJson } from '../../core/output/json.js'
import type { Line } from '../../core/output/output.js'

interface AuthResponse {
  readonly header?: ResponseHeader | undefined
}

/** How to print a response. `json` and `fields` return the part after the header. */
export interface AuthOutput<Response> {
  simple(response: Response): Line[]
  json(response: Response): { readonly [name: string]: Json | undefined }
  /** Undefined if etcdctl does not support this format for the response. */
  readonly fields?: (response: Response) => Line[]
}

/** Sends a read and prints the response. @throws {CliError} if the format is not supported. */
export async function printAuthRead<Request, Response extends AuthResponse>(
  context: CliContext,
  method: Method<Request, Response, 'unary'>,
  request: Init<Request>,
  output: AuthOutput<Response>,
): Promise<number> {
  const print = choosePrinter(context, method, output)
  print(await context.client.rpc(method, request, { intent: 'read' }))
  return ExitCode.SUCCESS
}

/**
 * Sends a change and prints the response.
 *
 * @param confirmation the output in the format `simple`.
 * @throws {CliError} if the format is not supported. Nothing has changed in that case.
 */
export async function printAuthChange<Request, Response extends AuthResponse>(
  context: CliContext,
  method: Method<Request, Response, 'unary'>,
  request: Init<Request>,
  confirmation: Line,
): Promise<number> {
  const output = { simple: () => [confirmation], json: () => ({}), fields: () => [] }
  const print = choosePrinter(context, method, output)
  print(await context.client.rpc(method, request))
  return ExitCode.SUCCESS
}

function choosePrinter<Request, Response extends AuthResponse>(
  context: CliContext,
  method: Method<Request, Response, 'unary'>,
  { simple, json, fields }: AuthOutput<Response>,
): (response: Response) => void {
  const { writeOut, hex } = context.options
  if (writeOut === 'simple') return (response) => context.print(simple(response))
  if (writeOut === 'json')
    return (response) =>
      context.print([
        toJson({ header: headerJson(response.header), ...omitEmptyFields(json(response)) }),
      ])
  if (writeOut === 'fields' && fields !== undefined)
    return (response) => context.print([...formatHeader(response.header, hex), ...fields(response)])
  if (writeOut === 'protobuf')
    return (response) =>
      context.terminal.stdout.write(method.response.encode(response as Init<Response>).finish())
  throw unsupportedFormat(writeOut)
}
