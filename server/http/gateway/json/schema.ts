/** Finds the fields of messages by number and by name. */

import { ENUMS, MESSAGES } from '../../../../client/wire/descriptors.js'

/** A field of a message. */
export interface Field {
  readonly id: number
  /** The name in the .proto file, which responses use. */
  readonly name: string
  /** The name in camel case, which requests may use as well. */
  readonly camelName: string
  /** `message`, `enum`, or a scalar type such as `int64`. */
  readonly kind: string
  /** The full name of the message or enum. */
  readonly type: string
  readonly isRepeated: boolean
  /** The full name of the oneof that contains the field. */
  readonly oneof: string | undefined
}

/** The fields of a message, by number and by both names. */
export type Fields = ReadonlyMap<number | string, Field>

const fieldsByType = new Map<string, Fields>()

/** Returns the fields of a message. @param type such as `etcdserverpb.PutRequest`. */
export function getFields(type: string): Fields {
  const known = fieldsByType.get(type)
  if (known !== undefined) return known
  const fields = new Map<number | string, Field>()
  for (const { id, name, type: fieldType, isRepeated = false, oneof } of MESSAGES[type]!) {
    const camelName = name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())
    const kind = fieldType in MESSAGES ? 'message' : fieldType in ENUMS ? 'enum' : fieldType
    const field = {
      id,
      name,
      camelName,
      kind,
      type: fieldType,
      isRepeated,
      oneof: oneof && `${type}.${oneof}`,
    }
    fields.set(id, field).set(name, field).set(camelName, field)
  }
  fieldsByType.set(type, fields)
  return fields
}

/** Finds the name and the number of an enum's value by either of them. */
export function findEnumValue(type: string, key: string | number): [string, number] | undefined {
  return Object.entries(ENUMS[type]!).find((entry) => entry.includes(key))
}
