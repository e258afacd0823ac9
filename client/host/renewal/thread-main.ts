/** The entry point of the renewal thread. It runs a `LeaseRenewer` for each client. */

import { parentPort } from 'node:worker_threads'
import { nodeClock } from '../clock-node.js'
import { parseAddress } from '../grpc/address.js'
import { createTlsTarget, type TlsTarget } from '../tls/connect.js'
import { LeaseRenewer } from './lease-renewer.js'
import { SharedLoopTimes } from './shared-times.js'
import { ThreadConnection } from './thread-connection.js'
import { ThreadHosts } from './thread-hosts.js'
import type { LoopDescription, ThreadMessage } from './thread-messages.js'
import { importTls, type ThreadTls } from './thread-tls.js'

class ThreadClient {
  readonly #renewer: LeaseRenewer
  readonly #tlsTargets = new Map<string, TlsTarget>()
  readonly #hosts = new ThreadHosts()
  #tls: ThreadTls | undefined

  constructor({ loopMemory, timeOrigin, nowMs }: LoopDescription) {
    // Node's threads share one clock. If not, the offset is too small by the message's delay, so a
    // renewal never counts as sent later than it was.
    const offsetMs = timeOrigin === performance.timeOrigin ? 0 : nowMs - nodeClock.now()
    this.#renewer = new LeaseRenewer({
      clock: { now: () => nodeClock.now() + offsetMs, after: nodeClock.after },
      loop: new SharedLoopTimes(loopMemory),
      connect: (address) =>
        new ThreadConnection(address, (host) => this.#getTlsTarget(host), this.#hosts.lookup),
    })
  }

  handle(message: ThreadMessage): void {
    if (message.type === 'target') {
      this.#renewer.setTarget(message.target)
      for (const address of message.target.addresses)
        this.#hosts.refresh(parseAddress(address).host)
    } else if (message.type === 'host') this.#hosts.setConnected(message.host, message.ip)
    else if (message.type === 'lease') this.#renewer.setLease(message.key, message.lease)
    else if (message.type === 'close') this.#renewer.close()
    else if (message.type === 'tls') {
      this.#tls = message.tls
      this.#tlsTargets.clear()
    }
  }

  #getTlsTarget(host: string): TlsTarget {
    const target = this.#tlsTargets.get(host) ?? createTlsTarget(importTls(this.#tls!), host)
    this.#tlsTargets.set(host, target)
    return target
  }
}

const clients = new Map<number, ThreadClient>()

parentPort!.on('message', (message: ThreadMessage) => {
  if (message.type === 'open') clients.set(message.client, new ThreadClient(message))
  clients.get(message.client)?.handle(message)
  if (message.type === 'close') clients.delete(message.client)
})
