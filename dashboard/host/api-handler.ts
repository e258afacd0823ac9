/** Serves the API of the page: queries by GET, actions and logins by POST. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { invalidArgument } from '../../client/internal.js'
import { type Call, createContext, type Settings } from '../api/context.js'
import { Params } from '../api/params.js'
import { type ApiAnswer, SESSION_HEADER } from '../api/protocol.js'
import { ACTIONS, QUERIES } from '../api/table.js'
import { checkOrigin } from './guards.js'
import { Refusal, sendJson } from './responses.js'
import type { Visitors } from './visitors.js'

/** Upper bound on calls whose response has not been taken. With it, memory is bounded. */
const CALLS_MAX = 64
/** Fits the largest value that a member accepts by default, as hexadecimal text. */
const BODY_BYTES_MAX = 4 * 1024 * 1024

/** The API. */
export class ApiHandler {
  #calls = 0

  constructor(
    readonly visitors: Visitors,
    readonly settings: Settings,
    readonly hosts: readonly string[],
  ) {}

  /** Responds to the call `name`. @param search the URL's query string. */
  async handle(name: string, search: string, request: IncomingMessage, response: ServerResponse) {
    checkOrigin(request, this.hosts)
    const signal = this.#admit(request, response)
    const token = String(request.headers[SESSION_HEADER])
    const isPost = request.method === 'POST'
    const params = new Params(
      isPost ? await readJson(request) : Object.fromEntries(new URLSearchParams(search)),
    )
    if (isPost && name === 'logIn') {
      const credentials = { username: params.text('username'), password: params.text('password') }
      return sendJson(response, 200, { data: await this.visitors.logIn(credentials) })
    }
    if (isPost && name === 'logOut') {
      this.visitors.logOut(token)
      return sendJson(response, 200, {})
    }
    const table: Readonly<Record<string, Call>> = isPost ? ACTIONS : QUERIES
    if (!Object.hasOwn(table, name) || !(isPost || request.method === 'GET'))
      throw new Refusal(404, `There is no call ${request.method} ${name}. Reload the page.`)
    if (isPost && this.settings.isReadOnly) throw new Refusal(403, 'The dashboard is read-only.')
    if (isPost && (params.has('at') || params.has('rev')))
      throw invalidArgument('Actions are off while looking back. Return to the present.')
    const visitor = await this.visitors.identify(token)
    const { clock } = visitor.client
    const startMs = clock.now()
    // An action goes on if the visitor leaves the page.
    const context = await createContext(visitor, this.settings, params, isPost ? undefined : signal)
    const data = await table[name]!(context, params)
    const answer: ApiAnswer = { data, nowMs: context.nowMs, costMs: clock.now() - startMs }
    sendJson(response, 200, answer)
  }

  /** Counts a call until its response has been sent, and returns a signal that aborts then. */
  #admit({ socket }: IncomingMessage, response: ServerResponse): AbortSignal {
    if (this.#calls === CALLS_MAX)
      throw new Refusal(503, `The dashboard is busy with ${CALLS_MAX} requests. Try again.`)
    const ended = new AbortController()
    if (socket.destroyed) return AbortSignal.abort()
    this.#calls++
    const end = () => {
      socket.off('close', end)
      response.off('close', end)
      this.#calls--
      ended.abort()
    }
    // A response that waits behind another one on its connection never emits `close`.
    socket.on('close', end)
    response.on('close', end)
    return ended.signal
  }
}

async function readJson(request: IncomingMessage): Promise<unknown> {
  // A framework's body parser has read it.
  if (request.readableEnded) return (request as { body?: unknown }).body
  const parts: Buffer[] = []
  let bytes = 0
  for await (const part of request.iterator({ destroyOnReturn: false })) {
    bytes += part.length
    if (bytes > BODY_BYTES_MAX)
      throw new Refusal(413, `The request has more than ${BODY_BYTES_MAX} bytes.`)
    parts.push(part)
  }
  try {
    return JSON.parse(Buffer.concat(parts).toString())
  } catch {
    throw invalidArgument('The body of the request must be JSON.')
  }
}
