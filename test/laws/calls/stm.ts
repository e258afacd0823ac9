/** `stm`, and the calls of its transactions. Each of those runs in an `stm` of its own. */

import { json } from '../../../client/index.js'
import { stm, type Transaction } from '../../../recipes/index.js'
import { type Call, rows } from '../row.js'
import type { Scene } from '../scene.js'

const putKeys = (s: Scene) =>
  Promise.all([s.name, ...s.ids].map((key) => s.other.keyspace.kv.put(key, '{"stock":1}')))
const readKey = async (c: Call, key: string) => (await c.other.keyspace.kv.get(key))?.json()
const run = (c: Call, body: (tx: Transaction) => unknown) => stm(c.keyspace, body, c.options)

const readShared = (_: unknown, c: Call) => readKey(c, c.name)
const readOwn = (_: unknown, c: Call) => readKey(c, c.id)

export const STM_ROWS = [
  ...rows('', 'writes timeoutMsIfSet edit input', putKeys, readShared, {
    stm: (_, c) => run(c, async (tx) => tx.put(c.name, await c.callback(await tx.get(c.name)))),
  }),
  ...rows('Transaction', 'reads timeoutMsIfSet', putKeys, {
    get: (_, c) => run(c, (tx) => tx.get(c.id)),
    getAll: (_, c) => run(c, (tx) => tx.getAll(c.name)),
    rev: (_, c) => run(c, (tx) => tx.rev(c.id)),
    withCodec: (_, c) => run(c, (tx) => tx.withCodec(json()).get(c.id)),
  }),
  ...rows('Transaction', 'writes timeoutMsIfSet input', putKeys, readOwn, {
    put: (_, c) => run(c, (tx) => tx.put(c.id, c.value)),
  }),
  ...rows('Transaction', 'writes timeoutMsIfSet', putKeys, {
    delete: (_, c) => run(c, (tx) => tx.delete(c.id)),
  }),
]
