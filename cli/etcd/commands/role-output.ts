/** Output for roles and their permissions. */

import { prefixEnd } from '../../../client/kv/range.js'
import { type Permission, Type } from '../../../client/wire/generated/auth.js'
import type { AuthRoleGetResponse } from '../../../client/wire/generated/rpc.js'
import { quote } from '../../../server/config/go-values.js'
import { omitEmptyFields, omitEmptyList } from '../../core/output/json.js'
import type { Line } from '../../core/output/output.js'
import type { AuthOutput } from './auth-call.js'
import type { WireKeyRange } from './key-range.js'

const ALL_KEYS: Permission = {
  permType: Type.READWRITE,
  key: Uint8Array.of(),
  rangeEnd: Uint8Array.of(0),
}

/** Names of the permission types, by value. */
export const PERMISSION_NAMES: readonly string[] = ['READ', 'WRITE', 'READWRITE']

/** Creates the output of `role get`. */
export function createRoleOutput(role: string): AuthOutput<AuthRoleGetResponse> {
  return {
    simple({ perm }) {
      // Older versions of etcd list no permission for `root`.
      const permissions = role === 'root' && perm.length === 0 ? [ALL_KEYS] : perm
      const list = (type: Type) =>
        permissions
          .filter(({ permType }) => permType === type || permType === Type.READWRITE)
          .map(formatPermission)
      return [`Role ${role}`, 'KV Read:', ...list(Type.READ), 'KV Write:', ...list(Type.WRITE)]
    },
    json: ({ perm }) => ({
      perm: omitEmptyList(
        perm.map(({ permType, key, rangeEnd }) =>
          omitEmptyFields({ permType, key, range_end: rangeEnd }),
        ),
      ),
    }),
    fields: ({ perm }) =>
      perm.flatMap(({ permType, key, rangeEnd }) => [
        `"PermType" :  ${PERMISSION_NAMES[permType] ?? permType}`,
        `"Key" : ${quote(key)}`,
        `"RangeEnd" : ${quote(rangeEnd)}`,
      ]),
  }
}

/** Formats the confirmation of `role revoke-permission`. */
export function formatRevocation(role: string, range: WireKeyRange): Line {
  const kind = range.rangeEnd.length === 0 ? 'key' : 'range'
  return join(`Permission of ${kind} `, formatRange(range), ` is revoked from role ${role}`)
}

function formatPermission(range: WireKeyRange): Line {
  const { key, rangeEnd } = range
  const isPrefix = key.length > 0 && Buffer.compare(prefixEnd(key), rangeEnd) === 0
  return join('\t', formatRange(range), isPrefix ? join(' (prefix ', key, ')') : '')
}

function formatRange({ key, rangeEnd }: WireKeyRange): Line {
  if (rangeEnd.length === 0) return key
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0
  return join('[', key, ', ', isOpen ? '<open ended>' : join(rangeEnd, ')'))
}

/** Joins text and bytes. The end of a prefix need not be valid UTF-8. */
function join(...parts: Line[]): Line {
  return Buffer.concat(parts.map((part) => Buffer.from(part)))
}
