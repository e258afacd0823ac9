/** The password of a URL reaches no stored failure, log line, report or error of ours. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { connect } from '../../client/index.js'
import { recordFailure } from '../../recipes/core/failure-record.js'
import { Coordinator } from '../../recipes/index.js'
import { type Server, startServer } from '../../server/start-server.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { runInProcess } from '../support/tools/own-command.js'

const URL = 'postgres://shop:s3cret@db/shop'
const HIDDEN = 'postgres://***@db/shop'

let server: Server
beforeAll(async () => {
  server = await startServer({
    storage: 'memory',
    listenClientUrls: ['http://127.0.0.1:0'],
    advertiseClientUrls: ['http://127.0.0.1:0'],
    listenPeerUrls: ['http://127.0.0.1:0'],
  })
  await server.ready()
})
afterAll(() => server.stop())

test('no field of a failure has the password, wherever it is cut, and the error is unchanged', () => {
  const fields = { name: URL, code: URL, stack: `\n    at ${URL}` }
  for (let length = 960; length < 1_000; length++) {
    const message = `${'a'.repeat(length)} ${URL}`
    const error = Object.assign(new Error(message, { cause: { url: message.slice(790) } }), fields)
    expect(JSON.stringify(recordFailure(error))).not.toContain('shop:s')
    expect(error).toMatchObject({ message, ...fields })
  }
})

test('jobs, items and leaders hide it, also in records that an earlier release has stored', async () => {
  const lines: unknown[] = []
  const add = (...line: unknown[]) => void lines.push(line)
  const log = { debug: add, info: add, warn: add, error: add }
  const client = connect({ endpoints: server.clientUrls, log, timeoutMs: 60_000 })
  const app = new Coordinator({ service: 'shop', client })
  const fail = () => Promise.reject(new Error(`no ${URL}`, { cause: URL }))
  const listFailures = async () =>
    (await client.kv.getAll('conclave/')).kvs.filter((kv) => kv.text().includes('postgres:'))
  try {
    await app.schedule('dump', '@daily', fail, { firstRun: 'now' })
    const queue = app.queue('mails', { attemptsMax: 1 })
    await queue.enqueue(1)
    queue.consume(fail)
    app.lead('sync', fail)
    add(await app.fetch('http://shop:s3cret@billing:1/').catch((error) => error.stack))
    await waitFor('the failures', async () => (await listFailures()).length >= 3, 60_000)
    const stored = await listFailures()
    expect(JSON.stringify([lines, stored.map((kv) => kv.text())])).not.toContain('s3cret')

    for (const kv of stored)
      await client.kv.put(
        kv.key,
        kv
          .text()
          .replaceAll(HIDDEN, URL)
          .replace(/"hidden":"\w+"/g, '"hidden":0'),
      )
    for (const command of ['doctor', 'cron history shop/dump', 'queue dead mails', 'leaders']) {
      const args = [...command.split(' '), '-w=json', `--endpoints=${server.clientUrls}`]
      const { stdout, stderr } = await runInProcess(args)
      expect(stdout + stderr).toContain(HIDDEN)
      expect(stdout).not.toContain('s3cret')
    }
  } finally {
    await app.close()
    client.close()
  }
}, 120_000)
