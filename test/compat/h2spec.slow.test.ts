/** Runs h2spec, a conformance test for HTTP/2 servers, against our listener. */

import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Http2Listener } from '../../server/host/http2/server/listener.js'
import { describeWithTools } from '../support/skip.js'
import { type Certificates, makeCertificates } from '../support/tools/certificates.js'
import { findTool } from '../support/tools/find-tool.js'

const [h2spec, openssl] = [findTool('h2spec', 'H2SPEC_BIN'), findTool('openssl', 'OPENSSL_BIN')]

describeWithTools({ h2spec, openssl }, 'h2spec', () => {
  let certificates: Certificates
  let directory: string

  beforeAll(async () => {
    certificates = makeCertificates(openssl!)
    directory = await mkdtemp(join(tmpdir(), 'conclave-h2spec-'))
  })
  afterAll(async () => {
    certificates?.remove()
    await rm(directory, { recursive: true, force: true })
  })

  test.each(['http', 'https'])('passes over %s', async (scheme) => {
    const tls = { certificate: certificates.server }
    const options = { url: `${scheme}://127.0.0.1:0`, requestBytesMax: 1_000_000, tls }
    const listening = await new Http2Listener().listen(options, [])
    const report = join(directory, `${scheme}.xml`)
    try {
      const args = ['--host', '127.0.0.1', '--port', new URL(listening.url).port]
      if (scheme === 'https') args.push('--tls', '--insecure')
      // h2spec exits with 1 if tests fail. The report names them.
      await promisify(execFile)(h2spec!, [...args, '--junit-report', report]).catch(() => {})
    } finally {
      await listening.close(0)
    }
    const xml = await readFile(report, 'utf8')
    const cases = [...xml.matchAll(/<testcase [^>]*classname="([^"]*)"[^>]*>(\s*<error>)?/g)]
    // An incomplete report must not pass.
    expect(cases.length).toBeGreaterThan(140)
    const failed = cases.filter(([, , error]) => error !== undefined).map(([, name]) => name!)
    expect(failed).toEqual([])
  })
})
