/** Serves `/v2/keys`. */

import { once } from 'node:events'
import { cancelled } from '../../../client/host/calls/failure.js'
import { RpcError } from '../../../client/wire/status.js'
import { readUserRefusal } from '../../../client/wire/user-limits.js'
import { holdCall } from '../../api/held-calls.js'
import { escapeJsonLikeGo } from '../../config/go-values.js'
import { formatEvent } from '../../v2/event-json.js'
import { cleanPath, type V2Event } from '../../v2/layout.js'
import { readNode } from '../../v2/read.js'
import { V2Error } from '../../v2/v2-error.js'
import { findFailureName, type V3Store } from '../../v2/v3-store.js'
import { watchNode } from '../../v2/watch.js'
import { writeNode } from '../../v2/write.js'
import { isPlainSet } from '../../v2/write-plan.js'
import { toAction, type WriteRequest } from '../../v2/write-request.js'
import { readCaller } from '../gateway/caller.js'
import { JSON_HEADERS, send } from '../responses.js'
import { parseForm } from './form.js'
import { type KeyParameters, readKeyParameters } from './key-parameters.js'
import type { OperationCounts } from './stats.js'
import { isAuthFailure, sendJson, type V2Exchange } from './v2-exchange.js'

/** Go's limit on a form. */
const FORM_BYTES_MAX = 10 * 1024 * 1024
/** Characters of a response that are formatted in one turn of the event loop. */
const CHUNK_LENGTH = 64 * 1024
/** Open watches on one member. */
const WATCHES_MAX = 10_000
/** Heap of an open watch in bytes. */
const WATCH_BYTES = 10_000

/** The keys API of one member. */
export class KeysHandler {
  readonly #counts: OperationCounts
  /** The last write that is queued for each path. Writes in parallel would only conflict. */
  readonly #lastWrites = new Map<string, Promise<unknown>>()

  constructor(counts: OperationCounts) {
    this.#counts = counts
  }

  /** Responds to a request. */
  async handle(exchange: V2Exchange): Promise<void> {
    const { response } = exchange
    try {
      await this.#respond(exchange)
    } catch (error) {
      if (exchange.signal.aborted) return
      const { httpStatus, errorCode, message, detail, index } = toV2Error(error)
      // Clients repeat a watch that ends without an event, and then get the error.
      if (response.headersSent) return void response.end()
      response.setHeader('X-Etcd-Index', String(index))
      sendJson(response, httpStatus, { errorCode, message, cause: detail || undefined, index })
    }
  }

  async #respond(exchange: V2Exchange): Promise<void> {
    const method = exchange.request.method as WriteRequest['method'] | 'GET' | 'HEAD'
    const parameters = readKeyParameters(method, await readForm(exchange))
    const request = { ...parameters, path: cleanPath(exchange.path.slice('/v2/keys'.length)) }
    const store = await exchange.openStore()
    if (request.wait && !request.quorum) return this.#watch(exchange, store, request)
    const event =
      method === 'GET' || method === 'HEAD'
        ? await this.#counts.count('get', readNode(store, request))
        : await this.#write(store, { ...request, method }, exchange.signal)
    const { action, prevNode, index } = event
    const status = action === 'create' || (action === 'set' && !prevNode) ? 201 : 200
    const { response } = exchange
    setIndexHeaders(exchange, index)
    if (request.noValueOnSuccess && hasBody(method)) return sendJson(response, status, { action })
    const rest = await writeChunks(exchange, status, formatEvent(event, store.clock.wall()))
    if (response.headersSent) response.end(rest)
    else send(response, status, JSON_HEADERS, rest)
  }

  async #write(store: V3Store, request: WriteRequest, signal: AbortSignal): Promise<V2Event> {
    const startedAtMs = store.clock.now()
    const run = () => {
      if (signal.aborted) throw cancelled()
      return this.#counts.count(toAction(request), writeNode(store, request, startedAtMs))
    }
    if (isPlainSet(request)) return run()
    const write = this.#lastWrites.get(request.path)?.then(run, run) ?? run()
    this.#lastWrites.set(request.path, write)
    try {
      return await write
    } finally {
      if (this.#lastWrites.get(request.path) === write) this.#lastWrites.delete(request.path)
    }
  }

  async #watch(exchange: V2Exchange, store: V3Store, request: KeyParameters & { path: string }) {
    const { member, response } = exchange
    const { index, events } = await watchNode(store, request)
    const oldest = member.machine.store.compactRevision + 1
    if (request.waitIndex && request.waitIndex < oldest) {
      const text = `the requested history has been cleared [${oldest}/${request.waitIndex}]`
      throw new V2Error('historyCleared', text, index)
    }
    if (this.#counts.watchers >= WATCHES_MAX)
      throw new V2Error('internal', `this member has ${WATCHES_MAX} watches; use another`, index)
    const caller = readCaller(exchange.request, member.config.cors)
    const holding = holdCall(member, caller, WATCH_BYTES + 4 * request.path.length, (reason) => {
      if (response.headersSent) response.destroy()
      else throw new V2Error('internal', reason, index)
    })
    setIndexHeaders(exchange, index)
    response.writeHead(200, JSON_HEADERS)
    // Node sends the headers with the first write.
    response.write('')
    this.#counts.watchers++
    try {
      for await (const event of events) {
        const rest = await writeChunks(exchange, 200, formatEvent(event, store.clock.wall()))
        await writeText(exchange, rest)
        if (!request.stream) break
      }
      response.end()
    } finally {
      this.#counts.watchers--
      holding?.release()
    }
  }
}

function hasBody(method: string | undefined): boolean {
  return method === 'PUT' || method === 'POST'
}

async function readForm({ request, readBody }: V2Exchange): Promise<Map<string, Buffer>> {
  const type = request.headers['content-type'] ?? ''
  const isForm =
    hasBody(request.method) && /^application\/x-www-form-urlencoded\s*(;|$)/i.test(type)
  const body = isForm ? (await readBody(FORM_BYTES_MAX)).toString('latin1') : ''
  return parseForm(`${body}&${/\?(.*)/s.exec(request.url!)?.[1] ?? ''}`)
}

function setIndexHeaders({ member, response }: V2Exchange, index: number): void {
  const { commit, term } = member.raft
  response.setHeader('X-Etcd-Index', String(index))
  response.setHeader('X-Raft-Index', String(commit))
  response.setHeader('X-Raft-Term', String(term))
}

/** Writes the full chunks of a JSON text, and returns the rest. */
async function writeChunks(exchange: V2Exchange, status: number, pieces: Iterable<string>) {
  let text = ''
  for (const piece of pieces) {
    text += escapeJsonLikeGo(piece)
    if (text.length < CHUNK_LENGTH) continue
    if (!exchange.response.headersSent) exchange.response.writeHead(status, JSON_HEADERS)
    await writeText(exchange, text)
    await exchange.member.nextTurn()
    text = ''
  }
  return text
}

async function writeText({ response, signal }: V2Exchange, text: string): Promise<void> {
  if (!response.write(text)) await once(response, 'drain', { signal })
}

function toV2Error(error: unknown): V2Error {
  if (error instanceof V2Error) return error
  if (!(error instanceof RpcError)) throw error
  if (isAuthFailure(error)) return new V2Error('unauthorized', 'Insufficient credentials')
  const refusal = readUserRefusal(error.details)
  if (refusal !== undefined) return new V2Error('refused', refusal)
  const isTooLarge = findFailureName(error) === 'requestTooLarge'
  return new V2Error(isTooLarge ? 'invalidForm' : 'internal', error.details)
}
