/** Clients of the JSON gateway for the tests: curl and WebSocket. */

import { execFile, spawn } from 'node:child_process'
import { on, once } from 'node:events'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { WebSocket } from 'ws'
import { findTool } from '../../support/tools/find-tool.js'

/** The path of curl; undefined if it is not installed. */
export const curlPath = findTool('curl', 'CURL_BIN')
const CURL_OPTIONS = ['-q', '-sS', '--noproxy', '*', '--max-time', '60']

/** Runs curl. Header names and values are in lower case. */
export async function curl(url: string, ...args: string[]) {
  const { stdout } = await promisify(execFile)(curlPath!, [...CURL_OPTIONS, '-i', url, ...args], {
    maxBuffer: 2 ** 26,
  })
  const [head = '', body = ''] = stdout.split('\r\n\r\n').slice(-2)
  const [statusLine = '', ...lines] = head.toLowerCase().split('\r\n')
  const [protocol, status] = statusLine.split(' ')
  const headers: Record<string, string> = Object.fromEntries(lines.map((line) => line.split(': ')))
  return { protocol, status: Number(status), headers, body }
}

/** Runs `curl -N`. `next` resolves with the next line, or with undefined after the last. */
export function curlStream(url: string, ...args: string[]) {
  const child = spawn(curlPath!, [...CURL_OPTIONS, '-N', url, ...args])
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    next: async (): Promise<string> => (await lines.next()).value!,
    close: () => child.kill(),
  }
}

/** Opens a WebSocket. `closed` resolves with the close code. */
export async function openWebSocket(
  url: string,
  protocols: string[] = [],
  options: WebSocket.ClientOptions = {},
) {
  const socket = new WebSocket(url.replace('http', 'ws'), protocols, options)
  const messages = on(socket, 'message')
  const closed = new Promise<number>((resolve) => socket.once('close', resolve))
  await once(socket, 'open')
  return { socket, closed, next: async () => String((await messages.next()).value![0]) }
}
