/** The request handler of the dashboard: its options, and the routes for the page and its API. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Client, Credentials } from '../../client/index.js'
import {
  checkBoolean,
  checkList,
  checkOptionalFunction,
  checkOptions,
  checkString,
  describeValue,
  invalidArgument,
  type Known,
} from '../../client/internal.js'
import { DEFAULT_PREFIX } from '../../recipes/coordinator/keys.js'
import { checkName } from '../../recipes/core/checks/names.js'
import { SESSION_HEADER } from '../api/protocol.js'
import { SharedReads } from '../api/queues/shared-reads.js'
import { Admission } from './admission.js'
import { ApiHandler, isQuery } from './api-handler.js'
import { checkHost, checkOrigin } from './guards.js'
import { sendPageFile } from './page-files.js'
import { sendError } from './responses.js'
import { Visitors } from './visitors.js'

/** Options for {@link createDashboard}. */
export interface DashboardOptions {
  /**
   * The client that checks whether the cluster has authentication enabled, and that acts for
   * anonymous visitors. The dashboard does not close it.
   */
  readonly client: Client
  /**
   * Creates a client from a visitor's user name and password. Required without `allowAnonymous`.
   *
   * A visitor can do only what their user can. The dashboard closes these clients.
   */
  readonly login?: ((credentials: Credentials) => Client) | undefined
  /**
   * Serves visitors who have not logged in, with the rights of `client`. With `login`, it does so
   * only while the cluster has no authentication. Default: false.
   *
   * Put your own login in front. For up to a second after authentication has been enabled, such
   * visitors can still read as `client`.
   */
  readonly allowAnonymous?: boolean | undefined
  /** Refuses all actions, and hides their buttons. Default: false. */
  readonly readOnly?: boolean | undefined
  /**
   * Host names under which browsers reach the dashboard, such as `ops.example.com`. `localhost` and
   * IP addresses are always allowed.
   *
   * Other names are refused, because any site can point its own name at this machine. For a proxy
   * on a port other than 80 or 443, add that port to its name or address: `ops.example.com:8080`.
   */
  readonly hosts?: readonly string[] | undefined
  /** The option `prefix` of the Coordinators. Default: `conclave`. */
  readonly prefix?: string | undefined
}

/** A request listener for `node:http`, which is also a middleware for Express and Connect. */
export interface Dashboard {
  (request: IncomingMessage, response: ServerResponse): void
  /** Logs all visitors out, and closes their clients. Later requests get the status 503. */
  close(): void
}

const OPTION_NAMES: Known<keyof DashboardOptions> = {
  client: true,
  login: true,
  allowAnonymous: true,
  readOnly: true,
  hosts: true,
  prefix: true,
}

/**
 * Creates the dashboard. It responds to every request that it gets, under any path.
 *
 * @throws {ConclaveError} `invalid-argument`, also if neither `login` nor `allowAnonymous` is set.
 * @example
 * const dashboard = createDashboard({ client, login: (auth) => connect({ auth }) })
 */
export function createDashboard(options: DashboardOptions): Dashboard {
  return buildDashboard(options, false)
}

/** Like {@link createDashboard}. `isAnonymous` promises that `client` has no user or certificate. */
export function buildDashboard(options: DashboardOptions, isAnonymous: boolean): Dashboard {
  checkDashboardOptions(options)
  const {
    client,
    login,
    allowAnonymous = false,
    readOnly = false,
    prefix = DEFAULT_PREFIX,
  } = options
  const hosts = (options.hosts ?? []).map((host) => host.toLowerCase())
  const visitors = new Visitors(client, login, allowAnonymous, isAnonymous)
  const api = new ApiHandler(visitors, {
    isReadOnly: readOnly,
    prefix,
    sharedReads: new SharedReads(client.clock),
  })
  const admission = new Admission(client.clock)
  const route = async (request: IncomingMessage, response: ServerResponse) => {
    if (!admission.acceptRequest(request, response)) return
    checkHost(request, hosts)
    visitors.checkOpen()
    // Express removes the path under which it has mounted the handler from `url`.
    const { originalUrl = request.url ?? '/' } = request as { originalUrl?: string }
    const [, path = '', search = ''] = /^([^?]*)\??(.*)$/s.exec(originalUrl)!
    const name = /\/api\/(\w+)$/.exec(path)?.[1]
    // The dashboard itself may be mounted at a path such as `/api/dashboard`.
    const isVisit = request.method === 'GET' && request.headers[SESSION_HEADER] === undefined
    if (name === undefined || (isVisit && !isQuery(name)))
      return sendPageFile(path, request, response)
    checkOrigin(request, hosts)
    await admission.run(request, response, (call) =>
      api.handle({ ...call, name, search, request }, response),
    )
  }
  const listener = (request: IncomingMessage, response: ServerResponse) =>
    void route(request, response).catch((error: unknown) => sendError(response, error, client.log))
  return Object.assign(listener, { close: () => visitors.close() })
}

function checkDashboardOptions(options: DashboardOptions): void {
  checkOptions(options, OPTION_NAMES)
  const {
    client,
    login,
    allowAnonymous = false,
    readOnly = false,
    hosts = [],
    prefix,
  } = options ?? {}
  if (client?.maintenance === undefined)
    throw invalidArgument(`client must be a client from connect(), not ${describeValue(client)}.`)
  checkOptionalFunction(login, 'login')
  checkBoolean(allowAnonymous, 'allowAnonymous')
  checkBoolean(readOnly, 'readOnly')
  if (prefix !== undefined) checkName(prefix, 'prefix')
  checkList(hosts, 'hosts')
  for (const host of hosts) {
    checkString(host, 'each of hosts')
    if (!/^([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?$/i.test(host))
      throw invalidArgument(
        `hosts must have names such as 'ops.example.com' or 'ops.example.com:8080', without a scheme or path, not ${describeValue(host)}.`,
      )
    const port = Number(/:(\d+)$/.exec(host)?.[1] ?? 80)
    if (port < 1 || port > 65_535)
      throw invalidArgument(`hosts must have ports from 1 to 65535, not ${describeValue(host)}.`)
  }
  if (login === undefined && !allowAnonymous)
    throw invalidArgument(
      'The dashboard needs the option login, such as (auth) => connect({ auth }). If your server has its own login in front of it, pass allowAnonymous: true.',
    )
}
