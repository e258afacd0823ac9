/** The subject alternative names of a certificate, and how they match hosts, by the rules of Go. */

import { isIP, SocketAddress } from 'node:net'
import { type DerElement, invalidDer, readContent } from './der.js'

/** Names by kind. In a name constraint, each address is followed by its mask. */
export interface Names {
  /** In lowercase. */
  readonly hosts: readonly string[]
  readonly addresses: readonly Buffer[]
  readonly emails: readonly string[]
  readonly uris: readonly string[]
  /** Number of names of other kinds. */
  readonly otherCount: number
}

const NameTag = { EMAIL: 0x81, HOST: 0x82, URI: 0x86, ADDRESS: 0x87 } as const
const HOST_NAME = /^\w[\w-]*(\.\w[\w-]*)*$/

/** Parses a list of general names. @throws {Error} if a name is not ASCII. */
export function readNames(entries: readonly DerElement[]): Names {
  const select = (tag: number) =>
    entries.filter((entry) => entry.tag === tag).map((entry) => readContent(entry, tag))
  const known: readonly number[] = Object.values(NameTag)
  return {
    hosts: select(NameTag.HOST).map((name) => toAscii(name).toLowerCase()),
    addresses: select(NameTag.ADDRESS),
    emails: select(NameTag.EMAIL).map(toAscii),
    uris: select(NameTag.URI).map(toAscii),
    otherCount: entries.filter(({ tag }) => !known.includes(tag)).length,
  }
}

function toAscii(bytes: Buffer): string {
  if (bytes.some((byte) => byte >= 0x80)) throw invalidDer()
  return bytes.toString('latin1')
}

/**
 * Whether the names cover a host name or an IP address. A wildcard stands for the whole first
 * label, also in front of a single label as in `*.store`.
 */
export function coversHost(names: Names | undefined, host: string): boolean {
  if (names === undefined) return false
  const address = host.replace(/^\[(.*)\]$/, '$1')
  if (isIP(address) !== 0) return names.addresses.map(formatAddress).includes(normalize(address))
  const exact = host.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
  const name = exact.replace(/\.$/, '')
  if (name === '') return false
  if (names.hosts.includes(exact)) return true
  if (!HOST_NAME.test(name)) return false
  const wildcard = name.replace(/^[^.]+(?=\.)/, '*')
  return names.hosts.includes(name) || names.hosts.includes(wildcard)
}

/** Lists the host names and addresses as OpenSSL prints them, for messages. */
export function describeHosts(names: Names | undefined): string {
  const entries = [
    ...(names?.hosts ?? []).map((host) => `DNS:${host.replace(/[^ -~]/g, '?')}`),
    ...(names?.addresses ?? []).map((address) => `IP Address:${formatAddress(address)}`),
  ]
  return entries.join(', ') || 'no host'
}

/** Formats an IP address of 4 or 16 bytes. */
export function formatAddress(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.')
  return normalize(bytes.toString('hex').replace(/.{4}(?=.)/g, '$&:'))
}

function normalize(address: string): string {
  if (isIP(address) === 4) return address
  return new SocketAddress({ address, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '')
}
