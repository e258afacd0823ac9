/** Issues certificates whose start and end a test chooses. */

import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runOpenssl } from '../support/tools/certificates.js'

/** The days from now on which a certificate starts and ends. */
export type Days = readonly [start: number, end: number]

/** An authority with its files in a directory. A name has the files `<name>.pem` and `<name>.key`. */
export class DatedAuthority {
  constructor(
    readonly openssl: string,
    readonly directory: string,
  ) {
    const config = [
      `[ca]\ndefault_ca=own\n[own]\ndatabase=${this.path('index')}\nnew_certs_dir=${directory}`,
      'default_md=sha256\nrand_serial=yes\nunique_subject=no\npolicy=names\n[names]\nCN=supplied',
      '[authority]\nbasicConstraints=critical,CA:TRUE',
      '[leaf]\nsubjectAltName=IP:127.0.0.1,DNS:localhost\nextendedKeyUsage=serverAuth,clientAuth\n',
    ]
    writeFileSync(this.path('config'), config.join('\n'))
    writeFileSync(this.path('index'), '')
    this.issue('ca')
  }

  path(name: string): string {
    return join(this.directory, name)
  }

  /** Writes the certificate of a name, which is also its common name. A renewal keeps the key. */
  issue(name: string, [start, end]: Days = [-1, 365]): void {
    const run = (...args: string[]) => runOpenssl(this.openssl, args)
    const [key, request] = [this.path(`${name}.key`), this.path(`${name}.csr`)]
    const toDate = (days: number) =>
      new Date(Date.now() + days * 86_400_000).toJSON().replace(/\.\d+|[-:T]/g, '')
    if (!existsSync(key)) {
      const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
      run('req', ...newKey, '-keyout', key, '-out', request, '-subj', `/CN=${name}`)
    }
    run(
      ...[
        'ca',
        '-batch',
        '-notext',
        '-config',
        this.path('config'),
        '-keyfile',
        this.path('ca.key'),
      ],
      ...(name === 'ca' ? ['-selfsign'] : ['-cert', this.path('ca.pem')]),
      ...['-extensions', name === 'ca' ? 'authority' : 'leaf', '-in', request],
      ...['-startdate', toDate(start), '-enddate', toDate(end), '-out', this.path(`${name}.pem`)],
    )
  }

  /** Returns the flags of a client with the certificate of a name. */
  toClientFlags(name: string): string[] {
    const files = { cacert: 'ca.pem', cert: `${name}.pem`, key: `${name}.key` }
    return Object.entries(files).map(([flag, file]) => `--${flag}=${this.path(file)}`)
  }
}
