/** `PUT /config/local/log` changes the log level until the member restarts, as in etcd 3.4. */

import { RpcError, Status } from '../../../client/wire/status.js'
import { LOG_LEVELS } from '../../config/options.js'
import { isAdjustable, type LogLevel, parseLogLevel } from '../../host/log/log-level.js'
import type { HttpRequest } from '../../host/network/http.js'
import type { Member } from '../../member/member.js'
import type { HttpRoute } from '../router.js'
import { createAdminRoute } from './admin-route.js'

const BODY_BYTES_MAX = 1024

/** Creates the route. */
export function createLogLevelRoute(member: Member): HttpRoute {
  const { log } = member
  return createAdminRoute(member, {
    path: '/config/local/log',
    methods: ['PUT'],
    async handle({ request, response }) {
      if (!isAdjustable(log))
        throw new RpcError(
          Status.UNIMPLEMENTED,
          'the program that embeds this server owns the logger; change the level there',
        )
      const level = await readLevel(request)
      // Logged first, because the new level may hide the line.
      log.warn('changing the log level', { to: level, remote: request.caller.peer })
      log.setLevel(level)
      response.writeHead(204)
      response.end()
    },
  })
}

async function readLevel(request: HttpRequest): Promise<LogLevel> {
  let body = Buffer.alloc(0)
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    body = Buffer.concat([body, chunk])
    if (body.length > BODY_BYTES_MAX) break
  }
  request.resume()
  const level = body.length > BODY_BYTES_MAX ? undefined : parseBody(new TextDecoder().decode(body))
  if (level !== undefined) return level
  throw new RpcError(
    Status.INVALID_ARGUMENT,
    `the body must be at most ${BODY_BYTES_MAX} bytes of JSON in UTF-8, such as {"Level":"debug"}; the levels are ${LOG_LEVELS.join(', ')}`,
  )
}

function parseBody(text: string): LogLevel | undefined {
  try {
    const body = JSON.parse(text)
    const name: unknown = body.Level ?? body.level
    return typeof name === 'string' && name !== '' ? parseLogLevel(name) : undefined
  } catch {
    return undefined
  }
}
