/** Service instances, and checks for their fields. */

import {
  checkInteger,
  checkObject,
  checkOptions,
  checkString,
  describeValue,
  invalidArgument,
  type Optional,
  type OptionTable,
} from '../../client/internal.js'
import { checkSegment } from '../core/checks/names.js'
import { parseAddress } from './address.js'

/**
 * Whether an instance accepts requests.
 *
 * - `up`: yes.
 * - `starting`: not yet.
 * - `draining`: no longer; it finishes the requests that it has.
 * - `down`: no, for example after failed health checks.
 */
export type InstanceStatus = 'up' | 'starting' | 'draining' | 'down'

const STATUSES: readonly string[] = [
  'up',
  'starting',
  'draining',
  'down',
] satisfies InstanceStatus[]

/** Additional strings, such as the zone. */
export type InstanceMetadata = Readonly<Record<string, string>>

/** An instance of a service. */
export interface Instance {
  /** Name of the service. */
  readonly name: string
  /** Unique among the instances of the service. */
  readonly id: string
  /** Host name or IP address, without brackets. */
  readonly address: string
  readonly port: number
  /** Such as `grpc` or `https`; may be empty. */
  readonly protocol: string
  /** Version of the program; may be empty. */
  readonly version: string
  /**
   * Relative share of the requests. An instance with weight 0 gets requests only if no other
   * instance is available.
   */
  readonly weight: number
  readonly metadata: InstanceMetadata
  readonly status: InstanceStatus
}

/** An instance to register. Fields with defaults may be omitted. */
export interface NewInstance {
  /** Name of the service. Must not contain `/`. */
  readonly name: string
  /** Default: random. If another process has registered the same id, this one replaces it. */
  readonly id?: string | undefined
  /**
   * Host name or IP address that clients connect to. Brackets around an IPv6 address are removed.
   * An address that other machines cannot reach, such as `0.0.0.0`, is logged as a warning. So are
   * `::`, `10.0.0.7:8080`, `fe80::1%eth0` and the text `undefined`. An empty address, a URL and
   * `[::1]:80` fail with `invalid-argument`.
   */
  readonly address: string
  readonly port: number
  readonly protocol?: string | undefined
  readonly version?: string | undefined
  /** From 0 to 1,000,000. Default: 1. */
  readonly weight?: number | undefined
  readonly metadata?: InstanceMetadata | undefined
  /** Default: `up`. */
  readonly status?: InstanceStatus | undefined
}

const INSTANCE_OPTIONS: OptionTable<NewInstance> = {
  name: true,
  id: true,
  address: true,
  port: true,
  protocol: true,
  version: true,
  weight: true,
  metadata: true,
  status: true,
}

/** Fields that can change while an instance is registered. */
export type InstanceChange = Optional<Pick<Instance, 'status' | 'weight' | 'metadata'>>

const CHANGE_OPTIONS: OptionTable<InstanceChange> = { status: true, weight: true, metadata: true }

export const WEIGHT_MAX = 1_000_000
const PORT_MAX = 65_535

/**
 * Checks the fields and fills in defaults.
 *
 * @param id creates an id. Called if the instance has none.
 * @throws {ConclaveError} `invalid-argument`.
 */
export function createInstance(newInstance: NewInstance, id: () => string): Instance {
  checkOptions(newInstance, INSTANCE_OPTIONS)
  const instance: Instance = {
    name: newInstance.name,
    id: newInstance.id ?? id(),
    address: parseAddress(newInstance.address),
    port: newInstance.port,
    protocol: newInstance.protocol ?? '',
    version: newInstance.version ?? '',
    weight: newInstance.weight ?? 1,
    metadata: isMetadata(newInstance.metadata)
      ? { ...newInstance.metadata }
      : (newInstance.metadata ?? {}),
    status: newInstance.status ?? 'up',
  }
  checkSegment(instance.name, 'name')
  checkSegment(instance.id, 'id')
  const { port, protocol, version } = instance
  checkInteger(port, 'port', 1, PORT_MAX)
  checkString(protocol, 'protocol')
  checkString(version, 'version')
  checkValues(instance)
  return instance
}

/** @throws {ConclaveError} `invalid-argument`. */
export function checkChange(change: InstanceChange): void {
  checkObject(change, 'change', "{ status: 'up' }")
  checkOptions(change, CHANGE_OPTIONS)
  checkValues(change)
}

function checkValues({ status, weight, metadata }: InstanceChange): void {
  if (status !== undefined && !isStatus(status))
    throw invalidArgument(
      `status must be one of ${STATUSES.join(', ')}, not ${describeValue(status)}.`,
    )
  if (weight !== undefined && !isWeight(weight))
    throw invalidArgument(
      `weight must be a number from 0 to ${WEIGHT_MAX}, not ${describeValue(weight)}.`,
    )
  if (metadata === undefined) return
  checkObject(metadata, 'metadata', "{ zone: 'a' }")
  for (const [name, value] of Object.entries(metadata)) checkString(value, `metadata['${name}']`)
}

export function isStatus(value: unknown): value is InstanceStatus {
  return typeof value === 'string' && STATUSES.includes(value)
}

export function isWeight(value: unknown): value is number {
  return typeof value === 'number' && value >= 0 && value <= WEIGHT_MAX
}

export function isMetadata(value: unknown): value is InstanceMetadata {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.values(value).every((one) => typeof one === 'string')
}

export function isSameInstance(a: Instance, b: Instance): boolean {
  return JSON.stringify(toComparable(a)) === JSON.stringify(toComparable(b))
}

export function hasSameAddress(a: Instance, b: Instance): boolean {
  return a.address === b.address && a.port === b.port
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function hostPort({ address, port }: Pick<Instance, 'address' | 'port'>): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

function toComparable(instance: Instance): unknown[] {
  const { name, id, address, port, protocol, version, weight, status, metadata } = instance
  const sortedMetadata = Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1))
  return [name, id, address, port, protocol, version, weight, status, sortedMetadata]
}
