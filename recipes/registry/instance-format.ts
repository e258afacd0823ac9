/**
 * Stored format of an instance: the format of etcd's naming package for Go, with additional fields.
 *
 *     services/orders/7f3a -> {"Op":0,"Addr":"10.0.0.7:8080","Metadata":null,
 *       "name":"orders","id":"7f3a","protocol":"grpc","version":"1.4.0",
 *       "weight":1,"status":"up","meta":{"zone":"a"}}
 *
 * Go's `etcd:///` resolver reads `Op`, `Addr` and `Metadata`. `Metadata` is always null, because an
 * object makes that resolver panic (etcd issue 19700). Go matches field names case-insensitively,
 * so no other field may be named `metadata` either, and the instance's own metadata is in `meta`.
 *
 * A coordinator that registers under another name adds its own service as `provider`.
 *
 * Go programs write `{"Op":0,"Addr":"10.0.0.7:80","Metadata":null}`, or only `Addr`. The id is then
 * taken from the key, and the other fields get their defaults.
 */

import { ConclaveError } from '../../client/index.js'
import { messageOf } from '../../client/internal.js'
import { hostPort, type Instance, isMetadata, isStatus, isWeight } from './instance.js'

/** Fields of the stored JSON. */
type Fields = Readonly<Record<string, unknown>>

/** Serializes an instance. @param provider the service of its coordinator. */
export function writeInstance(instance: Instance, provider?: string): string {
  const { name, id, protocol, version, weight, status, metadata } = instance
  return JSON.stringify({
    Op: 0,
    Addr: hostPort(instance),
    Metadata: null,
    name,
    id,
    protocol,
    version,
    weight,
    status,
    meta: metadata,
    provider: provider === name ? undefined : provider,
  })
}

/**
 * Parses a stored instance. Fields that are missing or invalid get their defaults, except for the
 * address.
 *
 * @param name the service, from the key.
 * @param id the rest of the key.
 * @throws {ConclaveError} `invalid-value` if the value is not JSON or has no valid `Addr`.
 */
export function readInstance(name: string, id: string, text: string): Instance {
  return readInstanceRecord(name, id, text).instance
}

/** Like {@link readInstance}, and also returns the field `provider`. */
export function readInstanceRecord(name: string, id: string, text: string) {
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch (cause) {
    throw new ConclaveError('invalid-value', messageOf(cause), { cause })
  }
  if (typeof parsed !== 'object' || parsed === null)
    throw new ConclaveError('invalid-value', 'the value is not a JSON object')
  const fields = parsed as Fields
  const { weight, status } = fields
  const metadata = fields['meta'] ?? findValues(fields, 'Metadata').at(-1)
  // Go ignores null for a string field.
  const addr = findValues(fields, 'Addr').findLast((value) => value !== null)
  const instance: Instance = {
    name,
    id,
    ...parseAddress(addr),
    protocol: toText(fields['protocol']),
    version: toText(fields['version']),
    weight: isWeight(weight) ? weight : 1,
    metadata: isMetadata(metadata) ? metadata : {},
    status: isStatus(status) ? status : 'up',
  }
  return { instance, provider: toText(fields['provider']) || undefined }
}

/**
 * Returns the values that Go's `encoding/json` assigns to a field, one after the other. It ignores
 * the case of the keys, so there can be several. The last one wins.
 */
function findValues(fields: Fields, name: string): unknown[] {
  return Object.entries(fields)
    .filter(([key]) => key.toLowerCase() === name.toLowerCase())
    .map(([, value]) => value)
}

function toText(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** Parses `host:port`. @throws {ConclaveError} `invalid-value` if the value is in any other format. */
function parseAddress(value: unknown): { readonly address: string; readonly port: number } {
  const found = /^(?:\[([^\s/[\]]+)\]|([^\s/:[\]]+)):(\d{1,5})$/.exec(toText(value))
  const port = Number(found?.[3])
  if (found === null || port < 1 || port > 65_535)
    throw new ConclaveError('invalid-value', `Addr must be host:port, not ${JSON.stringify(value)}`)
  return { address: (found[1] ?? found[2])!, port }
}
