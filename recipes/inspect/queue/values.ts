/** Reads the values of items as text, from their records or from their own keys. */

import { isUtf8 } from 'node:buffer'
import { hasInlineValue, readInlineValue } from '../../queue/store/item-value.js'
import type { QueueKeys } from '../../queue/store/keys.js'
import type { InlineValue } from '../../queue/store/records.js'
import type { Reader } from '../reader.js'
import type { ShownValue } from '../summaries.js'

const VALUE_BYTES_MAX = 16 * 1024

/** Returns the value of each item. */
export async function readValues(
  reader: Reader,
  keys: QueueKeys,
  items: readonly { id: string; record: (InlineValue & { readonly bytes: number }) | undefined }[],
): Promise<ShownValue[]> {
  const found = await reader.readEach(items, ({ id, record }) =>
    record && !hasInlineValue(record) && record.bytes <= VALUE_BYTES_MAX
      ? [[keys.in('value', id)]]
      : [],
  )
  return items.map(({ record = {} }, i) =>
    showValue(readInlineValue(record) ?? found[i]![0]?.kvs[0]?.value),
  )
}

/** Converts a value to text, unless it is too large. */
export function showValue(value: Uint8Array | undefined): ShownValue {
  if (value === undefined || value.length > VALUE_BYTES_MAX) return { value: undefined }
  const bytes = Buffer.from(value)
  return { value: bytes.toString(), ...(!isUtf8(bytes) && { valueHex: bytes.toString('hex') }) }
}
