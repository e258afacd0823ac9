/** Checks the parameters of a request to `/v2/keys`, in etcd's order and with its errors. */

import { parseBool } from '../../config/go-values.js'
import { V2Error } from '../../v2/v2-error.js'

/** The parameters of a request. Those that it does not have are undefined. */
export type KeyParameters = ReturnType<typeof readKeyParameters>

/** Reads the parameters from the fields of a form. @throws {V2Error} */
export function readKeyParameters(method: string, form: ReadonlyMap<string, Buffer>) {
  const readNumber = (name: string, error: 'invalidIndex' | 'invalidTtl') => {
    const text = form.get(name)?.toString()
    if (text === undefined) return undefined
    if (/^\d{1,64}$/.test(text) && BigInt(text) < 2n ** 64n)
      return Math.min(Number(text), Number.MAX_SAFE_INTEGER)
    throw new V2Error(error, `invalid value for "${name}"`)
  }
  const readSwitch = (name: string, shownName = `"${name}"`) => {
    try {
      return form.has(name) ? parseBool(form.get(name)!.toString('latin1', 0, 6)) : undefined
    } catch {
      throw new V2Error('invalidField', `invalid value for ${shownName}`)
    }
  }
  const first = {
    prevIndex: readNumber('prevIndex', 'invalidIndex'),
    waitIndex: readNumber('waitIndex', 'invalidIndex'),
    recursive: readSwitch('recursive'),
    sorted: readSwitch('sorted'),
    wait: readSwitch('wait'),
    dir: readSwitch('dir'),
    quorum: readSwitch('quorum'),
    stream: readSwitch('stream'),
    value: form.get('value'),
    prevValue: form.get('prevValue'),
  }
  if (first.wait && method !== 'GET')
    throw new V2Error('invalidField', '"wait" can only be used with GET requests')
  if (first.prevValue?.length === 0)
    throw new V2Error('prevValueRequired', '"prevValue" cannot be empty')
  const all = {
    ...first,
    noValueOnSuccess: readSwitch('noValueOnSuccess'),
    ttl: form.get('ttl')?.length ? readNumber('ttl', 'invalidTtl') : undefined,
    prevExist: readSwitch('prevExist', 'prevExist'),
    refresh: readSwitch('refresh', 'refresh'),
  }
  if (all.refresh && all.value?.length)
    throw new V2Error('refreshWithValue', 'A value was provided on a refresh')
  if (all.refresh && all.ttl === undefined)
    throw new V2Error('refreshWithoutTtl', 'No TTL value set')
  return all
}
