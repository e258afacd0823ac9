/** The workload `stm`. */

import { randomBytes, randomInt } from 'node:crypto'
import type { Client } from '../../../client/index.js'
import { bytes } from '../../../client/index.js'
import { Lock } from '../../../client/wire/methods.js'
import { Mutex, Session, stm, type Transaction } from '../../../recipes/internal.js'
import { closeSession, TTL_SECONDS_DEFAULT } from '../commands/lock.js'
import { createKeys } from './keys.js'
import { benchmarkError, type LoadFlags, type Workload } from './run.js'

const LOCK_NAME = 'stmlock'
const ATTEMPTS_MAX = 10_000
const ISOLATIONS = {
  c: 'read-committed',
  r: 'repeatable-reads',
  s: 'serializable',
  ss: 'serializable-snapshot',
} as const

/** The flags of `stm`. */
export interface StmFlags extends LoadFlags {
  readonly isolation: keyof typeof ISOLATIONS
  readonly stmLocker: 'stm' | 'lock-client' | 'lock-rpc'
  readonly keys: number
  readonly keysPerTxn: number
  readonly txnWrPercent: number
  readonly valSize: number
}

/** Measures transactions of the STM recipe, including their retries and locks. */
export const transactions: Workload<StmFlags> = async (run, flags) => {
  const { keys, keysPerTxn, stmLocker } = flags
  if (keysPerTxn > keys)
    throw benchmarkError(`expected --keys-per-txn between 0 and ${keys}, got (${keysPerTxn})`)
  const options = {
    isolation: ISOLATIONS[flags.isolation],
    attemptsMax: ATTEMPTS_MAX,
    markPrefix: false,
  } as const
  const lock = stmLocker === 'lock-rpc' ? lockOnServer : lockInClient
  const sessions: Session[] = []
  try {
    if (stmLocker !== 'stm')
      for (const client of run.clients)
        sessions.push(
          await Session.create(client, { ttlSeconds: TTL_SECONDS_DEFAULT, blockedMsMax: 0 }),
        )
    const measurements = await run.measure(flags, async (client, _, worker) => {
      const unlock = sessions[worker] && (await lock(sessions[worker], client))
      await stm(client, createBody(flags), options).finally(unlock)
    })
    run.report('stm', measurements)
  } finally {
    await Promise.all(sessions.map((session) => closeSession(run.context, session)))
  }
}

function createBody({ keys, keysPerTxn, txnWrPercent, valSize }: StmFlags) {
  const keyAt = createKeys({ keySize: 16, keySpaceSize: keys, sequentialKeys: true })
  const chosen = new Set<number>()
  while (chosen.size < keysPerTxn) chosen.add(randomInt(keys))
  const writes = Math.floor((keysPerTxn * txnWrPercent) / 100)
  return async (transaction: Transaction) => {
    const raw = transaction.withCodec(bytes)
    for (const [i, key] of [...chosen].map(keyAt).entries()) {
      await raw.get(key)
      if (i < writes) raw.put(key, randomBytes(valSize))
    }
  }
}

async function lockInClient(session: Session): Promise<() => Promise<unknown>> {
  const held = await new Mutex(session, LOCK_NAME).acquire()
  return () => held.release()
}

async function lockOnServer(session: Session, client: Client): Promise<() => Promise<unknown>> {
  const { key } = await client.rpc(Lock.lock, {
    name: Buffer.from(LOCK_NAME),
    lease: session.id,
  })
  return () => client.rpc(Lock.unlock, { key })
}
