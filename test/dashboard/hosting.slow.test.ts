/** In Chromium: the dashboard under an application's path, and against pages of other origins. */

import type { RequestListener } from 'node:http'
import { json } from 'node:stream/consumers'
import { expect, jest, test } from '@jest/globals'
import Fastify from 'fastify'
import { SESSION_HEADER } from '../../dashboard/api/protocol.js'
import { createDashboard, type Dashboard } from '../../dashboard/index.js'
import { cleanups } from '../support/cleanups.js'
import { confirm, waitForView } from '../support/dashboard/browser.js'
import { listen } from '../support/dashboard/listen.js'
import { holdLock } from './hold-lock.js'
import { describeShop } from './use-shop.js'

jest.setTimeout(120_000)

/** Each mounts the dashboard, and returns its address without the last `/`. */
const MOUNTS: Record<string, (dashboard: Dashboard) => Promise<string>> = {
  'node:http': async (dashboard) => `${await listen(dashboard)}api/dashboard`,
  async Express(dashboard) {
    const url = await listen(async (request, response) => {
      const body = request.method === 'POST' ? await json(request) : undefined
      const originalUrl = request.url!
      const url = originalUrl.slice('/ops'.length) || '/'
      dashboard(Object.assign(request, { originalUrl, url, body }), response)
    })
    return `${url}ops`
  },
  async Fastify(dashboard) {
    const app = Fastify({ forceCloseConnections: true })
    cleanups.push(() => app.close())
    app.all('/ops*', ({ raw, body }, reply) => {
      dashboard(Object.assign(raw, { body }), reply.hijack().raw)
    })
    return `${await app.listen({ host: '127.0.0.1', port: 0 })}/ops`
  },
}

describeShop('the dashboard', { hasWorkers: false }, ({ shop, open }) => {
  /** Opens a page that may violate policies and call other origins. */
  async function openUnchecked(url: string) {
    const page = await (await open('', { url: 'about:blank' })).context().browser()!.newPage()
    cleanups.push(() => page.close())
    await page.goto(url)
    return page
  }

  test.each(Object.keys(MOUNTS))('reads and acts under a path of %s', async (name) => {
    const { client } = shop()
    const lock = await holdLock(client, 'conclave')
    const page = await open('locks?name=orders/ledger', {
      url: await MOUNTS[name]!(createDashboard({ client, allowAnonymous: true })),
    })
    await page.getByRole('button', { name: 'Release', exact: true }).click()
    await confirm(page, 'Release')
    expect(await lock.isHeld()).toBe(false)
  })

  test.each([
    ['', false],
    [', even if a middleware allows all origins', true],
  ])('lets another origin neither read nor act%s', async (_, isCorsOpen) => {
    const { client } = shop()
    const lock = await holdLock(client, 'conclave')
    const dashboard = createDashboard({ client, allowAnonymous: true })
    const statuses: number[] = []
    const listener: RequestListener = (request, response) => {
      if (isCorsOpen)
        for (const name of ['origin', 'headers'])
          response.setHeader(`access-control-allow-${name}`, '*')
      if (isCorsOpen && request.method === 'OPTIONS') return void response.end()
      if (request.url!.startsWith('/api/'))
        response.once('finish', () => statuses.push(response.statusCode))
      dashboard(request, response)
    }
    const url = await listen(listener)
    const other = await listen((_, response) => response.end('<!doctype html><body>'))
    const page = await openUnchecked(other)

    const body = JSON.stringify(lock.release)
    const headers = { [SESSION_HEADER]: 'none' }
    for (const [name, init] of [
      ['locks', {}],
      ['locks', { headers }],
      ['releaseLock', { method: 'POST', body, headers }],
      ['releaseLock', { method: 'POST', body, headers, mode: 'no-cors' }],
    ] as const) {
      const text = await page.evaluate(
        `fetch('${url}api/${name}', ${JSON.stringify(init)}).then((one) => one.text(), String)`,
      )
      expect(text).not.toContain('ledger')
    }

    const framed = page.waitForEvent('console', (one) => one.text().includes('frame-ancestors'))
    await page.setContent(`<iframe src="${url}"></iframe>
      <form method="post" enctype="text/plain" action="${url}api/releaseLock">
      <input name='${body.slice(0, -1)},"rest":"' value='"}'><button>Send</button></form>`)
    await framed
    await page.getByRole('button').click()
    await page.getByText('are not allowed').waitFor()

    expect(new Set(statuses)).toEqual(new Set([403]))
    expect(await lock.isHeld()).toBe(true)
  })

  test('has a policy that blocks injected markup, scripts and other hosts', async () => {
    let requests = 0
    const other = await listen((_, response) => response.end(String(++requests)))
    const page = await openUnchecked(`${shop().dashboard.url}#/locks`)
    await waitForView(page)
    for (const [code, directive] of [
      [`document.body.innerHTML = '<b>'`, 'require-trusted-types-for'],
      [`document.createElement('script').text = '1'`, 'require-trusted-types-for'],
      [`await import('${other}')`, 'script-src-elem'],
      [`await fetch('${other}')`, 'connect-src'],
      [`new Image().src = '${other}'`, 'img-src'],
      [`document.body.setAttribute('style', 'color: red')`, 'style-src-attr'],
    ]) {
      const violated = await page.evaluate(`new Promise(async (resolve) => {
        document.addEventListener('securitypolicyviolation', (one) => resolve(one.effectiveDirective))
        try { ${code} } catch {}
      })`)
      expect(violated).toBe(directive)
    }
    expect(requests).toBe(0)
  })
})
