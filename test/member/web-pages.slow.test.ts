/** In Chromium: what a page of another origin can do with a member on the loopback interface. */

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import type { Browser } from 'playwright-core'
import type { ServerOptions } from '../../server/start-server.js'
import { cleanups } from '../support/cleanups.js'
import { CHROMIUM, launchBrowser } from '../support/dashboard/browser.js'
import { listen } from '../support/dashboard/listen.js'
import { startMember } from '../support/processes/tool-commands.js'
import { describeWithTools } from '../support/skip.js'

jest.setTimeout(120_000)

const SITE = 'news.example'
const SECRET = 'private'
const ALL_READS = ['fetch', 'WebSocket', 'v2']
const ALL_WRITES = ['WebSocket', 'beacon', 'fetch', 'form', 'v2']

/** Runs in the page. Tries each way to write, and returns what each way to read has shown. */
const SCRIPT = `async (url) => {
  const put = (key) => JSON.stringify({ key: btoa(key) })
  const range = JSON.stringify({ key: btoa('secret') })
  const call = (path, init) => fetch(url + path, init).then((one) => one.text(), String)
  const callSocket = (path, message) => new Promise((resolve) => {
    const socket = new WebSocket(url.replace('http', 'ws') + path)
    socket.onopen = () => socket.send(message)
    socket.onmessage = socket.onclose = ({ data }) => resolve(String(data))
  })
  const post = { method: 'POST', mode: 'no-cors', referrerPolicy: 'no-referrer' }
  await call('/v3/kv/put', { ...post, body: put('fetch') })
  await call('/v3/kv/put', { ...post, body: put('beacon'), keepalive: true })
  await call('/v2/keys/v2', { ...post, body: new URLSearchParams({ value: '' }) })
  await callSocket('/v3/kv/put', put('WebSocket'))
  document.body.innerHTML = '<iframe name="out"></iframe><form method="post" target="out" enctype="text/plain"><input>'
  const [frame, form] = document.body.children
  form.action = url + '/v3/kv/put'
  Object.assign(form[0], { name: put('form').replace('}', ',"rest":"'), value: '"}' })
  await new Promise((resolve) => { frame.onload = resolve; form.submit() })
  const headers = { 'accept-language': '' }
  return {
    fetch: await call('/v3/kv/range', { method: 'POST', body: range }),
    WebSocket: await callSocket('/v3/kv/range', range),
    v2: await call('/v2/keys/secret', { headers, referrerPolicy: 'no-referrer' }),
  }
}`

describeWithTools({ chromium: CHROMIUM }, 'a web page', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await launchBrowser(
      '--no-proxy-server',
      `--host-resolver-rules=MAP ${SITE} 127.0.0.1`,
    )
  })
  afterAll(() => browser?.close())

  const serveSite = async () =>
    new URL((await listen((_, response) => response.end('news'))).replace('127.0.0.1', SITE)).origin

  /** Without `site`, the page has the member's port under its own name, as after DNS rebinding. */
  async function visit(site: string | undefined, options: ServerOptions = {}) {
    const { url, client } = await startMember({
      enableGrpcGateway: true,
      enableV2: true,
      ...options,
    })
    await client.kv.put('secret', SECRET)
    await fetch(`${url}/v2/keys/secret?value=${SECRET}`, { method: 'PUT' })
    const page = await browser.newPage()
    cleanups.push(() => page.close())
    const rebound = url.replace('127.0.0.1', SITE)
    // The member's response stands in for the site's page: a script in it has the same origin.
    await page.goto(`${site ?? rebound}/version`)
    const shown: Record<string, string> = await page.evaluate(
      `(${SCRIPT})('${site === undefined ? rebound : url}')`,
    )
    const { kvs } = await client.kv.getAll({ all: true })
    const writes = kvs.map((kv) => kv.keyString).filter((key) => ALL_WRITES.includes(key))
    if ((await fetch(`${url}/v2/keys/v2`)).ok) writes.push('v2')
    const hasSecret = (text: string) => text.includes(SECRET) || text.includes(btoa(SECRET))
    return { reads: ALL_READS.filter((name) => hasSecret(shown[name]!)), writes }
  }

  test('cannot read or write a default member', async () => {
    expect(await visit(await serveSite())).toEqual({ reads: [], writes: [] })
    expect(await visit(undefined)).toEqual({ reads: [], writes: [] })
  })

  test('reads and writes a member that admits it', async () => {
    const site = await serveSite()
    expect((await visit(site, { cors: [site] })).reads).toEqual(ALL_READS)
    for (const from of [site, undefined])
      expect(await visit(from, { cors: ['*'] })).toEqual({ reads: ALL_READS, writes: ALL_WRITES })
  })
})
