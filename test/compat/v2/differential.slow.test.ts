/** Sends the same v2 requests to etcd 3.4 and to conclave. */

import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { listSeeds } from '../../support/depth.js'
import { SeededRandom } from '../../support/random.js'
import { describeWithTools } from '../../support/skip.js'
import { findTool } from '../../support/tools/find-tool.js'
import { call, hideTimes, open, startCompared } from './v2-client.js'

const etcd = findTool('etcd', 'ETCD_V2_BIN')
const SEEDS = listSeeds(1, 2)
const HEADERS = ['content-type', 'x-etcd-index', 'allow']

/** Returns a function that draws a request, given the current index. */
function createRequests(seed: number) {
  const random = new SeededRandom(seed)
  const pick = <T>(...choices: T[]) => random.pick(choices)
  const maybe = (oneIn: number, field: string) => (random.int(oneIn) === 0 ? `&${field}` : '')
  return (index: number) => {
    const names = Array.from({ length: pick(1, 1, 2, 2, 3) }, () => pick('a', 'a', 'a.é', '_h'))
    const value = () => pick('1', '1', '%3C%26+%E2%82%AC')
    return [
      `${pick('GET', 'GET', 'PUT', 'PUT', 'PUT', 'PUT', 'POST', 'DELETE', 'DELETE')} /s${seed}/${names.join('/')}?sorted=true`,
      pick(
        `&value=${value()}`,
        `&value=${value()}`,
        '',
        '&dir=true',
        maybe(2, 'refresh=true&ttl=3000'),
      ),
      maybe(3, `ttl=${pick(1000, 2000, 4000)}`),
      maybe(3, `prevExist=${pick(true, true, false)}`),
      maybe(6, `prevValue=${value()}`),
      maybe(10, `prevIndex=${index - random.int(3)}`),
      maybe(2, 'recursive=true'),
      maybe(10, pick('dir=1', 'quorum=T', 'noValueOnSuccess=true')),
      maybe(
        20,
        `${pick('ttl', 'dir', 'prevIndex', 'prevValue', 'prevExist', 'refresh', 'stream')}=${pick('', '-1', 'x', '%z', '%4', 'a;b')}`,
      ),
    ].join('')
  }
}

async function readUntil(response: Response, end: string): Promise<string[]> {
  let text = ''
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (text.includes(end) && text.endsWith('\n')) break
  }
  return hideTimes(text).split('\n')
}

describeWithTools({ etcd }, 'the v2 API responds like etcd', () => {
  let servers: Awaited<ReturnType<typeof startCompared>>
  beforeAll(async () => {
    servers = await startCompared(etcd!, [true])
  }, 60_000)
  afterAll(() => servers.stop())

  const onBoth = <T>(run: (url: string) => Promise<T>) =>
    Promise.all([run(servers.urls[0]!), run(servers.reference)])
  async function compare(line: string, init?: RequestInit): Promise<number> {
    const [ours, theirs] = await onBoth(async (url) => {
      const response = await open(url, line, init)
      const headers = HEADERS.map((name) => response.headers.get(name))
      return { line, status: response.status, headers, body: hideTimes(await response.text()) }
    })
    expect(ours).toEqual(theirs)
    return Number(ours.headers[1])
  }

  test('to unusual requests', async () => {
    const lines = `GET ,GET /,HEAD /,PUT /,PUT /?prevValue=1,DELETE /,DELETE /?prevIndex=1,POST /,PATCH /a
      PUT /a%2Fb+c/?value=1,GET /a,HEAD /a?wait=true,GET /a?wait=true&quorum=true,GET x,GET /a?waitIndex=x
      PUT /t?ttl=9999999999,PUT /t?refresh=true,PUT /t?refresh=true&value=1,PUT /t?prevIndex=0
      GET /../auth/enable,GET /../members/1,PUT /../members,DELETE /../members/abc,DELETE /../members/xyz
      POST /../members,POST /../stats/self,POST /../machines,GET /../other`
    for (const line of lines.split(/,|\n */)) await compare(line)
    for (const method of ['PUT', 'DELETE'])
      await compare(`${method} /f?value=query`, {
        body: new URLSearchParams({ value: 'bödy;&', recursive: 'true' }),
      })
    await compare('PUT /f', { body: new URLSearchParams({ value: '<'.repeat(100_000) }) })
    const headers = { 'content-type': 'application/json' }
    await compare('PUT /f', { body: '{"value":1}', headers })
    await compare('POST /../members', { body: '{}', headers })
    const [ours, theirs] = await onBoth((url) => open(url, 'GET //a%20b//c?x=1'))
    expect([ours.status, ours.headers.get('location')]).toEqual([
      301,
      theirs.headers.get('location'),
    ])
    for (const name of ['self', 'leader', 'store']) {
      const [a, b] = await onBoth((url) => call(url, `GET /../stats/${name}`))
      expect(Object.keys(a)).toEqual(Object.keys(b))
    }
  }, 60_000)

  test.each(SEEDS)(
    'to random requests and their watches, seed %i',
    async (seed) => {
      const draw = createRequests(seed)
      const watches = []
      for (const target of ['?recursive=true', '/a?recursive=true', '/a/a?'])
        watches.push(
          await onBoth((url) => open(url, `GET /s${seed}${target}&wait=true&stream=true`)),
        )
      const first = await compare(`PUT /s${seed}/a`)
      let index = first
      for (let step = 0; step < 250; step++) index = (await compare(draw(index))) || index
      await compare(`GET /s${seed}?recursive=true&sorted=true`)
      await compare(`DELETE /s${seed}?recursive=true`)
      await compare(`PUT /s${seed}/a/a?value=last`)
      // etcd reports the deletion of the watched path twice.
      for (const [ours, theirs] of watches)
        expect(await readUntil(ours, 'last')).toEqual([...new Set(await readUntil(theirs, 'last'))])
      for (let at = first; at <= index; at += 3)
        await compare(`GET /s${seed}?wait=true&recursive=true&waitIndex=${at}`)
    },
    120_000,
  )

  test('when a file and a directory expire', async () => {
    await compare('PUT /e/d/f?value=1&ttl=1000')
    await compare('PUT /e/g?value=2')
    for (const [watched, line] of [
      ['/e/g', 'PUT /e/g?ttl=0&refresh=true'],
      ['/e/d/f', 'PUT /e?ttl=0&prevExist=true'],
    ]) {
      const [ours, theirs] = await onBoth((url) => open(url, `GET ${watched}?wait=true`))
      await compare(line!)
      expect(hideTimes(await ours.text())).toBe(hideTimes(await theirs.text()))
      await compare(`GET ${watched}`)
    }
  }, 60_000)
})
