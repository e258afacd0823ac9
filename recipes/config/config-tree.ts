/** All keys under a prefix as one typed and validated configuration. */

import {
  type Cache,
  ConclaveError,
  json,
  type Keyspace,
  type KeyValue,
  type RequestOptions,
  type StandardSchema,
  type ValueCodec,
} from '../../client/index.js'
import {
  checkOptions,
  checkString,
  encodeValue,
  invalidArgument,
  messageOf,
  type OptionTable,
  schemaCheck,
} from '../../client/internal.js'
import { checkName } from '../core/checks/names.js'
import { checkClient, checkCodec } from '../core/checks/values.js'
import { hasCode } from '../core/errors.js'
import { trackMethods } from '../core/scope/track-methods.js'
import { checkDecodable } from './config.js'
import { LastValidValue } from './last-valid-value.js'

/** Options for a {@link ConfigTree}. */
export interface ConfigTreeOptions<T> {
  /**
   * Validates the whole tree, and may convert it. Can come from any library that supports Standard
   * Schema.
   */
  readonly schema?: StandardSchema<unknown, T> | undefined
  /** Encoding of the individual values. Default: JSON. */
  readonly codec?: ValueCodec<unknown> | undefined
  /** Value to use while there are no keys, and until the keys have been read. */
  readonly default?: T | undefined
}

const OPTIONS: OptionTable<ConfigTreeOptions<unknown>> = {
  schema: true,
  codec: true,
  default: true,
}

/** A level of the tree: values and further levels by name. */
interface TreeLevel {
  [name: string]: unknown
}

/**
 * Watches all keys under a prefix, and combines them into one value. Starts reading as soon as it
 * is created.
 *
 * Each `/` in a key starts a new level: with the prefix `app`, the keys `app/db/host` and
 * `app/db/port` become `{ db: { host, port } }`. The value always comes from a single revision. An
 * invalid tree never replaces the last valid one. A tree is invalid if the schema rejects it, if a
 * key has both a value and keys below it, or if a part of a key is empty or `__proto__`.
 *
 * The first read covers all keys under the prefix. Otherwise, round trips and failures are the same
 * as for `Config`.
 *
 * @example
 * const app = new ConfigTree<{ db: { host: string; port: number } }>(client, 'app', {
 *   default: { db: { host: 'localhost', port: 5432 } },
 * })
 * app.on('change', ({ value }) => console.log('database host:', value.db.host))
 * await app.ready()
 * await app.set('db/host', 'db-1.internal')
 * app.close()
 */
export class ConfigTree<T> extends LastValidValue<T> {
  readonly prefix: string
  readonly #codec: ValueCodec<unknown>

  static {
    trackMethods(ConfigTree.prototype, (one) => one.scope.work, ['set'])
  }

  /**
   * @param prefix must not be empty or end in `/`.
   * @throws {ConclaveError} `invalid-argument`.
   */
  constructor(client: Keyspace, prefix: string, options: ConfigTreeOptions<T> = {}) {
    checkClient(client)
    checkName(prefix, 'The prefix of a configuration')
    checkOptions(options, OPTIONS)
    const { schema, codec = json<unknown>() } = options
    checkCodec(codec, ['encode', 'decode'])
    const check = schema === undefined ? (tree: TreeLevel) => tree as T : schemaCheck(schema)
    const fallback = options.default
    const absent = fallback === undefined ? undefined : { value: fallback, isDefault: true }
    const read = (cache: Cache) => {
      if (cache.size === 0 && absent !== undefined) return absent
      const tree = buildTree(cache.getAll(), `${prefix}/`.length, codec)
      return { value: validateTree(check, tree, prefix), isDefault: false }
    }
    super(client, `${prefix}/`, { prefix: `${prefix}/` }, read, absent)
    this.prefix = prefix
    this.#codec = codec
  }

  /**
   * Writes one value, unless another client has changed it since this process read it. Waits for
   * the first read, and within its time limit until this process has read the new value. Does not check the schema: if the
   * write makes the tree invalid, `invalid` is emitted.
   *
   * @param path path below the prefix, such as `db/host`.
   * @returns the revision of the write.
   * @throws {ConclaveError} `conflict`; `invalid-argument`. Other errors are those of `kv.put()`.
   */
  async set(path: string, value: unknown, options: RequestOptions = {}): Promise<number> {
    checkPath(path)
    const key = `${this.prefix}/${path}`
    const bytes = checkDecodable(this.#codec, encodeValue(this.#codec, value), key)
    return this.write(key, bytes, options)
  }
}

/** Checks a path below the prefix. @throws {ConclaveError} `invalid-argument`. */
function checkPath(path: string): void {
  checkString(path, 'path')
  if (path.split('/').some(isBadPart))
    throw invalidArgument(`path must not contain an empty part or '__proto__': '${path}'.`)
}

function isBadPart(part: string): boolean {
  return part === '' || part === '__proto__'
}

/**
 * Builds the tree from all keys, which must be in ascending order.
 *
 * @throws {ConclaveError} `invalid-value`.
 */
function buildTree(
  kvs: readonly KeyValue[],
  prefixLength: number,
  codec: ValueCodec<unknown>,
): TreeLevel {
  const tree: TreeLevel = {}
  const levels = new Set<unknown>([tree])
  for (const kv of kvs) {
    const parts = kv.keyString.slice(prefixLength).split('/')
    if (parts.some(isBadPart)) throw invalidKey(kv, "has an empty part or '__proto__'")
    let level = tree
    for (const part of parts.slice(0, -1)) {
      if (!Object.hasOwn(level, part)) {
        level[part] = {}
        levels.add(level[part])
      }
      if (!levels.has(level[part])) throw invalidKey(kv, 'is below a key that has a value')
      level = level[part] as TreeLevel
    }
    const name = parts.at(-1)!
    if (Object.hasOwn(level, name)) throw invalidKey(kv, 'has a value and keys below it')
    level[name] = kv.decode(codec)
  }
  return tree
}

function invalidKey(kv: KeyValue, problem: string): ConclaveError {
  return new ConclaveError('invalid-value', `The key ${kv.keyString} ${problem}.`)
}

/** Applies the schema to the tree. @throws {ConclaveError} `invalid-value`. */
function validateTree<T>(check: (tree: TreeLevel) => T, tree: TreeLevel, prefix: string): T {
  try {
    return check(tree)
  } catch (cause) {
    if (hasCode(cause, 'invalid-argument')) throw cause
    throw new ConclaveError(
      'invalid-value',
      `The configuration under ${prefix}/ is invalid: ${messageOf(cause)}`,
      { cause },
    )
  }
}
