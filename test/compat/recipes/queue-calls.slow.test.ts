/** Every cell of the queue's table of calls and states, on real servers. */

import { describe, expect, test } from '@jest/globals'
import type { Client, ConclaveError } from '../../../client/index.js'
import { Queue, type QueueItem } from '../../../recipes/index.js'
import {
  CALL_TABLE,
  type ItemCall,
  type ItemState,
} from '../../../recipes/queue/lookup/call-table.js'
import { sampleCases } from '../../support/depth.js'
import { onServers } from './on-servers.js'

const X = { id: 'x', group: 'g' }

const LETTERS: readonly ItemState[] = ['failed', 'dead', 'holding']

/** Each returns whether it has changed something, except for `run`. */
const CALLS: Record<ItemCall, (queue: Queue<string>) => Promise<unknown>> = {
  enqueue: async (queue) => !(await queue.enqueueMany([{ value: 'new', ...X }]))[0]!.duplicate,
  run: (queue) => queue.run('new', X).catch(({ code }: ConclaveError) => code),
  upsert: (queue) => queue.upsert('x', 'new', { group: 'g' }).then(() => true),
  update: (queue) => queue.replace('x', 'new'),
  cancel: (queue) => queue.cancel('x'),
  remove: (queue) => queue.remove('x'),
  purge: async (queue) => (await queue.purge()) === 2,
  'dead.requeue': (queue) => queue.dead.requeue('x'),
  'dead.purge': (queue) => queue.dead.purge('x'),
}

/** Brings the id `x` into a state, and adds `next` to its group. Returns the claimed item. */
async function prepare(queue: Queue<string>, state: ItemState) {
  const ahead = state === 'grouped' || state === 'ready' || state === 'delayed'
  if (ahead) await queue.enqueue('ahead', { group: 'g' })
  if (state !== 'free')
    await queue.enqueue('old', {
      ...X,
      delayMs: state === 'delayed' ? 3_600_000 : 0,
      whenDead: state === 'holding' ? 'hold' : 'continue',
      keepResult: state === 'kept',
    })
  await queue.enqueue('next', { group: 'g' })
  if (state === 'free') return undefined
  const item = await queue.receive()
  if (state === 'cancelling') await queue.cancel('x')
  if (state === 'grouped' || state === 'claimed' || state === 'cancelling') return item
  await (LETTERS.includes(state) ? item.nack({ retry: false }) : finish(item))
  if (state === 'dead' || state === 'holding') {
    const [{ kv }, key] = [queue.client, `${queue.name}/dead/x`]
    await kv.put(key, JSON.stringify({ ...JSON.parse((await kv.get(key))!.text()), diedMs: 0 }))
  }
  while (ahead && (await queue.client.kv.get(`${queue.name}/at/x`))!.text().includes('/group/'));
  return undefined
}

const finish = (item: QueueItem<string>) => item.ack({ result: item.value })

/** Describes the id at a revision, apart from the dispatcher's moves. */
async function describeId(client: Client, name: string, revision: number): Promise<string> {
  const { kvs } = await client.kv.getAll({ prefix: `${name}/` }, { revision })
  const has = (test: RegExp) => kvs.some((kv) => test.test(`${kv.keyString} ${kv.text()}`))
  const marker = kvs.find((kv) => kv.keyString.endsWith('/seen/x'))
  return `${[/at\/x /, /dead\/x /, /"new/, /isCancelled/].map(has)} ${marker?.modRevision}`
}

/** Returns the values that the group must still deliver, if its remaining letter is purged. */
function listExpected(state: ItemState, call: ItemCall): string[] {
  const action = CALL_TABLE[state][call]
  const next = call === 'purge' ? [] : ['next']
  const value = call === 'dead.requeue' ? 'old' : 'new'
  if (action === 'add' || (action === 'revive' && state !== 'holding')) return [...next, value]
  if (action === 'overwrite' || action === 'edit' || action === 'revive') return [value, ...next]
  const stays = ['grouped', 'delayed', 'ready'].includes(state) && action !== 'delete'
  return stays ? ['old', ...next] : next
}

onServers((server) =>
  describe.each(sampleCases(Object.keys(CALL_TABLE) as ItemState[], 3))(
    'for an id that is %s',
    (state) => {
      test.each(Object.keys(CALLS) as ItemCall[])('%s follows the table', async (call) => {
        const [client, name, action] = [
          server.client(),
          `${state}-${call}`,
          CALL_TABLE[state][call],
        ]
        const queue = new Queue<string>(client, name, { ttlSeconds: 60, dedupSeconds: 3_600 })
        const readRevision = async () => (await client.kv.getAll({ prefix: 'none' })).revision
        const claimed = await prepare(queue, state)
        const [from, watchCount] = [await readRevision(), client.metrics().watch.opened]

        let hasReturned = false
        const calling = CALLS[call](queue).finally(() => {
          hasReturned = true
        })
        if (call === 'enqueue' && action === 'refuse')
          await expect(calling).rejects.toMatchObject({ code: 'failed-precondition' })
        else if (call !== 'run') expect(await calling).toBe(action !== undefined)
        while (!hasReturned && client.metrics().watch.opened === watchCount) await readRevision()

        const revisions = Array.from(
          { length: (await readRevision()) - from + 1 },
          (_, i) => from + i,
        )
        const versions = new Set(
          await Promise.all(revisions.map((one) => describeId(client, name, one))),
        )
        const isSame =
          !action ||
          action === 'await' ||
          action === 'refuse' ||
          (action === 'abort' && state === 'cancelling')
        expect(versions.size).toBe(isSame ? 1 : 2)

        if (claimed) await finish(claimed)
        expect(claimed?.signal.aborted ?? false).toBe(action === 'abort' || state === 'cancelling')
        const wasLetter = LETTERS.includes(state)
        expect(await queue.dead.purge('x')).toBe(wasLetter && isSame)
        await queue.changeDelay('x', 0)
        for (const value of listExpected(state, call)) {
          const item = await queue.receive()
          expect(item).toMatchObject({ value, group: 'g', attempt: 1 })
          await finish(item)
        }
        expect(await queue.length()).toBe(0)
        const awaited = wasLetter ? 'item-failed' : 'old'
        if (call === 'run')
          expect(await calling).toBe(
            action === 'refuse' ? 'failed-precondition' : action === 'await' ? awaited : 'new',
          )
        if (action === 'delete' || action === 'abort') expect(await CALLS.enqueue(queue)).toBe(true)
        await queue.close()
      })
    },
  ),
)
