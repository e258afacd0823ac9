/** `conclave check datascale`: measures the memory that a member needs for a number of keys. */

import { toTlsOptions } from '../../../client/connection/tls-settings.js'
import { parseAddress } from '../../../client/host/grpc/address.js'
import { getText } from '../../../client/host/http/http-get.js'
import { silentLog } from '../../../client/host/log.js'
import type { CliContext } from '../../core/cli-context.js'
import { CliError, ExitCode } from '../../core/cli-error.js'
import { readTlsOptions } from '../../core/connection/create-client.js'
import { type CheckFlags, cleanUp, formatFailures, prepareCheck, writeKeys } from './check-load.js'

const METRIC = 'process_resident_memory_bytes'
const METRICS_BYTES_MAX = 16 * 2 ** 20

/** Runs the check. Returns the exit code. */
export async function checkDatascale(context: CliContext, flags: CheckFlags): Promise<number> {
  const { clients, keys } = await prepareCheck(context, flags)
  const bytesBefore = await readMemory(context, 'before')
  context.print([
    `Start data scale check for work load [${keys} key-value pairs, 1024 bytes per key-value, ${clients} concurrent clients].`,
  ])
  let failures: string[]
  let bytes: number
  try {
    const writes = { clients, total: keys, keyBytes: 512, valueBytes: 512 }
    failures = formatFailures(await writeKeys(context, flags.prefix, writes))
    bytes = (await readMemory(context, 'after')) - bytesBefore
  } finally {
    await cleanUp(context, flags)
  }
  context.print(failures)
  if (failures.length > 0) return ExitCode.ERROR
  context.print([`PASS: Approximate system memory used : ${(bytes / 2 ** 20).toFixed(2)} MB.`])
  return ExitCode.SUCCESS
}

async function readMemory(context: CliContext, when: 'before' | 'after'): Promise<number> {
  const { client, options } = context
  const endpoint = client.endpoints[0]!
  try {
    const tls = toTlsOptions(
      parseAddress(endpoint).secure && (readTlsOptions(options) ?? true),
      silentLog,
    )
    const signal = AbortSignal.timeout(Math.ceil(options.commandTimeout))
    const metrics = await getText(endpoint, '/metrics', tls, signal, METRICS_BYTES_MAX)
    const bytes = Number(new RegExp(`^${METRIC} (\\S+)`, 'm').exec(metrics)?.[1])
    if (bytes > 0) return bytes
    throw new Error(`${endpoint}/metrics: the response has no ${METRIC}`)
  } catch (error) {
    context.print([`FAIL: Could not read ${METRIC} ${when} the put operations.`])
    throw new CliError(ExitCode.ERROR, (error as Error).message)
  }
}
