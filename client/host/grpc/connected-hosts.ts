/** Remembers the IP address at which each host name was last reached, for the renewal thread. */

type Listener = (host: string, ip: string) => void

const HOSTS_MAX = 256

const addresses = new Map<string, string>()
const listeners = new Set<Listener>()

/** Records a new connection. */
export function recordConnection(host: string, ip: string | undefined): void {
  if (ip === undefined || ip === host || addresses.get(host) === ip) return
  if (addresses.set(host, ip).size > HOSTS_MAX) addresses.delete(addresses.keys().next().value!)
  for (const listener of listeners) listener(host, ip)
}

/** Calls the listener for each known host, and for each change. Returns a function that ends that. */
export function followConnections(listener: Listener): () => void {
  for (const [host, ip] of addresses) listener(host, ip)
  listeners.add(listener)
  return () => listeners.delete(listener)
}
