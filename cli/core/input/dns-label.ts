/** Checks one part of a host name, a DNS zone or a Kubernetes name. */

const DNS_LABEL = /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/

/** Whether a text is a DNS label in lower case. */
export function isDnsLabel(text: string): boolean {
  return DNS_LABEL.test(text)
}
