/**
 * Certificates for TLS tests, made by openssl in a temporary directory.
 *
 * One authority signs the certificates for 127.0.0.1 and localhost, for another host, and for a
 * client. A second authority, which the tests do not trust, signs one more client certificate. The
 * certificates are valid for a day.
 */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'

/** A certificate and its key, as files and as bytes. */
export interface Certificate {
  readonly certFile: string
  readonly keyFile: string
  readonly cert: Uint8Array
  readonly key: Uint8Array
}

/** The certificates for a test. */
export interface Certificates {
  readonly ca: Certificate
  /** Certificate for a server at 127.0.0.1 and localhost. */
  readonly server: Certificate
  /** Same as `server`, but expired. */
  readonly expired: Certificate
  /** Certificate for a server at `other.example`. */
  readonly other: Certificate
  readonly client: Certificate
  /** Certificate for a client, signed by an authority other than `ca`. */
  readonly untrusted: Certificate
  /** The temporary directory with all files. */
  readonly directory: string
  /**
   * Creates another certificate.
   *
   * @param name its common name, and the name of its files.
   * @param hosts as for openssl: `IP:127.0.0.1,DNS:localhost`, which is the default.
   * @param by default `ca`.
   */
  issue(name: string, hosts?: string, by?: Certificate): Certificate
  /** Creates an intermediate authority under `ca`. */
  issueAuthority(name: string): Certificate
  /** Creates a revocation list of `ca`, and returns the paths of its two formats. */
  revoke(name: string, revoked: readonly Certificate[]): { pemFile: string; derFile: string }
  remove(): void
}

const VALID_DAYS = 1

/** Returns the output of openssl. It runs five times as fast without the system's authorities. */
export function runOpenssl(openssl: string, args: readonly string[]): Buffer {
  return execFileSync(openssl, args, {
    stdio: 'pipe',
    env: { ...process.env, SSL_CERT_FILE: devNull },
  })
}

/** Creates all certificates. @throws if openssl fails. */
export function makeCertificates(openssl: string): Certificates {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-tls-'))
  const path = (name: string) => join(directory, name)
  const run = (...args: string[]) => runOpenssl(openssl, args)
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  const load = (name: string): Certificate => ({
    certFile: path(`${name}.pem`),
    keyFile: path(`${name}.key`),
    cert: readFileSync(path(`${name}.pem`)),
    key: readFileSync(path(`${name}.key`)),
  })
  const authority = (name: string) => {
    const out = ['-keyout', path(`${name}.key`), '-out', path(`${name}.pem`)]
    run('req', '-x509', ...key, ...out, '-subj', `/CN=${name}`, '-days', String(VALID_DAYS))
    return load(name)
  }
  const signed = (name: string, by: Certificate, hosts: string, days = VALID_DAYS, more = '') => {
    const request = path(`${name}.csr`)
    const extensions = path(`${name}.ext`)
    writeFileSync(
      extensions,
      `subjectAltName=${hosts}\nextendedKeyUsage=serverAuth,clientAuth\n${more}`,
    )
    run('req', ...key, '-keyout', path(`${name}.key`), '-out', request, '-subj', `/CN=${name}`)
    const signer = ['-CA', by.certFile, '-CAkey', by.keyFile, '-CAcreateserial']
    const out = ['-out', path(`${name}.pem`), '-days', String(days), '-extfile', extensions]
    run('x509', '-req', '-in', request, ...signer, ...out)
    return load(name)
  }
  const here = 'IP:127.0.0.1,DNS:localhost'
  const ca = authority('ca')
  return {
    ca,
    server: signed('server', ca, here),
    expired: signed('expired', ca, here, -VALID_DAYS),
    other: signed('other', ca, 'DNS:other.example'),
    client: signed('client', ca, 'DNS:client'),
    untrusted: signed('untrusted', authority('other-ca'), 'DNS:client'),
    directory,
    issue: (name, hosts = here, by = ca) => signed(name, by, hosts),
    issueAuthority: (name) => signed(name, ca, here, VALID_DAYS, 'basicConstraints=CA:TRUE\n'),
    revoke(name, revoked) {
      const [config, index] = [path(`${name}.cnf`), path(`${name}.index`)]
      const [pemFile, derFile] = [path(`${name}.crl.pem`), path(`${name}.crl`)]
      writeFileSync(index, '')
      // The extension makes it a list of version 2, which etcd requires.
      writeFileSync(
        config,
        `[own]\ndatabase=${index}\ndefault_md=sha256\n[v2]\nauthorityKeyIdentifier=keyid\n`,
      )
      const command = [
        'ca',
        '-config',
        config,
        '-name',
        'own',
        '-cert',
        ca.certFile,
        '-keyfile',
        ca.keyFile,
      ]
      for (const { certFile } of revoked) run(...command, '-revoke', certFile)
      run(...command, '-gencrl', '-crlexts', 'v2', '-crldays', String(VALID_DAYS), '-out', pemFile)
      run('crl', '-in', pemFile, '-outform', 'DER', '-out', derFile)
      return { pemFile, derFile }
    },
    remove: () => rmSync(directory, { recursive: true, force: true }),
  }
}
