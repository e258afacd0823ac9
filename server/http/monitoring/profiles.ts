/** CPU profiles and heap snapshots under `/debug/pprof/`, in V8's formats. */

import { RpcError, Status } from '../../../client/wire/status.js'
import type { Member } from '../../member/member.js'
import { JSON_HEADERS, send, TEXT_HEADERS } from '../responses.js'
import type { HttpExchange, HttpRoute } from '../router.js'
import { createAdminRoute } from './admin-route.js'

const PATH = '/debug/pprof/'
const SECONDS_DEFAULT = 30
const SECONDS_MAX = 300

const INDEX = `Profiles for Chrome DevTools:
${PATH}profile?seconds=${SECONDS_DEFAULT}  CPU profile
${PATH}heap                heap snapshot; pauses the member
`

/** Shared by all members in the process, because a profile covers all of them. */
let isProfiling = false

/** Creates the routes that `--enable-pprof` adds. */
export function createProfileRoutes(member: Member): HttpRoute[] {
  const createRoute = (name: string, run: (exchange: HttpExchange) => Promise<void>) =>
    createAdminRoute(member, {
      path: PATH + name,
      methods: ['GET'],
      async handle(exchange) {
        if (isProfiling)
          throw new RpcError(Status.ABORTED, 'another profile is in progress; retry after it')
        isProfiling = true
        try {
          await run(exchange)
        } finally {
          isProfiling = false
        }
      },
    })
  const sendIndex = ({ path, response }: HttpExchange) =>
    send(response, PATH.startsWith(path) ? 200 : 404, TEXT_HEADERS, INDEX)
  return [
    ...[PATH, PATH.slice(0, -1)].map((path) => ({ path, methods: ['GET'], handle: sendIndex })),
    createRoute('profile', (exchange) => sendCpuProfile(member, exchange)),
    createRoute('heap', sendHeapSnapshot),
  ]
}

async function sendCpuProfile(member: Member, { query, response }: HttpExchange): Promise<void> {
  const text = query.get('seconds')
  const seconds = Number(text ?? SECONDS_DEFAULT)
  if (!(seconds > 0 && seconds <= SECONDS_MAX))
    throw new RpcError(
      Status.INVALID_ARGUMENT,
      `seconds must be a number above 0 and at most ${SECONDS_MAX}, not ${JSON.stringify(text)}`,
    )
  if (response.destroyed) return
  const controller = new AbortController()
  response.once('close', () => controller.abort())
  const release = member.onStop(() => controller.abort())
  try {
    const { recordCpuProfile } = await import('../../host/process/diagnostics.js')
    const profile = await recordCpuProfile(seconds * 1000, controller.signal)
    send(response, 200, toDownloadHeaders('conclave.cpuprofile'), profile)
  } finally {
    release()
  }
}

async function sendHeapSnapshot({ response }: HttpExchange): Promise<void> {
  const { writeHeapSnapshot } = await import('../../host/process/diagnostics.js')
  response.writeHead(200, toDownloadHeaders('conclave.heapsnapshot'))
  await writeHeapSnapshot(response)
}

function toDownloadHeaders(name: string): Record<string, string> {
  return { ...JSON_HEADERS, 'Content-Disposition': `attachment; filename="${name}"` }
}
