/** Recognizes endpoints that lead back to a proxy's own listener. */

import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { resolve } from 'node:path'
import { parseAddress } from '../../../client/host/grpc/address.js'
import { ConfigError } from '../../config/config.js'

/** Whether a connection to `ip` reaches a listener on `listenIp` with the same port. */
export function reachesListener(ip: string, listenIp: string): boolean {
  const [to, own] = [withoutMapping(ip), withoutMapping(listenIp)]
  const target = to === '0.0.0.0' ? '127.0.0.1' : to === '::' ? '::1' : to
  const isCovered = own === '::' || (own === '0.0.0.0' && !target.includes(':'))
  if (!isCovered) return target === own
  return (
    target.startsWith('127.') ||
    Object.values(networkInterfaces())
      .flat()
      .some((one) => one?.address === target)
  )
}

/** Checks the endpoints of a proxy. @throws {ConfigError} if one of them is its own address. */
export async function checkNoLoop(
  listenAddress: string,
  endpoints: readonly string[],
): Promise<void> {
  for (const endpoint of endpoints)
    if (await isSameAddress(endpoint, listenAddress))
      throw new ConfigError(
        `endpoint ${endpoint} is the proxy's own address ${listenAddress}: use the addresses of members`,
      )
}

async function isSameAddress(endpoint: string, listenAddress: string): Promise<boolean> {
  const [to, own] = [parseAddress(endpoint), parseAddress(listenAddress)]
  if (to.port !== own.port) return false
  if (to.target.startsWith('unix:')) return resolve(to.name) === resolve(own.name)
  // A name may have no address yet. Both proxies check again when they forward.
  const find = (host: string) => lookup(host, { all: true }).catch(() => [])
  const [targets, listeners] = await Promise.all([find(to.host), find(own.host)])
  return targets.some((target) =>
    listeners.some(({ address }) => reachesListener(target.address, address)),
  )
}

function withoutMapping(ip: string): string {
  return ip.replace(/^::ffff:(?=\d+\.)/, '')
}
