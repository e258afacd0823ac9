/** The context in which a client command runs: its flags, a client, printers and the terminal. */

import type { Readable } from 'node:stream'
import type { Command } from 'commander'
import type { Client } from '../../client/index.js'
import { unsupportedFormat } from './cli-error.js'
import { createClient } from './connection/create-client.js'
import { isPasswordMissing } from './connection/credentials.js'
import { findEndpoints } from './connection/find-endpoints.js'
import type { GlobalOptions } from './flags/global-options.js'
import { promptForPassword } from './input/password-input.js'
import { createFieldsPrinter } from './output/fields.js'
import { createJsonPrinter } from './output/json.js'
import {
  createJsonMembershipPrinter,
  type MembershipPrinter,
  simpleMembershipPrinter,
} from './output/membership.js'
import {
  type ClusterPrinter,
  EncodedMessage,
  type Line,
  type OutputStyle,
  type Printer,
} from './output/output.js'
import { protobufPrinter } from './output/protobuf.js'
import { createSimplePrinter } from './output/simple.js'
import { createTablePrinter } from './output/table.js'

/** Standard streams and environment. `process` in production. */
export interface Terminal {
  readonly stdin: Readable
  readonly stdout: NodeJS.WritableStream
  readonly stderr: NodeJS.WritableStream
  readonly env: NodeJS.ProcessEnv
}

/** The context of one command. */
export class CliContext {
  readonly terminal: Terminal
  /** Words after `--`. Undefined if the command line has no `--`. */
  readonly afterDashes: readonly string[] | undefined
  #options: GlobalOptions
  #client: Client | undefined
  #isClosed = false

  constructor(
    options: GlobalOptions,
    terminal: Terminal,
    afterDashes: readonly string[] | undefined,
  ) {
    this.#options = options
    this.terminal = terminal
    this.afterDashes = afterDashes
  }

  /** The global flags. */
  get options(): GlobalOptions {
    return this.#options
  }

  /** Prompts for the password of `--user` if the flags have none. Call it before {@link client}. */
  async askForMissingPassword(): Promise<void> {
    if (!isPasswordMissing(this.#options)) return
    const password = await promptForPassword(this.terminal, 'Password: ')
    this.#options = { ...this.#options, password }
  }

  /** Looks up the endpoints of `--discovery-srv`, then prompts for a missing password. */
  async prepareConnection(): Promise<void> {
    this.#options = { ...this.#options, endpoints: await findEndpoints(this.#options) }
    await this.askForMissingPassword()
  }

  /** Details of the output, from `--output-version` and `--hex`. */
  get style(): OutputStyle {
    const isCurrent = this.options.outputVersion === '3.7'
    return { isCurrent, hasHexIds: isCurrent && this.options.hex === true }
  }

  /** Client for `--endpoints`, created on first use. */
  get client(): Client {
    this.#client ??= createClient(this.options)
    return this.#client
  }

  /**
   * Printer for `--write-out`. Commands get it before they send a request, so that nothing changes
   * if the format is not supported.
   *
   * @throws {CliError} if the format is not supported.
   */
  get printer(): Printer {
    const { writeOut, hex = false } = this.options
    if (writeOut === 'simple') return createSimplePrinter(hex, this.style)
    if (writeOut === 'fields') return createFieldsPrinter(this.style)
    if (writeOut === 'json') return createJsonPrinter(this.style)
    if (writeOut === 'protobuf') return protobufPrinter
    throw unsupportedFormat(writeOut)
  }

  /** Like {@link printer}, for lists of members and endpoints. */
  get clusterPrinter(): ClusterPrinter {
    return this.options.writeOut === 'table' ? createTablePrinter(this.style) : this.printer
  }

  /** Like {@link printer}, for membership changes. */
  get membershipPrinter(): MembershipPrinter {
    const { writeOut } = this.options
    if (writeOut === 'simple') return simpleMembershipPrinter
    if (writeOut === 'json') return createJsonMembershipPrinter(this.style)
    if (writeOut === 'protobuf') return protobufPrinter
    throw unsupportedFormat(writeOut)
  }

  /** Writes lines to standard output. */
  print(lines: readonly Line[]): void {
    this.#write(this.terminal.stdout, lines)
  }

  /** Writes lines to standard error. */
  printError(lines: readonly Line[]): void {
    this.#write(this.terminal.stderr, lines)
  }

  /** Reads standard input to its end. */
  async readInput(): Promise<Buffer> {
    const parts: Buffer[] = []
    for await (const part of this.terminal.stdin) parts.push(Buffer.from(part))
    return Buffer.concat(parts)
  }

  /** Whether {@link close} has been called. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Closes the client. */
  close(): void {
    this.#isClosed = true
    this.#client?.close()
  }

  #write(stream: NodeJS.WritableStream, lines: readonly Line[]): void {
    if (lines.length === 0) return
    stream.write(Buffer.concat(lines.flatMap(toBytes)))
  }
}

function toBytes(line: Line): Uint8Array[] {
  if (typeof line === 'string') return [Buffer.from(`${line}\n`)]
  return line instanceof EncodedMessage ? [line] : [line, Buffer.from('\n')]
}

/** Runs a command. Resolves with its exit code; undefined means success. */
export type Action<Options> = (
  context: CliContext,
  args: readonly string[],
  options: Options,
) => Promise<number | undefined>

/**
 * Creates the handler that runs an action with the parsed command line. The handler first looks
 * up `--discovery-srv` and prompts for a missing password of `--user`, unless `skipsPrompt` is set.
 */
export type Runner = <Options>(
  action: Action<Options>,
  settings?: { readonly skipsPrompt: boolean },
) => (words: string[], flags: unknown, command: Command) => Promise<void>
