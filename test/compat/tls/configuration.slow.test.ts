/** TLS options and files: errors, warnings, and the formats that are accepted. */

import { createHash, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { AsnConvert } from '@peculiar/asn1-schema'
import { CertificateList, TBSCertList } from '@peculiar/asn1-x509'
import { resolveTlsConfig } from '../../../server/host/tls/config.js'
import { warnAboutExposure } from '../../../server/host/tls/exposure.js'
import { parseRevokedSerials } from '../../../server/host/tls/revocation-file.js'
import type { ServerOptions } from '../../../server/index.js'
import {
  canWrite,
  clientFiles,
  describeTls,
  openChannel,
  peerFiles,
  recordWarnings,
  startMember,
} from '../../support/tools/tls-setup.js'

describeTls('the TLS configuration', (certificates) => {
  const { ca, server, client, other, expired, directory } = certificates
  const list = certificates.revoke('list', [other, expired])
  const files = clientFiles(server)
  const key = Buffer.from(server.key).toString()
  const noFiles = { certFile: '', keyFile: '' }
  const write = (name: string, content: string | Uint8Array) => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }

  test.each<[RegExp, ServerOptions]>([
    [/must be provided for client url/, noFiles],
    [/KeyFile and CertFile are not presented/, { listenPeerUrls: ['https://127.0.0.1:0'] }],
    [/must both be present: set `keyFile`/, { keyFile: '' }],
    [/`certFile`.*no such file/, { certFile: join(directory, 'missing') }],
    [/not a regular file/, { trustedCaFile: directory }],
    [/larger than 1 MiB/, { trustedCaFile: write('large', Buffer.alloc(2 ** 20 + 1)) }],
    [/`trustedCaFile`.*any PEM data/, { trustedCaFile: write('empty', '') }],
    [/`certFile`.*any PEM data/, { certFile: server.keyFile }],
    [/incomplete/, { keyFile: write('half', key.slice(0, 150)) }],
    [/passphrase/, { keyFile: write('locked', key.replaceAll('PRIVATE', 'ENCRYPTED PRIVATE')) }],
    [/does not match public key/, { keyFile: other.keyFile }],
    [/not its content/, { keyFile: key }],
    [
      /not a complete revocation list/,
      { clientCrlFile: write('der', new X509Certificate(ca.cert).raw) },
    ],
    [/mutually exclusive/, { peerCertAllowedCn: ['a'], peerCertAllowedHostname: ['a'] }],
    [/unexpected TLS version "TLS1.1"/, { tlsMinVersion: 'TLS1.1' as never }],
    [/greater than max version/, { tlsMinVersion: 'TLS1.3', tlsMaxVersion: 'TLS1.2' }],
    [/only TLS1.3/, { tlsMinVersion: 'TLS1.3', cipherSuites: ['TLS_AES_128_GCM_SHA256'] }],
    [/unexpected TLS cipher suite "ALL"/, { cipherSuites: ['ALL'] }],
    [/RC4 and 3DES/, { cipherSuites: ['TLS_RSA_WITH_RC4_128_SHA'] }],
    [/from 1 to 1000, not 0/, { peerAutoTls: true, selfSignedCertValidityYears: 0 }],
  ])('is refused with %s', async (message, options) => {
    const error = await startMember({ ...files, ...options }).catch((reason) => reason)
    expect(error).toMatchObject({ code: 'CONFIG_INVALID', message: expect.stringMatching(message) })
    expect(error.message).not.toContain(key.split('\n')[1])
  })

  test.each<[RegExp, ServerOptions]>([
    [/ignoring client auto TLS/, { autoTls: true }],
    [/not checked with auto TLS/, { ...noFiles, autoTls: true, clientCertAuth: true }],
    [/without a certificate/, { clientCrlFile: list.derFile }],
    [/all public authorities/, { clientCertAuth: true }],
    [/do not apply to peers on http:/, peerFiles(server, ca)],
    [/has expired/, clientFiles(expired)],
  ])('causes the warning %s', async (message, options) => {
    const { warnings } = await startMember({ ...files, ...options })
    expect(warnings).toEqual([expect.stringMatching(message)])
  })

  test('causes one warning for unprotected URLs beyond loopback', () => {
    const warn = (clients: string[], peers: string[], options: ServerOptions, hasUsers = false) => {
      const { log, warnings } = recordWarnings()
      const urls = {
        listenClientUrls: clients,
        listenClientHttpUrls: [],
        listenMetricsUrls: [],
        listenPeerUrls: peers,
      }
      warnAboutExposure(log, urls, resolveTlsConfig(options, urls), hasUsers)
      return warnings.map((line) => line.split(' | ').slice(1))
    }
    const [plain, secure] = ['http://0.0.0.0:1', 'https://[::]:2']
    expect(
      warn(['http://localhost:1', 'unix:///a'], ['http://[::1]:1', 'http://127.0.0.2:1'], {}),
    ).toEqual([])
    expect(warn([plain], [secure], { peerAutoTls: true })).toEqual([[plain, `${plain},${secure}`]])
    expect(warn([plain], [], {}, true)).toEqual([[plain, '']])
    expect(warn([secure], [], files)).toEqual([['', secure]])
    expect(warn([secure], [secure], { ...files, ...peerFiles(server, ca) }, true)).toEqual([])
    expect(warn([secure], [], { ...files, trustedCaFile: ca.certFile })).toEqual([])
  })

  test.each<[string, (text: string) => string | Buffer]>([
    ['a BOM and CRLF', (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
    ['UTF-16', (text) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['comments and indentation', (text) => `# für m1\n${text.replaceAll('\n', ' \n  ')}`],
    ['a single line', (text) => text.replaceAll('\n', '')],
  ])('reads files with %s', async (_, convert) => {
    const save = (name: string, ...paths: string[]) =>
      write(name, convert(paths.map((path) => readFileSync(path, 'utf8')).join('')))
    const both = save('both', server.keyFile, server.certFile)
    const { url } = await startMember({
      certFile: both,
      keyFile: both,
      trustedCaFile: save('trusted', ca.certFile),
      clientCrlFile: save('revoked', list.pemFile),
    })
    expect(await canWrite(openChannel(url, { ca: ca.cert, ...client }))).toBe(true)
    expect(await canWrite(openChannel(url, { ca: ca.cert, ...other }))).toBe(false)
  })

  test.each(['derFile', 'pemFile'] as const)(
    'never takes part of a revocation list for the whole: %s',
    (format) => {
      const bytes = readFileSync(list[format])
      expect(parseRevokedSerials(bytes).size).toBe(2)
      for (let length = 0; length < bytes.length - 1; length++)
        expect(() => parseRevokedSerials(bytes.subarray(0, length))).toThrow(/^the file is/)
    },
  )

  test('reads all entries of a revocation list, or refuses it', () => {
    const der = readFileSync(list.derFile)
    expect(() => parseRevokedSerials(Buffer.concat([der, der]))).toThrow(/^the file is/)
    const { tbsCertList, ...rest } = AsnConvert.parse(der, CertificateList)
    const change = (fields: object) => {
      const content = new TBSCertList({ ...tbsCertList, ...fields })
      const { signature, signatureAlgorithm } = rest
      const changed = new CertificateList({ tbsCertList: content, signature, signatureAlgorithm })
      return Buffer.from(AsnConvert.serialize(changed))
    }
    expect(parseRevokedSerials(change({ nextUpdate: undefined })).size).toBe(2)
    const [first, last] = tbsCertList.revokedCertificates!
    const revokedCertificates = [...Array(3500).fill(first), last]
    expect(parseRevokedSerials(change({ revokedCertificates })).size).toBe(2)
  })

  test('parses a damaged revocation list or explains the failure', () => {
    const originals = [readFileSync(list.derFile), readFileSync(list.pemFile)]
    const messages = new Set<string>()
    for (let seed = 0; seed < 5000; seed++) {
      const random = createHash('sha256').update(`${seed}`).digest()
      const bytes = Buffer.from(originals[seed % 2]!)
      for (const at of [0, 3, 6]) bytes[random.readUInt16BE(at) % bytes.length] = random[at + 2]!
      try {
        parseRevokedSerials(bytes)
      } catch (error) {
        messages.add((error as Error).message)
      }
    }
    expect([...messages].sort()).toEqual([
      expect.stringContaining('is incomplete'),
      expect.stringContaining('not a complete revocation list'),
    ])
  })
})
