/**
 * What you wrote is what you read: each call stores its value or refuses it, and an update stores
 * what a put would, apart from the parts that its schema has changed.
 */

import { isDeepStrictEqual } from 'node:util'
import { expect, test } from '@jest/globals'
import { json, type Keyspace, type ValueCodec } from '../../client/index.js'
import { Config, stm } from '../../recipes/index.js'
import { listSeeds } from '../support/depth.js'
import { forkRandom } from '../support/fork-random.js'
import type { SeededRandom } from '../support/random.js'
import { Bed } from './bed.js'
import { ROWS } from './calls/index.js'
import { generateLossyValue, generateValue, throughJson } from './json-values.js'
import { oneByOne, runLaw } from './run-law.js'

// biome-ignore lint/suspicious/noExplicitAny: the edits get values of several shapes
type Value = any
type Codec = ValueCodec<Value>
type Edit = (value: Value) => Value

/** Time in which a handler runs, in milliseconds. */
const BACKGROUND_MS = 2_000
const EDITS_PER_SEED = 40

const findCode = (call: Promise<unknown>) =>
  call.then(
    () => 'stored',
    ({ code }) => code,
  )
/** Unlike `toEqual`, it takes a field named `constructor` or `__proto__` as any other. */
function expectSame(actual: unknown, expected: unknown, about: unknown = ''): void {
  if (!isDeepStrictEqual(actual, expected))
    throw new Error(`Got ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}. ${about}`)
}

test('each call stores the JSON of its value, and refuses an input that would be lost', () =>
  runLaw({
    rows: ROWS.filter(({ value }) => value !== 'none'),
    period: 4,
    check: oneByOne(async (row, { bed, random }) => {
      const { call, readBack } = await bed.settle(row.setUp(bed, 4))
      const read = async () => throughJson([await bed.settle(readBack!())])[0]
      const write = async (value: unknown) => {
        const code = await bed.settle(findCode(call({ value })))
        if (row.callback === 'handler') await bed.sim.run(BACKGROUND_MS)
        return code
      }
      const isLossy = random.chance(0.5)
      if (isLossy && row.value === 'input')
        expect(await write(generateLossyValue(random))).toBe('invalid-argument')
      // Finished work keeps its result, even if a part of that is lost.
      const generate = isLossy && row.value === 'result' ? generateLossyValue : generateValue
      for (let left = row.callback === 'edit' ? 3 : 1; left > 0; left--) {
        const value = generate(random)
        expect(await write(value)).toBe('stored')
        expectSame(await read(), throughJson(value))
      }
    }),
  }))

/** The calls that read a value, change it and write it. */
const UPDATES: Record<string, (s: Keyspace, key: string, codec: Codec, edit: Edit) => Value> = {
  'kv.update without a codec': (s, key, codec, edit) =>
    s.kv.update(key, (kv) => codec.encode(edit(codec.decode(kv!.value)))),
  'kv.update': (s, key, codec, edit) => s.kv.withCodec(codec).update(key, (kv) => edit(kv!.value)),
  'config.update': (s, key, codec, edit) => {
    const config = new Config(s, key, { codec })
    return config.update(edit).finally(() => config.close())
  },
  'stm with get': (s, key, codec, edit) =>
    stm(s, async (tx) => tx.withCodec(codec).put(key, edit(await tx.withCodec(codec).get(key)))),
  'stm with getAll': (s, key, codec, edit) =>
    stm(s, async (tx) => {
      const view = tx.withCodec(codec)
      for (const { value } of await view.getAll(key)) view.put(key, edit(value))
    }),
}

/** Generates a user's record, its parts, and edits of it. No schema that strips knows `extra`. */
function createRecords(random: SeededRandom) {
  let ids = 0
  const maybe = (name: string, value: unknown) => (random.chance(0.4) ? { [name]: value } : {})
  const extra = () => maybe('extra', generateValue(random, 1))
  const createItem = () => {
    const id = ++ids
    return { id, kind: 'login', at: new Date(id * 1_000), ...maybe('on', true), ...extra() }
  }
  const createItems = () => Array.from({ length: random.int(5) }, createItem)
  const record = {
    ...{ free: generateValue(random), wait: random.int(3), recent: createItems() },
    ...{ owner: { name: 'a', recent: createItems(), ...extra() }, ...extra() },
  }

  const [item, free, i, seed] = [createItem(), generateValue(random), random.int(3), random.int(99)]
  const copy = (one: Value) => ({ ...one, kind: 'logout' })
  const LIST_EDITS: Record<string, Edit> = {
    append: (list) => [...list, item],
    prepend: (list) => [item, ...list].slice(0, Math.max(2, list.length)),
    slide: (list) => [...list, item].slice(-Math.max(2, list.length)),
    remove: (list) => list.toSpliced(i, 1),
    reorder: (list) => forkRandom(seed, 'order').shuffle(list),
    'copy in place': (list) => list.map((one: Value, at: number) => (at === i ? copy(one) : one)),
    'copy to the end': (list) => [...list.slice(1), ...list.slice(0, 1).map(copy)],
  }
  const [listEdit, editList] = random.pick(Object.entries(LIST_EDITS))
  const EDITS: Record<string, Edit> = {
    free: (value) => ({ ...value, free }),
    delete: ({ free: _, ...rest }) => rest,
    rename: (value) => Object.assign(value.owner, { name: 'b' }) && value,
    wait: (value) => ({ ...value, wait: 7_000 }),
    [listEdit]: (value) => ({ ...value, recent: editList(value.recent) }),
    [`${listEdit}, nested`]: ({ owner, ...rest }) => ({
      ...rest,
      owner: { ...owner, recent: editList(owner.recent) },
    }),
  }
  const names = random.shuffle(Object.keys(EDITS)).slice(0, random.between(1, 3))
  const edit: Edit = (value) => names.reduce((last, name) => EDITS[name]!(last), value)
  return { record, names, edit }
}

const KINDS = ['strips', 'defaults', 'dates', 'scales'] as const

/** Returns the conversion of a schema for records. */
function createSchema(kinds: readonly (typeof KINDS)[number][]): Edit {
  const strip = ({ ...fields }) => {
    if (kinds.includes('strips')) delete fields.extra
    return fields
  }
  const readItem = (item: Value) => ({
    ...(kinds.includes('defaults') && { on: false }),
    ...strip(item),
    ...(kinds.includes('dates') && { at: new Date(item.at) }),
  })
  return ({ owner, recent, wait, ...rest }) => ({
    ...strip(rest),
    wait: kinds.includes('scales') ? wait * 1_000 : wait,
    recent: recent.map(readItem),
    owner: { ...strip(owner), recent: owner.recent.map(readItem) },
  })
}

const withSchema = (convert: Edit): Codec =>
  json({
    '~standard': { version: 1, vendor: 'test', validate: (input) => ({ value: convert(input) }) },
  })

/** Returns a codec that stores its version beside the data, as one that encrypts does. */
function createOwnCodec(convert: Edit, keys: { version: number }): Codec {
  return {
    encode: (value) => JSON.stringify({ version: keys.version, data: JSON.stringify(value) }),
    decode: (bytes) => convert(JSON.parse((json().decode(bytes) as Value).data)),
  }
}

async function checkUpdate(bed: Bed, random: SeededRandom): Promise<void> {
  const { record, names, edit } = createRecords(random)
  const kinds = KINDS.filter(() => random.chance(0.4))
  const convert = createSchema(kinds)
  const keys = { version: 0 }
  const [codecName, codec] = random.pick<[string, Codec]>([
    ['json()', json()],
    ['json(schema)', withSchema(convert)],
    ['json(schema)', withSchema(convert)],
    ['own', createOwnCodec(convert, keys)],
    ['own encode', { ...withSchema(convert), encode: (value) => JSON.stringify(value, null, 1) }],
  ])
  const [callName, update] = random.pick(Object.entries(UPDATES))
  const stored = codecName === 'own' ? `${codec.encode(record)}` : JSON.stringify(record, null, 1)
  keys.version++
  const about = `${callName}, ${codecName} that ${kinds}, edits ${names.join('; ')} of ${stored}`

  const key = bed.createName()
  await bed.settle(bed.other.keyspace.kv.put(key, stored))
  const code = await bed.settle(findCode(update(bed.own.keyspace, key, codec, edit)))
  const text = (await bed.settle(bed.other.keyspace.kv.get(key)))!.text()

  const read = () => codec.decode(Buffer.from(stored))
  const hasSchema = codecName === 'json(schema)' && !callName.includes('without')
  if (hasSchema && kinds.includes('scales') && names.includes('wait'))
    return expectSame([code, text], ['invalid-value', stored], about)
  if (!hasSchema || isDeepStrictEqual(read(), JSON.parse(stored)))
    return expectSame([code, text], ['stored', codec.encode(edit(read()))], about)
  // Nothing tells the changed copy of an object from a new one, which must not inherit its fields.
  const hasExtra = [...record.recent, ...record.owner.recent].some((item) => 'extra' in item)
  const mayRefuse = kinds.includes('strips') && hasExtra && /copy/.test(`${names}`)
  if (mayRefuse && code === 'invalid-value') return expectSame(text, stored, about)
  // The same edit of the stored value keeps all that the schema hides. A copy has the defaults.
  const complete = createSchema(
    /copy/.test(`${names}`) ? kinds.filter((k) => k === 'defaults') : [],
  )
  const expected = complete(throughJson(edit(JSON.parse(stored))))
  expectSame([code, complete(JSON.parse(text))], ['stored', expected], about)
}

test('an update stores what a put would, and keeps what its schema has left out', async () => {
  for (const seed of listSeeds(20, 200)) {
    const bed = await Bed.start(seed)
    const random = forkRandom(seed, 'edits')
    try {
      for (let i = 0; i < EDITS_PER_SEED; i++) await checkUpdate(bed, random)
    } catch (cause) {
      throw new Error(`Seed ${seed}: ${cause}`, { cause })
    } finally {
      await bed.stop()
    }
  }
})
