/** A cluster's folder as an operator uses it, with members in the test's process. */

import { createPrivateKey, randomBytes, sign, X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from '@jest/globals'
import { AsnConvert } from '@peculiar/asn1-schema'
import { Certificate, Validity } from '@peculiar/asn1-x509'
import { ClusterFolder, DAY_MS } from '../../cli/cluster/setup/cluster-folder.js'
import { ServiceFolder } from '../../cli/cluster/setup/service-folder.js'
import { applyEnvFile } from '../../cli/members/proc/env-file.js'
import { parseServerCommand } from '../../cli/members/server/server-options.js'
import { type Server, type ServerOptions, startServer } from '../../server/index.js'
import { cleanups } from './cleanups.js'
import { initCluster } from './cluster-folder.js'
import { runInProcess } from './tools/own-command.js'

/** Reads and edits the files of a folder, and runs commands on it. */
export class OperatedFolder {
  constructor(readonly dir: string) {}

  /** Runs `init`; by default, for one member on localhost. */
  static async create(...flags: string[]): Promise<OperatedFolder> {
    const chosen = flags.length > 0 ? flags : ['--hosts=localhost']
    return new OperatedFolder(await initCluster('--for=systemd', ...chosen))
  }

  path(name: string): string {
    return join(this.dir, name)
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8')
  }

  edit(name: string, change: (text: string) => string): void {
    writeFileSync(this.path(name), change(this.read(name)))
  }

  readCertificate(holder: string): X509Certificate {
    return new X509Certificate(this.read(`${holder}/cert.pem`))
  }

  /** Returns the contents of a holder's files. */
  copyTls(holder: string) {
    const read = (name: string) => this.read(`${holder}/${name}.pem`)
    return { ca: read('ca'), cert: read('cert'), key: read('key') }
  }

  /** Returns the flags with which a command connects as root. */
  toAdminFlags(): string[] {
    return Object.entries({ cacert: 'ca', cert: 'cert', key: 'key' }).map(
      ([flag, name]) => `--${flag}=${this.path(`admin/${name}.pem`)}`,
    )
  }

  attempt(...args: string[]) {
    return runInProcess([...args, `--dir=${this.dir}`])
  }

  /** Runs a command that must succeed without a warning, and returns its output. */
  async run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(...args)
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    return stdout
  }

  /** Writes what `credentials` writes, without a cluster. */
  async writeService(name: string, days = 365, mountPath?: string): Promise<void> {
    const service = new ServiceFolder(await ClusterFolder.open(this.dir), name)
    await service.write({ password: 'first', validMs: days * DAY_MS, mountPath })
  }

  /** Signs a certificate again as version 0.3 did: with a random serial number, and no record. */
  signUnrecorded(holder: string, [start, end] = [-1, 365]): void {
    const certificate = AsnConvert.parse(this.readCertificate(holder).raw, Certificate)
    const toDate = (days: number) => new Date(Date.now() + days * DAY_MS)
    const tbsCertificate = Object.assign(certificate.tbsCertificate, {
      serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
      validity: new Validity({ notBefore: toDate(start), notAfter: toDate(end) }),
    })
    const key = createPrivateKey(this.read('authority/key.pem'))
    const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), key)
    certificate.signatureValue = Uint8Array.from(signature).buffer
    const der = Buffer.from(AsnConvert.serialize(certificate))
    this.edit(`${holder}/cert.pem`, () => new X509Certificate(der).toString())
  }

  /** Starts the member `localhost` on free ports. It reads its files from the folder. */
  async startMember(changes: ServerOptions = {}): Promise<Server> {
    const settings = this.read('members/localhost/conclave.env')
      .replace(/localhost:23(79|80)/g, '127.0.0.1:0')
      .replace(/^ETCD_(BACKUP|LISTEN_METRICS).*/gm, '')
      .replaceAll('/etc/conclave', this.path('members/localhost'))
    const { options } = parseServerCommand([], applyEnvFile(settings, {}))
    const server = await startServer({ ...options, storage: 'memory', bcryptCost: 4, ...changes })
    cleanups.push(() => server.stop())
    await server.ready()
    return server
  }
}
