/** `conclave lock`: holds a lock until it is interrupted, or while a command runs. */

import type { ConclaveError } from '../../../client/errors.js'
import { KV } from '../../../client/wire/methods.js'
import { describeHolder, hasCode, type Lock, Mutex, Session } from '../../../recipes/internal.js'
import type { Action, CliContext } from '../../core/cli-context.js'
import { badArguments, CliError, ExitCode } from '../../core/cli-error.js'
import { createInterruptSignal, waitForAnyAbort } from '../../core/interruption.js'
import { runLockedCommand } from './locked-command.js'

/** TTL that etcdctl uses when `--ttl` is 0 or negative, in seconds. */
export const TTL_SECONDS_DEFAULT = 60

interface LockFlags {
  /** In seconds. */
  readonly ttl?: number
  /** In milliseconds. Default: no limit. */
  readonly wait?: number
}

/**
 * Runs `lock`. Uses the same keys as etcdctl, so that a lock held by one tool also excludes the
 * other.
 *
 * A command gets the lock's key in ETCD_LOCK_KEY and the fencing token in ETCD_LOCK_REV. `lock`
 * exits with the command's exit code. {@link runLockedCommand} says which signals the command gets.
 */
export const lock: Action<LockFlags> = async (context, args, { ttl = 10, wait }) => {
  const [name, ...command] = args
  if (name === undefined)
    throw badArguments('lock takes a lock name argument and an optional command to execute')
  const { printer } = context
  const interrupted = createInterruptSignal()
  const session = await Session.create(context.client, {
    blockedMsMax: 0,
    ttlSeconds: ttl > 0 ? ttl : TTL_SECONDS_DEFAULT,
    signal: interrupted,
  })
  session.isQuiet = true
  try {
    const held = await new Mutex(session, name)
      .acquire({ signal: interrupted, waitMs: wait })
      .catch((error) => {
        throw hasCode(error, 'busy') ? createBusyError(name, error) : error
      })
    if (command.length > 0) return await runCommandWithLock(held, command, session.ttlSeconds)
    const request = { key: Buffer.from(held.key) }
    const response = await context.client.rpc(KV.range, request, { intent: 'read' })
    // Leave out the value: this client stores the owner's name in it, but etcdctl stores nothing.
    const kvs = response.kvs.map((kv) => ({ ...kv, value: new Uint8Array() }))
    context.print(printer.get({ ...response, kvs }))
    await waitForAnyAbort(interrupted, held.signal)
    if (held.signal.aborted) throw createExpiredError()
    return ExitCode.SUCCESS
  } finally {
    await closeSession(context, session)
  }
}

async function runCommandWithLock(
  held: Lock,
  command: readonly string[],
  ttlSeconds: number,
): Promise<number> {
  const env = { ETCD_LOCK_KEY: held.key, ETCD_LOCK_REV: `${held.fencingToken}` }
  const code = await runLockedCommand(command, env, held.signal, ttlSeconds).catch((error) => {
    throw held.signal.aborted ? createExpiredError() : error
  })
  if (held.signal.aborted) throw createExpiredError()
  if (code !== 0) throw new CliError(code, `exit status ${code}`)
  return ExitCode.SUCCESS
}

function createBusyError(name: string, { heldBy }: ConclaveError): CliError {
  const message = `The lock '${name}' did not become free within --wait.${describeHolder(heldBy)}`
  return new CliError(ExitCode.LOCK_BUSY, message)
}

function createExpiredError(): CliError {
  return new CliError(ExitCode.ERROR, 'session expired')
}

/** Revokes the session's lease, which deletes its keys. Prints a warning if that fails. */
export async function closeSession(context: CliContext, session: Session): Promise<void> {
  try {
    await session.close()
  } catch (error) {
    context.printError([`Warning: could not revoke the lease: ${(error as Error).message}`])
  }
}
