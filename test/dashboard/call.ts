/** Sends requests to a dashboard without a browser. */

import { once } from 'node:events'
import { type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Client } from '../../client/index.js'
import { SESSION_HEADER } from '../../dashboard/api/protocol.js'

/** A request. It is a POST if it has a body, which is sent as JSON unless it is a string. */
export interface CallOptions {
  readonly body?: unknown
  readonly token?: string
  readonly method?: string
  /** Undefined removes a header. */
  readonly headers?: OutgoingHttpHeaders
}

/** Sends a request as the page does. Returns the status, the headers and the fields of the JSON. */
export async function call(url: string, { body, token = 'none', ...options }: CallOptions = {}) {
  const all = Object.entries({ [SESSION_HEADER]: token, ...options.headers })
  const sent = request(url, {
    method: options.method ?? (body === undefined ? 'GET' : 'POST'),
    headers: Object.fromEntries(all.filter(([, value]) => value !== undefined)),
  }).end(typeof body === 'string' ? body : JSON.stringify(body))
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  const { statusCode: status, headers } = response
  const content = await text(response)
  const isJson = headers['content-type'] === 'application/json'
  const json: { data?: unknown; message?: string } = isJson ? JSON.parse(content) : {}
  return { status, headers, content, ...json }
}

/** Adds `root` and users with one permission each, whose passwords are their names plus `-pw`. */
export async function addUsers({ auth }: Client): Promise<void> {
  await auth.users.add('root', 'root-pw')
  await auth.roles.add('root')
  await auth.users.grantRole('root', 'root')
  for (const [name, access, prefix] of [
    ['reader', 'read', 'conclave/'],
    ['tenant', 'readwrite', 'tenant/'],
  ] as const) {
    await auth.users.add(name, `${name}-pw`)
    await auth.roles.add(name)
    await auth.roles.grant(name, access, { prefix })
    await auth.users.grantRole(name, name)
  }
}
