/** Certificates on which Go and OpenSSL disagree, or that break one of their common rules. */

import { createPublicKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Certificate } from '../../support/tools/certificates.js'
import { runOpenssl } from '../../support/tools/certificates.js'

/** A certificate and its key, in PEM format. */
interface Issued {
  readonly cert: string
  readonly key: string
}

interface IssueOptions {
  /** Default: the certificate signs itself. */
  readonly by?: Issued
  /** In the syntax of openssl. They replace the usual ones; an empty value removes one. */
  readonly extensions?: Readonly<Record<string, string>>
  readonly key?: string
  readonly flags?: readonly string[]
}

interface Issuer {
  authority(name: string, options?: IssueOptions): Issued
  leaf(options: IssueOptions): Issued
}

/** Returns the content of the CA file, and the certificates that the holder sends. */
type Form = (issuer: Issuer) => [trusted: Issued[], sent: Issued[]]

const EXPIRED = ['-days', '-1']
const NO_KEY_IDS = { subjectKeyIdentifier: 'none', authorityKeyIdentifier: 'none' }
const USUAL_LEAF = {
  subjectAltName: 'IP:127.0.0.1,DNS:localhost',
  extendedKeyUsage: 'serverAuth,clientAuth',
}
const toPem = ({ privateKey }: { privateKey: KeyObject }) =>
  privateKey.export({ type: 'pkcs8', format: 'pem' }) as string
const createEcKey = (namedCurve = 'P-256') => toPem(generateKeyPairSync('ec', { namedCurve }))
const RSA_KEYS = [1, 2].map(() => toPem(generateKeyPairSync('rsa', { modulusLength: 2048 })))

/** A root, an intermediate authority that the holder sends, and a leaf. */
function chainOf(options: {
  root?: IssueOptions
  middle?: IssueOptions
  leaf?: IssueOptions
}): Form {
  return ({ authority, leaf }) => {
    const root = authority('root', options.root)
    const middle = authority('middle', { by: root, ...options.middle })
    return [[root], [leaf({ by: middle, ...options.leaf }), middle]]
  }
}

const withLeaf = (extensions: Record<string, string>) => chainOf({ leaf: { extensions } })
const withMiddle = (extensions: Record<string, string>, ofLeaf = {}) =>
  chainOf({ middle: { extensions }, leaf: { extensions: ofLeaf } })
const constrained = (limits: string, names = '') =>
  withMiddle(
    { nameConstraints: `critical,${limits}` },
    { subjectAltName: USUAL_LEAF.subjectAltName + names },
  )
const REQUIRED_POLICY = {
  certificatePolicies: '1.2.3.4',
  policyConstraints: 'critical,requireExplicitPolicy:0',
}

/** Forms that both accept. */
export const ACCEPTED: Readonly<Record<string, Form>> = {
  'the second of two roots with one name': ({ authority, leaf }) => {
    const [old, next] = [authority('root'), authority('root')]
    return [[old, next], [leaf({ by: next })]]
  },
  'a trusted intermediate without its root': ({ authority, leaf }) => {
    const middle = authority('middle', { by: authority('root') })
    return [[middle], [leaf({ by: middle })]]
  },
  'a trusted leaf': ({ authority, leaf }) => {
    const own = leaf({ by: authority('root') })
    return [[own], [own]]
  },
  'an expired intermediate before its renewal': ({ authority, leaf }) => {
    const by = authority('root')
    const old = authority('middle', { by, flags: EXPIRED })
    return [[by], [leaf({ by: old }), old, authority('middle', { by, key: old.key })]]
  },
  'an expired intermediate in the CA file, and its renewal in the chain': ({ authority, leaf }) => {
    const by = authority('root')
    const old = authority('middle', { by, flags: EXPIRED })
    return [
      [old, by],
      [leaf({ by: old }), authority('middle', { by, key: old.key })],
    ]
  },
  'an expired root in the CA file, which another root has signed': ({ authority, leaf }) => {
    const [old, by] = [authority('old', { flags: EXPIRED }), authority('root')]
    return [
      [old, by],
      [leaf({ by: old }), authority('old', { by, key: old.key })],
    ]
  },
  'roots that have signed each other': ({ authority, leaf }) => {
    const [a, b] = [authority('a'), authority('b')]
    const crossed = [authority('a', { by: b, key: a.key }), authority('b', { by: a, key: b.key })]
    return [crossed, [leaf({ by: a })]]
  },
  'intermediates out of order': ({ authority, leaf }) => {
    const root = authority('root')
    const upper = authority('upper', { by: root })
    const lower = authority('lower', { by: upper })
    return [[root], [leaf({ by: lower }), authority('unrelated'), upper, lower]]
  },
  'RSA-PSS and Ed25519': chainOf({
    root: { key: RSA_KEYS[1]! },
    middle: {
      key: toPem(generateKeyPairSync('ed25519')),
      flags: ['-sigopt', 'rsa_padding_mode:pss', '-sigopt', 'rsa_pss_saltlen:digest'],
    },
  }),
  'a root that signs itself with SHA-1': chainOf({ root: { flags: ['-sha1'] } }),
  'permitted names': constrained(
    'permitted;DNS:localhost,permitted;DNS:.a.test,permitted;IP:127.0.0.0/255.0.0.0,permitted;URI:a.test,permitted;email:a.test',
    ',DNS:*.a.test,URI:spiffe://a.test/c,email:me@a.test',
  ),
  'a required policy, mapped': withMiddle(
    { ...REQUIRED_POLICY, policyMappings: '1.2.3.4:1.2.3.5' },
    { certificatePolicies: '1.2.3.5' },
  ),
}

/** Forms that both refuse, with our reason. */
export const REFUSED: Readonly<Record<string, readonly [RegExp, Form]>> = {
  'a purpose for mail only': [/purpose/, withLeaf({ extendedKeyUsage: 'emailProtection' })],
  'an issuer for mail only': [/purpose/, withMiddle({ extendedKeyUsage: 'emailProtection' })],
  'an issuer that is a leaf': [/CA:TRUE/, withMiddle({ basicConstraints: 'CA:FALSE' })],
  'an issuer without keyCertSign': [
    /certificate signing|keyCertSign/,
    withMiddle({ keyUsage: 'digitalSignature' }),
  ],
  'a trusted leaf as the issuer': [
    /CA:TRUE|unknown authority/,
    ({ authority, leaf }) => {
      const own = leaf({ by: authority('root') })
      return [[own], [leaf({ by: own }), own]]
    },
  ],
  'too long a path': [
    /path length/,
    chainOf({ root: { extensions: { basicConstraints: 'CA:TRUE,pathlen:0' } } }),
  ],
  'an expired root': [/expired/, chainOf({ root: { flags: EXPIRED } })],
  'an expired root beside another one': [
    /expired or not yet valid: "CN=old/,
    ({ authority, leaf }) => {
      const by = authority('old', { flags: EXPIRED })
      return [[by, authority('root')], [leaf({ by })]]
    },
  ],
  'an expired intermediate': [/expired/, chainOf({ middle: { flags: EXPIRED } })],
  'a signature with SHA-1': [/too weak/, chainOf({ leaf: { flags: ['-sha1'] } })],
  'a negative serial number': [/negative/, chainOf({ leaf: { flags: ['-set_serial', '-5'] } })],
  'an unknown critical extension': [
    /critical extension/,
    withLeaf({ '1.2.3.4': 'critical,DER:0500' }),
  ],
  'a host that is not permitted': [/permitted subtree/, constrained('permitted;DNS:host')],
  'an excluded address': [/excluded subtree/, constrained('excluded;IP:127.0.0.0/255.0.0.0')],
  'a URI that is not permitted': [
    /permitted subtree/,
    constrained('permitted;URI:a.test', ',URI:spiffe://b.test'),
  ],
  'an excluded mailbox': [
    /excluded subtree/,
    constrained('excluded;email:me@a.test', ',email:me@A.test'),
  ],
}

/** Forms that only Go accepts, with our reason. */
export const ONLY_GO: typeof REFUSED = {
  'any extended key usage': [/purpose/, withLeaf({ extendedKeyUsage: 'anyExtendedKeyUsage' })],
  'a Netscape type for mail': [/purpose/, withLeaf({ nsCertType: 'email' })],
  'the second of two roots with one name and no key ids': [
    /key identifiers|ASN1_item_verify/,
    ({ authority, leaf }) => {
      const [old, next] = [1, 2].map(() => authority('root', { extensions: NO_KEY_IDS }))
      return [[old!, next!], [leaf({ by: next!, extensions: NO_KEY_IDS })]]
    },
  ],
  'the second of two intermediates with one name and no key ids': [
    /key identifiers|ASN1_item_verify/,
    ({ authority, leaf }) => {
      const by = authority('root')
      const [old, next] = [1, 2].map(() => authority('middle', { by, extensions: NO_KEY_IDS }))
      return [[by], [leaf({ by: next!, extensions: NO_KEY_IDS }), old!, next!]]
    },
  ],
  'a root that was renewed with another key id': [
    /unknown authority/,
    ({ authority, leaf }) => {
      const old = authority('root', { extensions: { subjectKeyIdentifier: '0102' } })
      return [[authority('root', { key: old.key })], [leaf({ by: old })]]
    },
  ],
  'a URI below a permitted host': [
    /permitted subtree/,
    constrained('permitted;URI:a.test', ',URI:spiffe://b.a.test/c'),
  ],
  'a leaf with the name of its authority and no key ids': [
    /unknown authority/,
    ({ authority, leaf }) => {
      const by = authority('leaf')
      return [[by], [leaf({ by, extensions: NO_KEY_IDS })]]
    },
  ],
}

/** Forms that only OpenSSL accepts. */
export const ONLY_OPENSSL: typeof ACCEPTED = {
  'a root without basic constraints': chainOf({
    root: { extensions: { basicConstraints: '', keyUsage: 'keyCertSign' } },
  }),
  'an issuer on another curve': chainOf({ middle: { key: createEcKey('secp256k1') } }),
  'another than the required policy': withMiddle(REQUIRED_POLICY, {
    certificatePolicies: '1.2.3.5',
  }),
}

const SIGNS_AND_ENCIPHERS = {
  keyUsage: 'critical,digitalSignature,keyEncipherment',
  basicConstraints: 'critical,CA:FALSE',
}
const GO_AUTHORITY = { keyUsage: 'critical,digitalSignature,keyEncipherment,keyCertSign' }

function issuedWithRsa(ofRoot: Record<string, string>, options: IssueOptions): Form {
  return ({ authority, leaf }) => {
    const by = authority('root', { key: RSA_KEYS[1]!, extensions: ofRoot })
    return [[by], [leaf({ by, key: RSA_KEYS[0]!, ...options })]]
  }
}

/** cert-manager sets no subject and no extended key usage, unless it is asked to. */
const OF_CERT_MANAGER = {
  flags: ['-subj', '/'],
  extensions: {
    ...SIGNS_AND_ENCIPHERS,
    subjectAltName: `critical,${USUAL_LEAF.subjectAltName}`,
    extendedKeyUsage: '',
    subjectKeyIdentifier: 'none',
  },
}

/** The forms that common tools issue. */
export const OF_TOOLS: typeof ACCEPTED = {
  cfssl: issuedWithRsa(
    { keyUsage: 'critical,keyCertSign,cRLSign', basicConstraints: 'critical,CA:TRUE,pathlen:2' },
    { extensions: SIGNS_AND_ENCIPHERS },
  ),
  kubeadm: issuedWithRsa(
    { ...GO_AUTHORITY, subjectAltName: 'DNS:etcd-ca' },
    { extensions: { ...SIGNS_AND_ENCIPHERS, subjectKeyIdentifier: 'none' } },
  ),
  "cert-manager's CA issuer": issuedWithRsa(GO_AUTHORITY, OF_CERT_MANAGER),
  "cert-manager's self-signed issuer": ({ leaf }) => {
    const extensions = { ...OF_CERT_MANAGER.extensions, ...NO_KEY_IDS }
    const own = leaf({ ...OF_CERT_MANAGER, key: RSA_KEYS[0]!, extensions })
    return [[own], [own]]
  },
}

/** The files of a form. */
export interface FormFiles {
  readonly ca: Certificate
  readonly own: Certificate
}

/** Creates the files of forms in a directory. */
export class FormWriter {
  readonly #openssl: string
  readonly #directory: string
  #count = 0

  constructor(openssl: string, directory: string) {
    this.#openssl = openssl
    this.#directory = directory
  }

  /** Creates the certificates of a form. */
  write(
    form: Form,
    { leafFlags = [] as string[], authorityFlags = [] as string[] } = {},
  ): FormFiles {
    const [trusted, sent] = form({
      authority: (name, options = {}) =>
        this.#issue(name, { basicConstraints: 'critical,CA:TRUE' }, options, authorityFlags),
      leaf: (options) => this.#issue('leaf', USUAL_LEAF, options, leafFlags),
    })
    const toFiles = (list: Issued[]) =>
      this.#save(list.map(({ cert }) => cert).join(''), list[0]!.key)
    return { ca: toFiles(trusted), own: toFiles(sent) }
  }

  /** Creates the variants of a form that must be refused, with our reason. */
  writeInvalid(form: Form): (readonly [string, RegExp, FormFiles])[] {
    const { ca, own } = this.write(form)
    const leaf = new X509Certificate(own.cert)
    const altered = Buffer.from(leaf.raw)
    altered[altered.length - 8]! ^= 1
    const text = `${own.cert}`.replace(`${leaf}`, `${new X509Certificate(altered)}`)
    const oldAuthorities = this.write(form, { authorityFlags: EXPIRED })
    const isOwnAuthority = `${ca.cert}` === `${own.cert}`
    // OpenSSL itself may end a handshake in which it has seen a wrong signature.
    const forged = /unknown authority|signature failure|ASN1_item_verify/
    return [
      ['from other authorities', forged, { ca, own: this.#forge(form, ca) }],
      ['altered', forged, { ca, own: this.#save(text, `${own.key}`) }],
      ['expired', /has expired/, this.write(form, { leafFlags: EXPIRED })],
      ...(isOwnAuthority ? [] : [['authority expired', /has expired/, oldAuthorities] as const]),
    ]
  }

  /** The holder sends its own authorities, which have the trusted names, and the trusted ones. */
  #forge(form: Form, trusted: Certificate): Certificate {
    const { ca, own } = this.write((issuer) =>
      form({
        ...issuer,
        authority: (name, { key, ...options } = {}) =>
          issuer.authority(name, {
            ...options,
            ...(key && { key: key === RSA_KEYS[1] ? RSA_KEYS[0]! : key }),
          }),
      }),
    )
    return this.#save(`${own.cert}${ca.cert}${trusted.cert}`, `${own.key}`)
  }

  #issue(name: string, usual: object, options: IssueOptions, moreFlags: string[]): Issued {
    const { by, key = createEcKey(), flags = [] } = options
    const lines = Object.entries({ ...usual, ...options.extensions })
      .filter(([, value]) => value !== '')
      .map(([extension, value]) => `${extension}=${value}\n`)
    const publicKey = createPublicKey(key).export({ type: 'spki', format: 'pem' })
    const own = this.#save(lines.join(''), `${key}${publicKey}`)
    const issuer = by && this.#save(by.cert, by.key)
    const signer = issuer
      ? ['-force_pubkey', own.keyFile, '-CA', issuer.certFile, '-CAkey', issuer.keyFile]
      : ['-key', own.keyFile]
    const args = ['x509', '-new', '-subj', `/CN=${name}`, '-extfile', own.certFile, ...signer]
    const cert = runOpenssl(this.#openssl, [...args, ...flags, ...moreFlags])
    return { cert: cert.toString(), key }
  }

  #save(cert: string, key: string): Certificate {
    const path = join(this.#directory, `form-${this.#count++}`)
    const [certFile, keyFile] = [`${path}.pem`, `${path}.key`]
    writeFileSync(certFile, cert)
    writeFileSync(keyFile, key)
    return { certFile, keyFile, cert: Buffer.from(cert), key: Buffer.from(key) }
  }
}

/** Returns a form whose leaf has these subject alternative names, and the common name `leaf`. */
export function withNames(subjectAltName: string): Form {
  return ({ authority, leaf }) => {
    const by = authority('root')
    return [[by], [leaf({ by, extensions: { subjectAltName } })]]
  }
}
