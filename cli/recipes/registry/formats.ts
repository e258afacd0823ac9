/**
 * The keys that CoreDNS and Traefik read. A record is the keys of one instance.
 *
 *     /skydns/<zone, reversed>/<label>/<record name>                            JSON
 *     traefik/http/services/<label>/loadBalancer/servers/<record name>/url
 *     traefik/http/services/<label>/loadBalancer/servers/<record name>/weight   if weights differ
 *     traefik/http/services/<label>/loadBalancer/passHostHeader                 the placeholder
 */

import { hostPort, type Instance } from '../../../recipes/internal.js'
import { badArguments } from '../../core/cli-error.js'
import { isDnsLabel } from '../../core/input/dns-label.js'

/** How a program expects instances in the store. */
export interface StoreFormat {
  /** Name of the program. */
  readonly program: string
  /** Prefix of all records. The label of a service follows it. */
  readonly prefix: string
  /** What stands between the label and the name of a record. */
  readonly infix: string
  /** What follows the name of a record in each of its keys. */
  readonly suffixes: readonly string[]
  /**
   * A key after the label that outlasts the records, so that the service stays defined. Its value
   * marks it as the exporter's own.
   */
  readonly placeholder?: { readonly suffix: string; readonly value: string }
  /**
   * Returns the values in the order of the suffixes, or undefined if the program cannot use the
   * instance. A key without a value must not exist.
   *
   * @param isWeighted whether the exported instances of the service differ in weight.
   */
  toValues(instance: Instance, isWeighted: boolean): readonly string[] | undefined
  /**
   * Returns the label whose records would hide or break another writer's key, if there is one.
   *
   * @param path the key without {@link prefix}.
   */
  findConflict(path: string): string | undefined
}

/** Leaves room for a label and a record name in the 253 characters of a domain name. */
const ZONE_LENGTH_MAX = 150

const SCHEMES = new Map([
  ['', 'http'],
  ['http', 'http'],
  ['https', 'https'],
  ['h2c', 'h2c'],
])

/**
 * Creates the format of CoreDNS's etcd plugin.
 *
 * @param path the plugin's `path`.
 * @throws {CliError} if the zone or the path is invalid.
 */
export function createCoreDnsFormat(zone: string, path: string, ttlSeconds: number): StoreFormat {
  const labels = zone.toLowerCase().replace(/\.$/, '').split('.')
  if (zone.length > ZONE_LENGTH_MAX || !labels.every(isDnsLabel) || labels.includes('any'))
    throw badArguments(
      `--coredns must be a zone such as svc.internal, of up to ${ZONE_LENGTH_MAX} characters and without the wildcard 'any', not '${zone}'`,
    )
  return {
    program: 'CoreDNS',
    prefix: `/${trimSlashes(path, 'coredns-path')}/${labels.reverse().join('/')}/`,
    infix: '/',
    suffixes: [''],
    toValues: ({ address: host, port, weight }) => [
      JSON.stringify({ host, port, weight: toWholeWeight(weight), ttl: ttlSeconds }),
    ],
    // CoreDNS reads the key of a name only if no keys lie under it.
    findConflict: (rest) => (rest.includes('/') ? undefined : rest),
  }
}

/**
 * Creates the format of Traefik's etcd provider. It has no routers: those decide what is public.
 *
 * @throws {CliError} if the root key is empty.
 */
export function createTraefikFormat(rootKey: string): StoreFormat {
  return {
    program: 'Traefik',
    prefix: `${trimSlashes(rootKey, 'traefik-root-key')}/http/services/`,
    infix: '/loadBalancer/servers/',
    suffixes: ['/url', '/weight'],
    // Traefik drops the routers of an undefined service, and other routers get their requests. With
    // any setting, it answers 503. This one is the default, in a rare spelling of true.
    placeholder: { suffix: '/loadBalancer/passHostHeader', value: 'T' },
    toValues(instance, isWeighted) {
      const scheme = SCHEMES.get(instance.protocol.toLowerCase())
      if (scheme === undefined) return undefined
      const url = `${scheme}://${hostPort(instance)}`
      // Traefik 2 drops all keys under its root if one server has a weight.
      return isWeighted ? [url, `${toWholeWeight(instance.weight)}`] : [url]
    },
    // Traefik disables a service that has two types.
    findConflict: (rest) =>
      /^([^/]+)\/(weighted|mirroring|failover|highestrandomweight)\//.exec(rest.toLowerCase())?.[1],
  }
}

/** Both programs need whole numbers. Weight 0 is exported only when all instances have it. */
function toWholeWeight(weight: number): number {
  return Math.max(1, Math.round(weight * 100))
}

function trimSlashes(text: string, flag: string): string {
  const trimmed = text.split('/').filter(Boolean).join('/')
  if (trimmed === '') throw badArguments(`--${flag} must name a prefix, not '${text}'`)
  return trimmed
}
