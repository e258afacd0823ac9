/** `conclave make-mirror`: checks the flags, connects both clusters and reports the progress. */

import { type Client, ConclaveError } from '../../../client/index.js'
import { Cluster } from '../../../client/wire/methods.js'
import { quote } from '../../../server/config/go-values.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { createClient } from '../../core/connection/create-client.js'
import { isPasswordMissing } from '../../core/connection/credentials.js'
import type { GlobalOptions } from '../../core/flags/global-options.js'
import { promptForPassword } from '../../core/input/password-input.js'
import { createInterruptSignal } from '../../core/interruption.js'
import { withProgress } from '../../core/output/progress.js'
import { Mirror, type MirrorOptions } from './mirror.js'

const REPORT_INTERVAL_MS = 30_000

/** The flags of `make-mirror`. */
export interface MirrorFlags {
  readonly prefix?: string
  readonly rev: number
  readonly maxTxnOps: number
  readonly destPrefix?: string
  readonly noDestPrefix?: boolean
  readonly destCacert?: string
  readonly destCert?: string
  readonly destKey?: string
  readonly destInsecureTransport: boolean
  readonly destUser?: string
  readonly destPassword?: string
}

/** Mirrors keys until it is interrupted or fails. */
export const makeMirror: Action<MirrorFlags> = async (context, args, flags) => {
  if (args.length !== 1) throw badArguments('make-mirror takes one destination argument')
  if (flags.noDestPrefix && flags.destPrefix)
    throw badArguments(
      '`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one',
    )
  const { prefix = '', rev, maxTxnOps } = flags
  const destPrefix = flags.noDestPrefix ? '' : flags.destPrefix || prefix
  const source = context.client
  const destination = await connectDestination(context, args, flags)
  const finished = new AbortController()
  const signal = createInterruptSignal(finished.signal)
  const options = { source, destination, prefix, destPrefix, maxTxnOps, signal }
  const mirror = new Mirror(options)
  const timer = setInterval(() => context.print([`${mirror.count}`]), REPORT_INTERVAL_MS)
  const copy = () =>
    withProgress(context.terminal, { label: 'Copying keys' }, (progress) => mirror.copy(progress))
  try {
    await checkForLoop(context, options)
    await mirror.follow(rev > 1 ? rev : (await copy()) + 1)
  } catch (error) {
    if (error instanceof ConclaveError && error.code === 'compacted') {
      mirror.nextRevision = 0
      throw new CliError(ExitCode.ERROR, 'etcdserver: mvcc: required revision has been compacted')
    }
    if (!signal.aborted) throw error
  } finally {
    if (mirror.nextRevision > 0)
      context.printError([`The mirror has stopped. To continue, use --rev ${mirror.nextRevision}.`])
    clearInterval(timer)
    finished.abort()
    destination.close()
  }
  return ExitCode.INTERRUPTED
}

/** Only the timeouts are shared: the source's credentials must not reach the destination. */
async function connectDestination(
  context: CliContext,
  endpoints: readonly string[],
  flags: MirrorFlags,
): Promise<Client> {
  const { writeOut, dialTimeout, commandTimeout } = context.options
  const options: GlobalOptions = {
    endpoints,
    writeOut,
    dialTimeout,
    commandTimeout,
    insecureTransport: flags.destInsecureTransport,
    user: flags.destUser ?? '',
    password: flags.destPassword ?? '',
    ...(flags.destCacert && { cacert: flags.destCacert }),
    ...(flags.destCert && { cert: flags.destCert }),
    ...(flags.destKey && { key: flags.destKey }),
  }
  if (!isPasswordMissing(options)) return createClient(options)
  const password = await promptForPassword(context.terminal, 'Destination Password: ')
  return createClient({ ...options, password })
}

async function checkForLoop(context: CliContext, options: MirrorOptions): Promise<void> {
  const { source, destination, prefix, destPrefix } = options
  if (!destPrefix.startsWith(prefix)) return
  const problem = `the mirror would copy its own writes forever: use a --dest-prefix outside ${quote(prefix)}`
  if (source.endpoints.includes(destination.endpoints[0]!))
    throw badArguments(`the destination is the source, so ${problem}`)
  const readId = async (client: Client) =>
    (await client.rpc(Cluster.memberList, {}, { intent: 'read' })).header?.clusterId
  // Separate clusters with the same peer URLs and token also have the same ID.
  if ((await readId(source)) === (await readId(destination)))
    context.printError([
      `Warning: both sides have the same cluster ID. If they are one cluster, ${problem}`,
    ])
}
