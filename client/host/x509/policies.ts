/**
 * Checks the certificate policies of a chain (RFC 5280, section 6.1). Any policy is acceptable to
 * us, so instead of the RFC's tree it is enough to track the policies that are still valid.
 */

import type { Certificate } from './certificate.js'

const ANY_POLICY = '2.5.29.32.0'

/**
 * Whether a chain has a common policy, or none of its intermediate authorities requires one.
 *
 * @param chain starts with the leaf, and ends with the trusted certificate.
 */
export function hasValidPolicies(chain: readonly Certificate[]): boolean {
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
