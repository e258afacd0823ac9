/** Warnings of a listener about clients that use the wrong protocol. */

import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, expect, jest, test } from '@jest/globals'
import type { ServiceTable } from '../../../../client/host/calls/service.js'
import { silentLog } from '../../../../client/host/log.js'
import { Http2Listener } from './listener.js'

const TLS_HANDSHAKE = Buffer.of(0x16)

afterEach(() => {
  jest.restoreAllMocks()
})

test('does not warn about a client that tries TLS because the starting server disconnected it', async () => {
  const now = jest.spyOn(performance, 'now').mockReturnValue(0)
  const warn = jest.fn()
  let serve: (table: ServiceTable) => void = () => {}
  const services = new Promise<ServiceTable>((resolve) => {
    serve = resolve
  })
  const listener = new Http2Listener({ log: { ...silentLog, warn } })
  const server = await listener.listen({ url: 'http://127.0.0.1:0', requestBytesMax: 1 }, services)
  const open = () => connect(Number(new URL(server.url).port), '127.0.0.1').resume()
  try {
    await once(open(), 'close')
    serve([])
    await once(open().end(TLS_HANDSHAKE), 'close')
    expect(warn).not.toHaveBeenCalled()

    now.mockReturnValue(10_000)
    await once(open().end(TLS_HANDSHAKE), 'close')
    expect(warn).toHaveBeenCalledTimes(1)
  } finally {
    await server.close(0)
  }
})
