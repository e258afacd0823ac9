/** Secrets that a release has stored are hidden, also in a record that this version wrote first. */

import { expect, test } from '@jest/globals'
import type { Coordinator } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { describeReleased, LAST_RELEASE } from '../released-build.js'
import { startMember, startService } from '../versions.js'
import { FAR_SCHEDULE, listBothWays, loadMember } from './stored-data.js'

const OPEN = 'https://api/?a=s3cret GITHUB_TOKEN=s3cret Server=db;Password=my s3cret;Encrypt=true'
const HIDDEN = 'https://api/?a=*** GITHUB_TOKEN=*** Server=db;Password=***;Encrypt=true'

const openQueue = (app: Coordinator) => app.queue<number>('mails', { attemptsMax: 5 })
const declareJob = (app: Coordinator) =>
  app.schedule('rates', FAR_SCHEDULE, ({ log }) => {
    log(OPEN)
    throw new Error(OPEN)
  })

async function failItem(app: Coordinator, text: string, retry = true): Promise<void> {
  await (await openQueue(app).receive()).nack({ reason: new Error(text), delayMs: 0, retry })
}

describeReleased('secrets in stored text', () => {
  test.each(listBothWays('0.4'))(
    'what %s has stored, %s shows without them',
    async (from, to) => {
      const { member } = await loadMember(from, 'secrets', async (version, cluster) => {
        const writer = await startService(version, cluster)
        await openQueue(writer).enqueue(1, { id: 'dead' })
        await failItem(writer, OPEN, false)
        await openQueue(writer).enqueue(2, { id: 'retried' })
        await failItem(writer, OPEN)
        const written = await declareJob(writer)
        await written.trigger('rates')
        await waitFor('the run', async () => (await written.history('rates')).length === 1, 60_000)
        await written.pause({ job: 'rates', note: OPEN })
        const stored = (await writer.client.kv.getAll('conclave/')).kvs
          .map((kv) => kv.text())
          .join()
        expect(stored.includes('s3cret')).toBe(from !== 'today')
        await writer.close()
      })

      const reader = await startService(to, await member.open(to))
      const [queue, cron] = [openQueue(reader), await declareJob(reader)]
      const reads = [queue.get('dead'), queue.get('retried'), cron.history('rates'), cron.jobs()]
      for (const text of (await Promise.all(reads)).map((value) => JSON.stringify(value))) {
        expect(text).toContain(HIDDEN)
        expect(text).not.toContain('s3cret')
      }
    },
    120_000,
  )

  test('the reason why the last release could not store a result has none', async () => {
    const cluster = await startMember('today')
    const queue = openQueue(await startService(LAST_RELEASE, cluster))
    await queue.enqueue(1, { id: 'a', keepResult: true })
    const toJSON = () => {
      throw new Error(OPEN)
    }
    await (await queue.receive()).ack({ result: { toJSON } })
    const read = await openQueue(await startService('today', cluster)).get('a')
    expect(read).toMatchObject({ problem: expect.stringContaining(HIDDEN) })
  }, 120_000)

  test('the last release replaces the error of an item that this version has failed', async () => {
    const cluster = await startMember('today')
    const [app, old] = [
      await startService('today', cluster),
      await startService(LAST_RELEASE, cluster),
    ]
    await openQueue(app).enqueue(1, { id: 'a' })
    await failItem(app, 'first')
    await failItem(old, OPEN)
    expect(await openQueue(app).get('a')).toMatchObject({ error: `Error: ${HIDDEN}` })
  }, 120_000)
})
