/** Calls the dashboard's API, with the types of its table. */

import { signal } from '@preact/signals'
import { type ApiAnswer, type ApiFailure, type Json, SESSION_HEADER } from '../../api/protocol.js'
import type { ACTIONS, QUERIES } from '../../api/table.js'
import { toSearch, type Values } from './route.js'
import { createStoredSignal } from './stored.js'

export type QueryName = keyof typeof QUERIES
export type ActionName = keyof typeof ACTIONS

/** The result of a query. */
export type Data<Name extends QueryName> = Json<Awaited<ReturnType<(typeof QUERIES)[Name]>>>

/** The token of the login. It is no cookie, which programs on other ports would get too. */
export const session = createStoredSignal('session')
/** Whether the API has asked for a login. */
export const needsLogin = signal(false)

const QUERY_TIMEOUT_MS = 30_000

/** A call that failed. The code is `offline` if the dashboard itself did not respond. */
export class ApiError extends Error implements ApiFailure {
  constructor(
    readonly code: string,
    message: string,
    /** Whether the same call may succeed later. */
    readonly isTransient: boolean,
  ) {
    super(message)
  }
}

/** Runs a query once. @throws {ApiError} */
export function query<Name extends QueryName>(name: Name, params: Values, signal?: AbortSignal) {
  const timeout = AbortSignal.timeout(QUERY_TIMEOUT_MS)
  const init = { signal: signal ? AbortSignal.any([signal, timeout]) : timeout }
  return call<Data<Name>>(name + toSearch(params), init)
}

/** Runs an action, or logs in or out. @throws {ApiError} */
export async function post(name: ActionName | 'logIn' | 'logOut', params: Values = {}) {
  return (await call<string>(name, { method: 'POST', body: JSON.stringify(params) })).data
}

async function call<T>(path: string, init: RequestInit): Promise<ApiAnswer<T>> {
  const token = session.peek()
  const headers = { [SESSION_HEADER]: token ?? 'none', 'content-type': 'application/json' }
  const response = await fetch(`api/${path}`, { ...init, headers }).catch(() => undefined)
  const body = await response?.json().catch(() => undefined)
  if (response?.ok && body !== undefined) return body
  if (response === undefined || typeof body?.code !== 'string') {
    const what = response ? `responded with status ${response.status}` : 'did not respond'
    const outcome = init.method ? ' The action may or may not have been applied.' : ''
    throw new ApiError('offline', `The dashboard's server ${what}.${outcome}`, true)
  }
  if (body.code === 'unauthenticated' && token === session.peek()) needsLogin.value = true
  throw new ApiError(body.code, body.message, response.status >= 500)
}
