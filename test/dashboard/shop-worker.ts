/**
 * An instance of the example application that the dashboard's tests and pictures show. Arguments:
 * service, instance, version, endpoints. It sends `ready` to its parent, and ends with it.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { Coordinator } from '../../recipes/index.js'

const [service, instance, version, endpoints] = process.argv.slice(2) as [string, ...string[]]
process.once('disconnect', () => process.exit())

const app = new Coordinator({
  service,
  instance,
  version,
  endpoints,
  releaseOn: 'exit',
  ttlSeconds: 5,
})
const mails = app.queue<{ to: string }>('mails', { attemptsMax: 1 })
const work = (ms: number) => sleep(ms * (0.5 + Math.random()))

await app.register({ address: '127.0.0.1', port: 8080, metadata: { zone: 'eu-1' } })
if (service === 'orders') {
  app.lead('reconciler', () => {})
  void app.lock('ledger', { waitMs: Number.POSITIVE_INFINITY }).catch(() => {})
  await app.schedule('charge', '*/2 * * * * *', async ({ scheduledMs }) => {
    const order = (scheduledMs / 2_000) % 3
    await app.lock(['order', order], () => work(300))
    await mails.enqueue({ to: `customer-${order}@example.com` })
  })
  await app.schedule('invoices', '0 6 * * mon-fri', () => {}, { timeZone: 'Europe/Berlin' })
} else {
  await app.schedule('exchange-rates', '*/5 * * * * *', async ({ log }) => {
    log('Requesting the rates for EUR')
    await work(600)
    throw new Error('Could not load the rates', {
      cause: new Error('The provider responded with 503'),
    })
  })
  mails.consume(async ({ value }) => {
    await work(400)
    if (value.to.startsWith('nobody')) throw new Error(`The mailbox ${value.to} does not exist`)
  })
}
process.send?.('ready')
