/** Scenarios for locks and transactional memory with the package etcd3. */

import { Etcd3, type ISTMOptions } from 'etcd3'
import { runClosedLoop, type Scenario, type ScenarioContext } from './scenario.js'
import { pickAccounts } from './transfers.js'

const CALLERS = 10
/** `Isolation.Serializable`, which etcd3 keeps in a `const enum`. */
const SERIALIZABLE: ISTMOptions['isolation'] = 1

/** Same as `uncontendedLock`. */
export const etcd3Lock: Scenario = (context) =>
  onEtcd3(context, (client) =>
    runClosedLoop(context, CALLERS, async (caller) => {
      const lock = await client.lock(`${context.scope}lock/${caller}`).acquire()
      await lock.release()
    }),
  )

/**
 * Same as `transfers`, with the isolation level `Serializable`: etcd3's default level compares with
 * the wrong revision, and fails if the accounts were last written at different times. etcd3 does
 * not report retries.
 */
export const etcd3Transfers =
  (conflicts: number): Scenario =>
  (context) =>
    onEtcd3(context, (client) =>
      runClosedLoop(context, CALLERS, (caller) => {
        const [a, b] = pickAccounts(context.scope, caller, conflicts)
        return client.stm({ isolation: SERIALIZABLE, retries: 1_000 }).transact(async (tx) => {
          const [from, to] = await Promise.all([tx.get(a).number(), tx.get(b).number()])
          await tx.put(a).value((from ?? 0) - 1)
          await tx.put(b).value((to ?? 0) + 1)
        })
      }),
    )

async function onEtcd3<T>(
  { endpoints }: ScenarioContext,
  run: (client: Etcd3) => Promise<T>,
): Promise<T> {
  const client = new Etcd3({ hosts: [...endpoints] })
  try {
    return await run(client)
  } finally {
    client.close()
  }
}
