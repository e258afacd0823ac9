/** In Chromium: `conclave ui` behind a proxy that ends TLS, with and without `--read-only`. */

import { once } from 'node:events'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect, test } from '@jest/globals'
import { cleanups } from '../support/cleanups.js'
import { confirm, findRow } from '../support/dashboard/browser.js'
import { waitFor } from '../support/processes/process-cluster.js'
import { start } from '../support/processes/tool-commands.js'
import { describeWithTools } from '../support/skip.js'
import { makeCertificates } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'
import { call } from './call.js'
import { holdLock } from './hold-lock.js'
import { press } from './looks.js'
import { describeShop } from './use-shop.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')

/** Returns the address of a proxy that replaces the header Host, as nginx does by default. */
async function startProxy(target: string): Promise<string> {
  const certificates = makeCertificates(openssl!)
  certificates.remove()
  const { cert, key } = certificates.server
  const proxy = createServer({ cert: Buffer.from(cert), key: Buffer.from(key) }, (from, to) => {
    const headers = { ...from.headers, host: new URL(target).host }
    const sent = request(target, { path: from.url, method: from.method, headers }, (response) =>
      response.pipe(to.writeHead(response.statusCode!, response.headers)),
    )
    from.pipe(sent.on('error', () => to.destroy()))
  }).listen(0, '127.0.0.1')
  cleanups.push(() => proxy.close().closeAllConnections())
  await once(proxy, 'listening')
  return `https://127.0.0.1:${(proxy.address() as AddressInfo).port}/`
}

describeWithTools({ openssl }, 'behind a TLS proxy', () => {
  describeShop('conclave ui', { hasWorkers: false }, ({ shop, open }) => {
    async function openLock(flags: string) {
      const lock = await holdLock(shop().client, 'conclave')
      const ui = start(shop().cluster.endpoints.join(), `ui --listen=127.0.0.1:0${flags}`)
      await waitFor('the address', () => ui.output.stdout.endsWith('\n'))
      const direct = /http\S+/.exec(ui.output.stdout)![0]
      const options = { url: await startProxy(direct), ignoreHTTPSErrors: true }
      return { lock, direct, page: await open('locks?name=orders/ledger', options) }
    }

    test('reads and acts', async () => {
      const { lock, page } = await openLock('')
      await press(page, 'Release')
      await confirm(page, 'Release')
      expect(await lock.isHeld()).toBe(false)
    })

    test('with --read-only, shows no button and refuses the action', async () => {
      const { lock, direct, page } = await openLock(' --read-only')
      await page.getByText('read-only').waitFor()
      await findRow(page, 'Earlier holders', 'still held').waitFor()
      expect(await page.getByRole('button', { name: 'Release' }).count()).toBe(0)
      expect((await call(`${direct}api/releaseLock`, { body: lock.release })).status).toBe(403)
      expect(await lock.isHeld()).toBe(true)
    })
  })
})
