/** Health checks accept the certificates that requests accept. */

import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import tls from 'node:tls'
import { credentials, Server, ServerCredentials } from '@grpc/grpc-js'
import { expect, jest, test } from '@jest/globals'
import { afterTest, describeTls } from '../../../test/support/tools/tls-setup.js'
import { grpcCheck } from '../../adapters/grpc/grpc-health.js'
import { createInstance } from '../instance.js'
import { httpCheck, sidecarHttpCheck } from './probes.js'

describeTls('with a certificate for the service', (certificates) => {
  const issued = certificates.issue('billing', 'DNS:billing')
  const [cert, key] = [Buffer.from(issued.cert), Buffer.from(issued.key)]
  const ca = Buffer.from(certificates.ca.cert)
  const { signal } = new AbortController()
  const create = (name: string, port: number) =>
    createInstance({ name, address: '127.0.0.1', port, protocol: 'https' }, () => 'a')

  test('httpCheck passes for that service only', async () => {
    const server = createServer({ cert, key }, (_, reply) => reply.end()).listen(0, '127.0.0.1')
    afterTest(() => server.close())
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    // Stands for NODE_EXTRA_CA_CERTS.
    const trusting = tls.createSecureContext({ ca })
    const spy = jest.spyOn(tls, 'createSecureContext').mockReturnValue(trusting)
    afterTest(() => spy.mockRestore())
    await httpCheck()(create('billing', port), signal)
    await expect(httpCheck()(create('other', port), signal)).rejects.toThrow('altnames')
  })

  test("a sidecar's check accepts another name and authority, and follows the status", async () => {
    const server = createServer({ cert, key }, ({ url }, reply) =>
      reply.writeHead(url === '/up' ? 200 : 503).end(),
    ).listen(0, '127.0.0.1')
    afterTest(() => server.close())
    await once(server, 'listening')
    const instance = create('other', (server.address() as AddressInfo).port)
    await sidecarHttpCheck('/up')(instance, signal)
    await expect(sidecarHttpCheck('/down')(instance, signal)).rejects.toThrow('status 503')
  })

  test('grpcCheck connects to that service only', async () => {
    const server = new Server()
    afterTest(() => server.forceShutdown())
    const own = ServerCredentials.createSsl(null, [{ cert_chain: cert, private_key: key }])
    const port = await new Promise<number>((resolve) =>
      server.bindAsync('127.0.0.1:0', own, (_, bound) => resolve(bound)),
    )
    const check = grpcCheck({ credentials: credentials.createSsl(ca) })
    await expect(check(create('billing', port), signal)).rejects.toThrow('UNIMPLEMENTED')
    await expect(check(create('other', port), signal)).rejects.toThrow('altnames')
  })
})
