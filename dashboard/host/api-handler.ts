/** Serves the API of the page: queries by GET, actions and logins by POST. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { ConclaveError } from '../../client/index.js'
import { invalidArgument } from '../../client/internal.js'
import { hasCode } from '../../recipes/core/errors.js'
import { type Call, createContext, type Settings, type Visitor } from '../api/context.js'
import { Params } from '../api/params.js'
import { type ApiAnswer, SESSION_HEADER } from '../api/protocol.js'
import { ACTIONS, QUERIES } from '../api/table.js'
import type { Admitted } from './admission.js'
import { Refusal, sendJson } from './responses.js'
import type { Visitors } from './visitors.js'

/** Fits the largest value that a member accepts by default, as hexadecimal text. */
const ACTION_BYTES_MAX = 4 * 1024 * 1024
const LOGIN_BYTES_MAX = 16 * 1024
/** Queries that show no keys, and work without a quorum. */
const LOCAL_QUERIES = ['cluster', 'checkCluster', 'settings']

/** A call of the API. */
export interface ApiRequest extends Admitted {
  readonly name: string
  /** The URL's query string. */
  readonly search: string
  readonly request: IncomingMessage
}

/** Whether a name is that of a query. */
export function isQuery(name: string): boolean {
  return Object.hasOwn(QUERIES, name)
}

/** The API. */
export class ApiHandler {
  constructor(
    readonly visitors: Visitors,
    readonly settings: Settings,
  ) {}

  /** Responds to a call. */
  async handle(call: ApiRequest, response: ServerResponse): Promise<void> {
    const token = String(call.request.headers[SESSION_HEADER])
    try {
      sendJson(response, 200, await this.#answer(call, token))
    } catch (error) {
      throw hasCode(error, 'unauthenticated') ? this.visitors.reject(token, error) : error
    }
  }

  async #answer(call: ApiRequest, token: string): Promise<Partial<ApiAnswer>> {
    const { name, request } = call
    const readParams = async (bytesMax: number) =>
      new Params(await call.waitForBrowser(readJson(request, bytesMax)))
    if (request.method === 'GET' && isQuery(name)) {
      const params = new Params(Object.fromEntries(new URLSearchParams(call.search)))
      const query = QUERIES[name as keyof typeof QUERIES]
      const visitor = await this.visitors.identify(token, {
        needsQuorum: !LOCAL_QUERIES.includes(name),
      })
      return this.#run(query, visitor, params, call.signal)
    }
    if (request.method === 'POST' && name === 'logIn') {
      const params = await readParams(LOGIN_BYTES_MAX)
      const credentials = { username: params.text('username'), password: params.text('password') }
      return { data: await this.visitors.logIn(credentials) }
    }
    if (request.method === 'POST' && name === 'logOut') {
      this.visitors.logOut(token)
      return {}
    }
    if (request.method !== 'POST' || !Object.hasOwn(ACTIONS, name))
      throw new Refusal(404, `There is no call ${request.method} ${name}. Reload the page.`)
    if (this.settings.isReadOnly) throw new Refusal(403, 'The dashboard is read-only.')
    // Without a login, a large body is not read.
    await this.visitors.identify(token)
    const params = await readParams(ACTION_BYTES_MAX)
    if (params.has('at') || params.has('rev'))
      throw invalidArgument('Actions are off while looking back. Return to the present.')
    const visitor = await this.visitors.identify(token, { isFresh: true })
    // An action goes on if the visitor leaves the page.
    return this.#run(ACTIONS[name as keyof typeof ACTIONS], visitor, params, undefined)
  }

  async #run(call: Call, visitor: Visitor, params: Params, signal: AbortSignal | undefined) {
    const { clock } = visitor.client
    const startMs = clock.now()
    const context = await createContext(visitor, this.settings, params, signal)
    const data = await call(context, params).catch((error: unknown) => {
      const { revision } = context.read
      if (revision === undefined || !hasCode(error, 'compacted')) throw error
      const message = `Revision ${revision} has been compacted. Choose a later moment.`
      throw new ConclaveError('compacted', message)
    })
    return { data, nowMs: context.nowMs, costMs: clock.now() - startMs }
  }
}

async function readJson(request: IncomingMessage, bytesMax: number): Promise<unknown> {
  // A framework's body parser has read it.
  if (request.readableEnded) return (request as { body?: unknown }).body
  const parts: Buffer[] = []
  let bytes = 0
  try {
    for await (const part of request.iterator({ destroyOnReturn: false })) {
      bytes += part.length
      if (bytes > bytesMax) break
      parts.push(part)
    }
    if (bytes <= bytesMax) return JSON.parse(Buffer.concat(parts).toString())
  } catch {
    throw invalidArgument('The body of the request must be JSON.')
  }
  // Discards the rest. A browser reads the response only after it has sent the request.
  request.resume()
  throw new Refusal(413, `The request has more than ${bytesMax} bytes.`)
}
