/**
 * A root, an intermediate and a leaf certificate, one of which is damaged.
 *
 *     damage after signing: the chain is refused, unless the signed bytes are unchanged
 *     damage before signing: the chain is accepted or refused with a reason, never with a crash
 */

import { createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { parseCertificate } from '../../client/host/tls/x509/certificate.js'
import { type Chain, checkLeaf, findChain } from '../../client/host/tls/x509/chain.js'
import { coversHost, describeHosts } from '../../client/host/tls/x509/names.js'
import { fromHex, mutate, toHex } from '../support/bytes/mutate.js'
import { defineTarget } from './target.js'

type CertificateCase = {
  /** The damaged certificate: 0 is the leaf, 1 the intermediate. */
  readonly level: number
  /** The whole certificate, or the content of one extension, which is then signed. */
  readonly bytes: string
  readonly extension: string | null
}

const NOW_MS = Date.UTC(2030, 0)

function der(tag: number, ...parts: (Uint8Array | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const { length } = content
  const size = length < 0x80 ? [length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.of(tag, ...size), content])
}
const sequence = (...parts: Uint8Array[]) => der(0x30, ...parts)
const oid = (hex: string) => der(0x06, fromHex(hex))
const ED25519 = sequence(oid('2b6570'))
const POLICY = oid('2a0304')

/** The extensions of each level, by the hexadecimal form of their ids. */
const EXTENSIONS: readonly Readonly<Record<string, Buffer>>[] = [
  {
    '551d11': sequence(
      der(0x82, '*.example.test'),
      der(0x87, Buffer.of(10, 0, 0, 1)),
      der(0x81, 'app@example.test'),
      der(0x86, 'spiffe://example.test/app'),
    ),
    '551d25': sequence(oid('2b06010505070301')),
    '551d20': sequence(sequence(POLICY)),
  },
  {
    '551d13': sequence(der(0x01, Buffer.of(0xff)), der(0x02, Buffer.of(0))),
    '551d0f': der(0x03, Buffer.of(1, 0x06)),
    '551d1e': sequence(
      der(0xa0, sequence(der(0x82, 'example.test')), sequence(der(0x86, 'example.test'))),
      der(0xa1, sequence(der(0x87, Buffer.of(11, 0, 0, 0, 255, 0, 0, 0)))),
    ),
    '551d20': sequence(sequence(POLICY)),
    '551d21': sequence(sequence(POLICY, POLICY)),
    '551d24': sequence(der(0x80, Buffer.of(0))),
  },
  { '551d13': sequence(der(0x01, Buffer.of(0xff))) },
]

/** Ed25519 keys from fixed seeds: their signatures are the same in every run. */
const KEYS = EXTENSIONS.map((_, level) => {
  const key = sequence(der(0x02, Buffer.of(0)), ED25519, der(4, der(4, Buffer.alloc(32, level))))
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' })
})

function createCertificate(level: number, replaced: Record<string, Buffer> = {}): Buffer {
  const issuer = Math.min(level + 1, KEYS.length - 1)
  const name = (of: number) => sequence(der(0x31, sequence(oid('550403'), der(0x0c, `l${of}`))))
  const extensions = Object.entries({ ...EXTENSIONS[level], ...replaced })
  const signed = sequence(
    der(0xa0, der(0x02, Buffer.of(2))),
    der(0x02, Buffer.of(level + 1)),
    ED25519,
    name(issuer),
    sequence(der(0x17, '200101000000Z'), der(0x18, '20500101000000Z')),
    name(level),
    createPublicKey(KEYS[level]!).export({ format: 'der', type: 'spki' }),
    der(0xa3, sequence(...extensions.map(([id, value]) => sequence(oid(id), der(0x04, value))))),
  )
  return sequence(signed, ED25519, der(0x03, Buffer.of(0), sign(null, signed, KEYS[issuer]!)))
}

const VALID = KEYS.map((_, level) => createCertificate(level))
const ROOT = parseCertificate(VALID[2]!)

function verify(leaf: Buffer, intermediate: Buffer): Chain {
  const sent = [parseCertificate(leaf), parseCertificate(intermediate)] as const
  checkLeaf(sent[0], 'serverAuth', NOW_MS)
  const chain = findChain(sent, new Map([[ROOT.subject, [ROOT]]]), 'serverAuth', NOW_MS)
  const { names } = chain[0]
  if (!coversHost(names, 'a.example.test')) throw new Error(`valid for ${describeHosts(names)}`)
  return chain
}

const VALID_CHAIN = verify(VALID[0]!, VALID[1]!)

/** Fuzzes the parser and the verification of certificates. */
export const certificateTarget = defineTarget<CertificateCase>({
  name: 'certificate',
  about: 'damaged certificates: refused with a reason, and never accepted if forged',

  draw(random) {
    const level = random.between(0, 1)
    const [extension, value] = random.chance(0.5)
      ? random.pick(Object.entries(EXTENSIONS[level]!))
      : [null, VALID[level]!]
    return { level, extension, bytes: toHex(mutate(random, value, VALID)) }
  },

  run({ level, bytes, extension }) {
    const damaged =
      extension === null
        ? fromHex(bytes)
        : createCertificate(level, { [extension]: fromHex(bytes) })
    let chain: Chain
    try {
      chain = level === 0 ? verify(damaged, VALID[1]!) : verify(VALID[0]!, damaged)
    } catch (error) {
      // Refusals are plain errors. A TypeError, or an error of Node with a code, is a crash.
      if ((error as Error).name !== 'Error' || 'code' in (error as Error)) throw error
      return
    }
    if (extension === null && !chain[level]!.signed.equals(VALID_CHAIN[level]!.signed))
      throw new Error('a forged certificate was accepted')
  },
})
