/** A client follows its certificate files, and accepts a common name in place of alternative names. */

import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from '@jest/globals'
import { type ConnectOptions, connect } from '../../../client/index.js'
import { Session } from '../../../recipes/index.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { findTool } from '../../support/tools/find-tool.js'
import {
  afterTest,
  clientFiles,
  describeTls,
  recordWarnings,
  startMember,
} from '../../support/tools/tls-setup.js'
import { type FormFiles, FormWriter, withNames } from './certificate-forms.js'

function open(url: string, options: ConnectOptions) {
  const { log, warnings } = recordWarnings()
  const client = connect({ endpoints: url, env: {}, log, ...options })
  afterTest(() => client.close())
  // Each call has a connection of its own.
  return { client, warnings, readMetrics: () => client.maintenance.memberMetrics(url, []) }
}

const start = ({ ca, own }: FormFiles, url = 'https://127.0.0.1:0') =>
  startMember({ ...clientFiles(own), trustedCaFile: ca.certFile, listenClientUrls: [url] })

describeTls('a client', ({ directory }) => {
  const writer = new FormWriter(findTool('openssl', 'OPENSSL_BIN')!, directory)
  const [old, renewed] = [0, 1].map(() => writer.write(withNames('IP:127.0.0.1'))) as [
    FormFiles,
    FormFiles,
  ]
  const link = join(directory, '..data')
  const tls = { caFile: join(link, 'ca'), certFile: join(link, 'cert'), keyFile: join(link, 'key') }
  const env = {
    CONCLAVE_CACERT: tls.caFile,
    CONCLAVE_CERT: tls.certFile,
    CONCLAVE_KEY: tls.keyFile,
  }

  /** Replaces the files as Kubernetes does. */
  function mount({ ca, own: { cert, key } }: FormFiles): void {
    const version = mkdtempSync(join(directory, 'version-'))
    for (const [name, pem] of Object.entries({ ca: ca.cert, cert, key }))
      writeFileSync(join(version, name), pem)
    symlinkSync(version, `${link}.new`)
    renameSync(`${link}.new`, link)
  }

  test.each([
    ['options', { tls }],
    ['environment', { env }],
  ])('uses renewed files from the %s for all connections', async (_, options) => {
    mount(old)
    const { server, url } = await start(old)
    const { client, readMetrics } = open(url, options)
    await client.kv.get('a')
    await server.stop()
    await start(renewed, url)
    await expect(client.kv.get('a')).rejects.toMatchObject({ code: 'tls' })
    mount(renewed)
    await readMetrics()
    await waitFor('a write', () => client.kv.put('a', '1').then(Boolean, () => false))
    const session = await Session.create(client, { releaseOn: 'exit' })
    await waitFor('a lifeline', () => session.releaseOn === 'exit')
  })

  test.each([
    ['an empty key', tls.keyFile, ''],
    ['a missing key', tls.keyFile, undefined],
    ['a new certificate with the old key', tls.certFile, renewed.own.cert],
    ['half of a list of authorities', tls.caFile, `${renewed.ca.cert}${old.ca.cert}`.slice(0, -99)],
  ])('keeps the previous files and warns once if it finds %s', async (_, path, content) => {
    mount(old)
    const { warnings, readMetrics } = open((await start(old)).url, { tls })
    if (content === undefined) rmSync(path)
    else writeFileSync(path, content)
    await readMetrics()
    await readMetrics()
    expect(warnings).toEqual([expect.stringContaining(path)])
  })

  test('reads a pipe only once', async () => {
    mount(old)
    const [{ url }, keyFile] = [await start(old), join(directory, 'pipe')]
    execFileSync('mkfifo', [keyFile])
    spawn('cp', [tls.keyFile, keyFile])
    expect(await open(url, { tls: { ...tls, keyFile } }).client.kv.count('a')).toBe(0)
  })

  test.each([
    ['accepts', 'leaf', '', ''],
    ['refuses', 'other', '', ''],
    ['refuses', 'leaf', 'DNS:other', ''],
    ['refuses', 'leaf', '', 'permitted;DNS:other'],
    ['accepts', 'leaf.test', '', 'permitted;DNS:test'],
    ['refuses', 'leaf.test', '', 'permitted;DNS:other'],
  ])(
    '%s a common name for %s, with names %j and constraints %j',
    async (verdict, serverName, subjectAltName, nameConstraints) => {
      const { ca, own } = writer.write(({ authority, leaf }) => {
        const by = authority('root', { extensions: { nameConstraints } })
        const flags = serverName === 'leaf.test' ? ['-subj', '/CN=leaf.test'] : []
        return [[by], [leaf({ by, flags, extensions: { subjectAltName } })]]
      })
      const { url } = await startMember(clientFiles(own))
      const { client, warnings, readMetrics } = open(url, { tls: { ca: ca.cert, serverName } })
      if (verdict === 'refuses')
        return expect(client.kv.get('a')).rejects.toThrow(/is valid for|permitted subtree/)
      await Promise.all([client.kv.get('a'), readMetrics()])
      expect(warnings).toEqual([expect.stringContaining('DNS:leaf')])
    },
  )
})
