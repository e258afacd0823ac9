/**
 * Finds the dispatcher of the global `fetch`, and a way around it if it leads to an egress proxy.
 *
 * A proxy agent sees the instance's address, which `NO_PROXY` does not name. Any other dispatcher, such as
 * a mock or one with a private certificate authority, stays in use. Node does not export its copy of
 * undici, so the agents are recognized by the descriptions of their symbols.
 */

import { runInThisContext } from 'node:vm'
import type { HttpAgent } from '../../registry/host/http-attempt.js'

/** The version of the handler's interface. */
type Version = 1 | 2

let mainGlobal: Record<symbol, HttpAgent> | undefined
const directAgents = new WeakMap<HttpAgent, HttpAgent>()

/** Returns the dispatcher that `fetch` uses by default. */
export function getGlobalAgent(version: Version): HttpAgent {
  // Under Jest, `globalThis` is not the object on which Node keeps it.
  mainGlobal ??= runInThisContext('globalThis')
  return mainGlobal![Symbol.for(`undici.globalDispatcher.${version}`)]!
}

/** Returns the dispatcher for requests to instances. */
export function getDirectAgent(version: Version): HttpAgent {
  const agent = getGlobalAgent(version)
  let direct = directAgents.get(agent)
  if (direct === undefined) {
    direct = bypassProxy(agent) ?? bypassWrappedProxy(agent) ?? agent
    directAgents.set(agent, direct)
  }
  return direct
}

/** Returns undefined unless the agent is an `EnvHttpProxyAgent` or a `ProxyAgent`. */
function bypassProxy(agent: HttpAgent | undefined): HttpAgent | undefined {
  const tunnel = readSymbol(agent, 'proxy agent')
  return readSymbol(agent, 'no proxy agent') ?? (tunnel && createLike(tunnel))
}

/** undici 8 offers the older interface through a wrapper. */
function bypassWrappedProxy(wrapper: HttpAgent): HttpAgent | undefined {
  const direct = wrapper.constructor.name === 'Dispatcher1Wrapper' && bypassProxy(getGlobalAgent(2))
  return direct ? createLike(wrapper, direct) : undefined
}

function readSymbol<T = HttpAgent>(
  agent: HttpAgent | undefined,
  description: string,
): T | undefined {
  const symbols = Object.getOwnPropertySymbols(agent ?? {})
  const symbol = symbols.find((one) => one.description === description)
  return symbol && Reflect.get(agent!, symbol)
}

function createLike(agent: HttpAgent, ...args: unknown[]): HttpAgent {
  return Reflect.construct(agent.constructor, args)
}
