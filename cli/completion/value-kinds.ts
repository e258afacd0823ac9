/** Chooses the values for an argument or flag from its placeholder in the help, such as `<key>`. */

import type { Command, Option } from 'commander'

/** Names that an `Inspector` lists. */
export type RecipeKind = 'lock' | 'leader' | 'set' | 'service' | 'group' | 'job' | 'queue'

/** Values that the cluster lists. */
export type LiveKind = 'key' | 'lease' | 'member' | 'user' | 'role' | RecipeKind

/** The source of the candidates: the cluster, the shell's file names, or a fixed list. */
export type ValueKind = LiveKind | 'files' | readonly string[]

const FLAGS = new Map<string, ValueKind>([
  ['write-out', ['simple', 'fields', 'json', 'protobuf', 'table']],
  ['order', ['ASCEND', 'DESCEND']],
  ['sort-by', ['CREATE', 'KEY', 'MODIFY', 'VALUE', 'VERSION']],
  ['log-level', ['debug', 'info', 'warn', 'error']],
  ['lease', 'lease'],
  ['service', 'service'],
])

/** By placeholder, or by top-level command and placeholder. */
const PLACEHOLDERS = new Map<string, ValueKind>([
  ['key', 'key'],
  ['range_end', 'key'],
  ['file', 'files'],
  ['path', 'files'],
  ['command', 'files'],
  ['role', 'role'],
  ['lease id', 'lease'],
  ['member id', 'member'],
  ['move-leader id', 'member'],
  ['user name', 'user'],
  ['role name', 'role'],
  ['locks release', 'lock'],
  ['locks lock', 'lock'],
  ['leaders leader', 'leader'],
  ['shards set', 'set'],
  ['services export', 'service'],
  ['cron group', 'group'],
  ['cron job', 'job'],
  ['queue queue', 'queue'],
  ['role type', ['read', 'write', 'readwrite']],
])

/** Returns the kind of a flag's value. */
export function findFlagKind(option: Option): ValueKind {
  if (!option.required) return ['true', 'false']
  return FLAGS.get(option.name()) ?? toKind(/<(.*)>/.exec(option.flags)?.[1] ?? '')
}

/** Returns the kind of a command's argument. The first one has index 0. */
export function findArgumentKind(command: Command, index: number): ValueKind {
  if (command.name() === 'add') return []
  const usage = command.usage().replace(/\[(options|flags)\]/, '')
  const placeholder = usage.match(/(?<=[<[])[\w|]+/g)?.[index] ?? ''
  const top = command.parent?.parent ? command.parent : command
  return PLACEHOLDERS.get(`${top.name()} ${placeholder}`) ?? toKind(placeholder)
}

function toKind(placeholder: string): ValueKind {
  return placeholder.includes('|') ? placeholder.split('|') : (PLACEHOLDERS.get(placeholder) ?? [])
}
