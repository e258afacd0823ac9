/** The proxies that replace the members in a member list, so that clients keep using a proxy. */

import { toText } from '../../client/kv/bytes.js'
import { toRange } from '../../client/kv/range.js'
import { Member } from '../../client/wire/generated/rpc.js'
import { KV, Lease } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import type { Upstream } from './upstream.js'

const PROXIES_MAX = 1000

/** Options for {@link ProxyList}. */
export interface ProxyListOptions {
  readonly name: string
  /** Address at which clients reach this proxy. */
  readonly getUrl: () => string
  /** Prefix under which proxies register. Empty: only this proxy is listed. */
  readonly prefix: string
}

/** Registers this proxy and lists all proxies, in the key format of etcd's proxy. */
export class ProxyList {
  readonly #upstream: Upstream
  readonly #options: ProxyListOptions
  #lease: bigint | undefined

  constructor(upstream: Upstream, options: ProxyListOptions) {
    this.#upstream = upstream
    this.#options = options
  }

  /** Lists the proxies as members. @throws {RpcError} */
  async list(): Promise<Member[]> {
    const { name, getUrl, prefix } = this.#options
    if (prefix === '') return [Member.create({ name, clientURLs: [getUrl()] })]
    const { kvs } = await this.#upstream.call(KV.range, {
      ...toRange({ prefix: `${prefix}/` }),
      limit: PROXIES_MAX,
    })
    return kvs.flatMap(({ value }) => parseRegistration(toText(value)) ?? [])
  }

  /** Renews the registration, or registers if there is none. @throws {RpcError} */
  async register(ttlSeconds: number): Promise<void> {
    if (this.#lease !== undefined && (await this.#renew(this.#lease))) return
    const { name, getUrl, prefix } = this.#options
    const { ID: lease } = await this.#upstream.call(Lease.leaseGrant, { TTL: ttlSeconds })
    const value = JSON.stringify({ Op: 0, Addr: getUrl(), Metadata: JSON.stringify({ name }) })
    await this.#upstream.call(KV.put, {
      key: Buffer.from(`${prefix}/${getUrl()}`),
      value: Buffer.from(value),
      lease,
    })
    this.#lease = lease
  }

  /** Removes the registration. If that fails, it expires with its lease. */
  async unregister(): Promise<void> {
    if (this.#lease !== undefined)
      await this.#upstream.call(Lease.leaseRevoke, { ID: this.#lease }).catch(() => {})
  }

  /** Returns whether the lease still exists. */
  async #renew(ID: bigint): Promise<boolean> {
    const options = this.#upstream.ownCall
    const channel = await this.#upstream.findChannel(options.metadata!)
    return new Promise((resolve, reject) => {
      const stream = channel.stream(Lease.leaseKeepAlive, options)
      stream.receive({
        message: ({ TTL }) => resolve(TTL > 0),
        close: (error) =>
          reject(error ?? new RpcError(Status.UNAVAILABLE, 'no keep-alive response')),
      })
      stream.send({ ID })
      stream.end()
    })
  }
}

/** Returns undefined for a value that is not a registration. */
function parseRegistration(text: string): Member | undefined {
  try {
    const { Addr, Metadata } = JSON.parse(text)
    if (typeof Addr !== 'string') return undefined
    return Member.create({
      name: String(JSON.parse(Metadata || '{}').name ?? ''),
      clientURLs: [Addr],
    })
  } catch {
    return undefined
  }
}
