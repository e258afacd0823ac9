/** `conclave make-mirror` between two clusters. */

import { expect, test } from '@jest/globals'
import type { Client } from '../../client/index.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { run, start, startMember } from '../support/processes/tool-commands.js'

const waitForKey = (client: Client, key: string) =>
  waitFor(key, async () => (await client.kv.get(key)) !== null)
const listKeys = async (client: Client) =>
  (await client.kv.getAll({ all: true })).kvs.map((kv) => kv.keyString)

test.each([
  ['--rev=0', 'é/'],
  ['--dest-prefix=b/', 'b/'],
  ['--no-dest-prefix', ''],
])('copies, follows and continues with %s', async (flag, prefix) => {
  const [from, to] = [await startMember(), await startMember({ maxTxnOps: 2 })]
  for (const key of ['é/1', 'é/2', 'é/3', 'other'])
    await from.client.kv.put(key, 'x'.repeat(900_000))
  const line = `make-mirror --prefix=é/ --max-txn-ops=2 ${flag} ${to.url}`
  const mirror = start(from.url, line)
  await waitForKey(to.client, `${prefix}3`)
  expect(await listKeys(to.client)).toEqual([1, 2, 3].map((n) => prefix + n))
  await from.client.kv.delete({ prefix: 'é/' })
  await from.client.kv.put('é/4', 'four')
  await waitForKey(to.client, `${prefix}4`)
  expect(await listKeys(to.client)).toEqual([`${prefix}4`])
  const [rev] = /--rev \d+/.exec((await mirror.interrupt()).stderr)!
  await from.client.kv.delete('é/4')
  await from.client.kv.put('é/5', 'five')
  start(from.url, `${line} ${rev}`)
  await waitForKey(to.client, `${prefix}5`)
  expect(await listKeys(to.client)).toEqual([`${prefix}5`])
  expect((await to.client.kv.get(`${prefix}5`))?.text()).toBe('five')
})

test('rejects invalid arguments, a loop and a compacted revision', async () => {
  const { url, client } = await startMember()
  for (const rest of ['', ` ${url}`, ` ${url} --prefix=a --dest-prefix=b --no-dest-prefix`])
    expect((await run(url, `make-mirror${rest}`)).code).toBe(128)
  for (const value of 'abc') await client.kv.put('a', value)
  await client.kv.compact(4)
  expect(await run(url, `make-mirror ${url} --prefix=a --dest-prefix=b --rev=2`)).toMatchObject({
    code: 1,
    stderr: 'Error: etcdserver: mvcc: required revision has been compacted\n',
  })
})
