/** Certificates, servers and calls for the TLS tests. */

import { afterAll } from '@jest/globals'
import { type Log, silentLog } from '../../../client/host/log.js'
import type { Channel, TlsOptions } from '../../../client/host/transport.js'
import { KV, Peer } from '../../../client/wire/methods.js'
import { Http2Transport } from '../../../server/host/http2/client/transport.js'
import { type ServerOptions, startServer } from '../../../server/index.js'
import { cleanups } from '../cleanups.js'
import { waitFor } from '../processes/process-cluster.js'
import { describeWithTools, type Tools } from '../skip.js'
import { type Certificate, type Certificates, makeCertificates } from './certificates.js'
import { findTool } from './find-tool.js'

const openssl = findTool('openssl', 'OPENSSL_BIN')

/** Declares tests that need certificates. Without one of the tools they are skipped. */
export function describeTls(
  name: string,
  declare: (certificates: Certificates) => void,
  tools: Tools = {},
): void {
  describeWithTools({ openssl, ...tools }, name, () => {
    const certificates = makeCertificates(openssl!)
    afterAll(() => certificates.remove())
    declare(certificates)
  })
}

/** Runs a function after the current test. */
export function afterTest(cleanup: () => unknown): void {
  cleanups.push(cleanup)
}

/** Creates a log that records its warnings. */
export function recordWarnings() {
  const warnings: string[] = []
  const log: Log = {
    ...silentLog,
    warn: (message, fields = {}) =>
      void warnings.push([message, ...Object.values(fields)].join(' | ')),
  }
  const waitForWarning = (pattern: RegExp) =>
    waitFor(`${pattern}`, () => warnings.some((line) => pattern.test(line))).catch((error) => {
      throw new Error(`${error.message} in: ${warnings.join('\n')}`)
    })
  return { log, warnings, waitForWarning }
}

/** Starts a single member in this process, by default with an https client URL. */
export async function startMember(options: ServerOptions) {
  const { log, ...recorded } = recordWarnings()
  const server = await startServer({
    storage: 'memory',
    listenClientUrls: ['https://127.0.0.1:0'],
    // The port is not known yet, and clients must not discover one that belongs to another server.
    advertiseClientUrls: [],
    listenPeerUrls: ['http://127.0.0.1:0'],
    log,
    ...options,
  })
  afterTest(() => server.stop())
  await server.ready()
  return { server, url: server.clientUrls[0]!, ...recorded }
}

/** The options for a certificate on client URLs. */
export function clientFiles({ certFile, keyFile }: Certificate) {
  return { certFile, keyFile }
}

/** The options for mutual TLS between peers. */
export function peerFiles({ certFile, keyFile }: Certificate, ca: Certificate) {
  return { peerCertFile: certFile, peerKeyFile: keyFile, peerTrustedCaFile: ca.certFile }
}

/** Opens a channel until the end of the test. */
export function openChannel(url: string, tls: TlsOptions): Channel {
  const channel = new Http2Transport().connect(url, { tls })
  afterTest(() => channel.close())
  return channel
}

/** Whether a write succeeds. */
export function canWrite(channel: Channel): Promise<boolean> {
  return succeeds(channel.call(KV.put, { key: Buffer.from('a') }))
}

/** Whether a call to a peer URL succeeds. */
export function canCallPeer(channel: Channel): Promise<boolean> {
  return succeeds(channel.call(Peer.describe, {}))
}

function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  )
}
