/** Finds the metadata and the credentials in a request to the JSON gateway. */

import type { CallContext } from '../../../client/host/calls/service.js'
import type { HttpRequest } from '../../host/network/http.js'
import { hasTrustedOrigin } from '../web-pages.js'

const METADATA_PREFIX = 'grpc-metadata-'

/** Heap in bytes of the objects that read and write JSON for one call. */
const CALL_BYTES = 6_500

/** Returns the context of a call. The gateway has no identity of its own. */
export function readCaller(
  request: HttpRequest,
  cors: readonly string[],
): Omit<CallContext, 'signal'> {
  const { headers, caller } = request
  const isTrusted = hasTrustedOrigin(request, cors)
  const metadata: Record<string, string> = Object.create(null)
  for (const [name, value = ''] of Object.entries(headers))
    if (name.startsWith(METADATA_PREFIX)) metadata[name.slice(METADATA_PREFIX.length)] = value
  let token = headers['authorization']
  // Browsers cannot set the headers of a WebSocket.
  if (request.acceptWebSocket !== undefined) {
    token ??= /^Bearer, *(.+)/.exec(headers['sec-websocket-protocol'] ?? '')?.[1]
    if (isTrusted) token ??= /(?:^|; ?)token=([^;]+)/.exec(headers['cookie'] ?? '')?.[1]
  }
  if (token !== undefined) metadata['authorization'] = token
  const commonName = isTrusted ? caller.commonName : undefined
  return { metadata, peer: caller.peer, commonName, extraHeapBytes: CALL_BYTES }
}
