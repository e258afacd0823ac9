/**
 * Looks up the host names of probes, one at a time. Node cannot cancel a lookup, and runs only two
 * at once, so the probes of a large deployment would hold up the program's own connections.
 */

import dns from 'node:dns'
import type { LookupFunction } from 'node:net'

type Callback = Parameters<LookupFunction>[2]

interface Request {
  readonly options: dns.LookupOptions
  readonly callbacks: Set<Callback>
}

/** By host name. The first is running. */
const requests = new Map<string, Request>()

function runFirst(): void {
  for (const [host, { options, callbacks }] of requests) {
    if (callbacks.size === 0) {
      requests.delete(host)
      continue
    }
    dns.lookup(host, options, (...result) => {
      requests.delete(host)
      runFirst()
      for (const callback of callbacks) callback(...result)
    })
    return
  }
}

/** Returns the option `lookup` for one socket, and a function that takes its request back. */
export function createProbeLookup(): { readonly lookup: LookupFunction; cancel(): void } {
  let cancel = () => {}
  const lookup: LookupFunction = (host, options, callback) => {
    const isIdle = requests.size === 0
    const request = requests.get(host) ?? { options, callbacks: new Set() }
    requests.set(host, request)
    request.callbacks.add(callback)
    cancel = () => request.callbacks.delete(callback)
    if (isIdle) runFirst()
  }
  return { lookup, cancel: () => cancel() }
}
