/** Serves the built page. Its links are relative, so it works under any path that ends in `/`. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { gunzipSync } from 'node:zlib'
import { PAGE_FILES } from '#dashboard-page'
import { Refusal, send } from './responses.js'

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html',
  js: 'text/javascript',
  css: 'text/css',
  svg: 'image/svg+xml',
}

/** All responses share these buffers, so one that is not being read holds no copy. */
const FILES = new Map([...PAGE_FILES].map(([name, text]) => [name, decodeFile(text)]))

function decodeFile(base64: string) {
  const compressed = Buffer.from(base64, 'base64')
  let plain: Buffer | undefined
  return { compressed, getPlain: () => (plain ??= gunzipSync(compressed)) }
}

/** Sends the page or one of its assets, or else a redirect that adds the last `/`. */
export function sendPageFile(
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  if (request.method !== 'GET' && request.method !== 'HEAD')
    throw new Refusal(405, `The page needs the method GET, not ${request.method}.`)
  const name = path.endsWith('/') ? 'index.html' : /(?<=\/)assets\/[^/]+$/.exec(path)?.[0]
  if (name === undefined) {
    send(response, 302, { location: `./${path.split(/[/\\]/).at(-1)}/` })
    return
  }
  const file = FILES.get(name)
  if (file === undefined) throw new Refusal(404, 'The file does not exist. Reload the page.')
  const isAccepted = /\bgzip\b/.test(String(request.headers['accept-encoding']))
  const headers = {
    'content-type': `${TYPES[name.split('.').at(-1)!] ?? 'text/plain'}; charset=utf-8`,
    vary: 'accept-encoding',
    ...(isAccepted && { 'content-encoding': 'gzip' }),
    // The name has a hash of the content.
    ...(name.includes('-') && { 'cache-control': 'private, max-age=31536000, immutable' }),
  }
  send(response, 200, headers, isAccepted ? file.compressed : file.getPlain())
}
