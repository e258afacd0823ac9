/**
 * Verifies a certificate by the rules of Go's `crypto/x509`, which etcd uses. Unlike OpenSSL, Go
 * tries every issuer with the right name, stops at any trusted certificate, and ignores the key
 * usage of the leaf.
 */

import type { Authorities } from './authorities.js'
import type { Certificate } from './certificate.js'
import { readEncoded } from './der.js'
import { findForbiddenName } from './name-constraints.js'
import { hasSupportedKey, hasSupportedSignature, isSignedBy } from './signature.js'

/** The extended key usages of TLS. */
const PURPOSES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const
const ANY_PURPOSE = '2.5.29.37.0'

/** Upper bound on the issuers that one verification tries, so that it takes only milliseconds. */
const ISSUERS_MAX = 32

/** Whether a certificate must be valid for a server or for a client. */
export type Purpose = keyof typeof PURPOSES

/** A leaf, followed by its issuers. */
export type Chain = readonly [Certificate, ...Certificate[]]

/** No chain leads to a trusted certificate. */
export class UnknownAuthorityError extends Error {
  constructor() {
    super('unable to verify the certificate: it is signed by an unknown authority')
  }
}

/** Checks the dates, key and extensions of a leaf. @throws {Error} if it cannot be accepted. */
export function checkLeaf(leaf: Certificate, purpose: Purpose, nowMs: number): void {
  const problem = findProblem(leaf, true, nowMs) ?? findPurposeProblem(leaf, purpose)
  if (problem !== undefined) throw new Error(`the certificate ${problem}`)
}

/**
 * Returns a valid chain from a leaf that has passed {@link checkLeaf} to a trusted certificate.
 *
 * @param sent the leaf, and possible intermediate certificates in any order.
 * @throws {Error} with the reason if there is none.
 */
export function findChain(
  [leaf, ...intermediates]: Chain,
  authorities: Authorities,
  purpose: Purpose,
  nowMs: number,
): Chain {
  if (authorities.get(leaf.subject)?.some(({ der }) => der.equals(leaf.der))) return [leaf]
  let reason: string | undefined
  for (const chain of listChains([leaf], intermediates, authorities, { left: ISSUERS_MAX })) {
    // From the top, so that no signature is checked with a key that only the sender vouches for.
    const links = chain.slice(1).map((issuer, i) => [chain[i]!, issuer] as const)
    const broken = links.findLast(([subject, issuer]) => !isSignedBy(subject, issuer))
    if (broken === undefined) {
      reason = findChainProblem(chain, purpose, nowMs)
      if (reason === undefined) return chain
    } else if (!hasSupportedSignature(broken[0]) && broken[0].issuer !== broken[0].subject)
      reason ??= 'a certificate is signed with an unsupported algorithm such as SHA-1: use SHA-256'
  }
  throw reason === undefined ? new UnknownAuthorityError() : new Error(reason)
}

/** Yields the chains whose names lead to a trusted certificate, without checking anything else. */
function* listChains(
  chain: Chain,
  intermediates: readonly Certificate[],
  authorities: Authorities,
  budget: { left: number },
): Iterable<Chain> {
  const { issuer, issuerKeyId } = chain.at(-1)!
  const rank = ({ keyId }: Certificate) => Number(keyId !== issuerKeyId)
  const select = (candidates: readonly Certificate[]) =>
    candidates
      .filter((each) => each.subject === issuer && !chain.some((used) => isSame(used, each)))
      .sort((a, b) => rank(a) - rank(b))
  for (const trusted of select(authorities.get(issuer) ?? []))
    if (budget.left-- > 0) yield [...chain, trusted]
  for (const next of select(intermediates))
    if (budget.left-- > 0) yield* listChains([...chain, next], intermediates, authorities, budget)
}

/** Whether two certificates name the same holder, as a renewed or cross-signed one does. */
function isSame(a: Certificate, b: Certificate): boolean {
  return (
    a.subject === b.subject &&
    readEncoded(a.publicKey).equals(readEncoded(b.publicKey)) &&
    JSON.stringify(a.names) === JSON.stringify(b.names)
  )
}

function findChainProblem(chain: Chain, purpose: Purpose, nowMs: number): string | undefined {
  for (const [below, issuer] of chain.slice(1).entries()) {
    const problem =
      findProblem(issuer, false, nowMs) ??
      findIssuerProblem(issuer, below, issuer === chain.at(-1)) ??
      findPurposeProblem(issuer, purpose)
    if (problem !== undefined) return `the authority's certificate ${problem}`
  }
  if (!hasValidPolicies(chain)) return 'the certificate lacks a policy that its authority requires'
  const name = findForbiddenName(chain)
  if (name === undefined) return undefined
  return `the certificate names ${JSON.stringify(name)}, which its authority's name constraints forbid`
}

function findProblem(certificate: Certificate, isLeaf: boolean, nowMs: number): string | undefined {
  const { notBeforeMs, notAfterMs, unsupported } = certificate
  if (nowMs > notAfterMs) return `has expired (${new Date(notAfterMs).toISOString()}): renew it`
  if (nowMs < notBeforeMs)
    return `is not yet valid (${new Date(notBeforeMs).toISOString()}): check the clocks`
  if (unsupported !== undefined) return `has the unsupported critical extension ${unsupported}`
  if (!hasSupportedKey(certificate, isLeaf))
    return 'has an unsupported key: use RSA, ECDSA with a NIST curve, or Ed25519'
  return undefined
}

/** @param below the number of intermediate certificates between the issuer and the leaf. */
function findIssuerProblem(
  { isAuthority, version, allowsSigning = true, intermediatesMax = Infinity }: Certificate,
  below: number,
  isTrusted: boolean,
): string | undefined {
  // Certificates before version 3 have no extensions.
  if (!(isAuthority ?? (isTrusted && version < 3)) || !allowsSigning)
    return 'may not sign certificates: it needs CA:TRUE, and keyCertSign if it has a key usage'
  if (below > intermediatesMax) return `allows only ${intermediatesMax} intermediate certificates`
  return undefined
}

function findPurposeProblem({ purposes = [] }: Certificate, purpose: Purpose): string | undefined {
  const isAllowed = [PURPOSES[purpose], ANY_PURPOSE].some((each) => purposes.includes(each))
  return isAllowed || purposes.length === 0
    ? undefined
    : `has an extended key usage without ${purpose}`
}

const ANY_POLICY = '2.5.29.32.0'

/**
 * Whether a chain has a common policy, or none of its intermediate authorities requires one (RFC
 * 5280, section 6.1). Any policy is acceptable, so a set of valid policies replaces the RFC's tree.
 *
 * @param chain starts with the leaf, and ends with the trusted certificate.
 */
function hasValidPolicies(chain: readonly Certificate[]): boolean {
  let valid = new Set([ANY_POLICY])
  // Each counts the certificates until its rule applies.
  let [untilRequired, untilNoMapping, untilNoAny] = [Infinity, Infinity, Infinity]
  for (const certificate of chain.slice(0, -1).reverse()) {
    const { policies = [], policyMappings = [] } = certificate
    const isLeaf = certificate === chain[0]
    const step = isLeaf || certificate.issuer !== certificate.subject ? 1 : 0
    const inheritsAll = policies.includes(ANY_POLICY) && (untilNoAny > 0 || step === 0)
    const own = policies.filter(
      (policy) => policy !== ANY_POLICY && (valid.has(policy) || valid.has(ANY_POLICY)),
    )
    valid = new Set([...own, ...(inheritsAll ? valid : [])])
    if (!isLeaf) {
      if (policyMappings.flat().includes(ANY_POLICY)) return false
      const mapped = policyMappings.filter(([from]) => valid.has(from) || valid.has(ANY_POLICY))
      for (const [from] of mapped) valid.delete(from)
      if (untilNoMapping > 0) for (const [, to] of mapped) valid.add(to)
    }
    untilRequired = Math.min(untilRequired - step, certificate.requirePolicyAfter ?? Infinity)
    untilNoMapping = Math.min(untilNoMapping - step, certificate.inhibitMappingAfter ?? Infinity)
    untilNoAny = Math.min(untilNoAny - step, certificate.inhibitAnyPolicyAfter ?? Infinity)
  }
  return untilRequired > 0 || valid.size > 0
}
