/** Updates through schemas that rename or parse fields, which `test/laws/values` does not generate. */

import { describe, expect, test } from '@jest/globals'
import { type Client, json, type ValueCodec } from '../../client/index.js'
import { Config, stm } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { useSingleMember } from '../support/client/use-single-member.js'

// biome-ignore lint/suspicious/noExplicitAny: each row has values of its own shape
type Value = any
type Codec = ValueCodec<Value>
type Change = (value: Value) => Value

let client: Client
useSingleMember((made) => {
  client = made
})

function openConfig(codec: Codec, fallback?: Value): Config<Value> {
  const config = new Config(client, 'k', { codec, default: fallback })
  config.on('invalid', () => {})
  cleanups.push(() => config.close())
  return config
}

const CALLS: Record<string, (codec: Codec, change: Change) => Promise<unknown>> = {
  'config.update': (codec, change) => openConfig(codec, { on: false }).update(change),
  'kv.update': (codec, change) => client.kv.withCodec(codec).update('k', (kv) => change(kv!.value)),
  stm: (codec, change) =>
    stm(client, async (tx) => {
      tx.withCodec(codec).put('k', change(await tx.withCodec(codec).get('k')))
    }),
}

const withSchema = (convert: Change): Codec =>
  json({
    '~standard': { version: 1, vendor: 'test', validate: (input) => ({ value: convert(input) }) },
  })
const onlyOn = withSchema(({ on }) => ({ on }))
const scaled = withSchema(({ on, wait }) => ({ on, wait: wait * 1_000 }))
const mayWait = withSchema(({ wait }) => (wait === undefined ? {} : { wait: wait * 1_000 }))
const renamed = withSchema(({ on, s }) => ({ on, ms: s * 1_000 }))
const rules = withSchema((list) => list.map(({ id, on = false }: Value) => ({ id, on })))
const counts = withSchema((all) =>
  Object.fromEntries(Object.keys(all).map((name) => [name, { n: all[name].n }])),
)
const createFormat = (timeZone: string) => new Intl.DateTimeFormat('en', { timeZone })
const zones = withSchema((list) => list.map((one: Value) => ({ ...one, tz: createFormat(one.tz) })))
const parsed = withSchema(({ n }) => ({ n: BigInt(n.trim()) }))
const switchOn: Change = (value) => ({ ...value, on: true })
const LARGE = '9007199254740993'

/** The stored text, the codec, the change, and the new text; none if the call must fail. */
const ROWS: Record<string, [string, Codec, Change, string?]> = {
  'keeps a field named __proto__': [
    '{"__proto__":1}',
    onlyOn,
    switchOn,
    '{"on":true,"__proto__":1}',
  ],
  'keeps a renamed field': ['{"s":900}', renamed, switchOn, '{"on":true,"s":900}'],
  'edits an element': ['[{"id":1}]', rules, (list) => list.map(switchOn), '[{"id":1,"on":true}]'],
  "takes a schema's input": [
    '{"n":"5","x":1}',
    parsed,
    ({ n }) => ({ n: String(n + 1n) }),
    '{"n":"6","x":1}',
  ],
  'takes it under its own name': ['{"s":1}', renamed, () => ({ s: 2 }), '{"s":2}'],
  'takes a value that the schema tidies': [
    '{"on":"a"}',
    withSchema(({ on }) => ({ on: on.trim() })),
    () => ({ on: ' b ' }),
    '{"on":" b "}',
  ],
  'takes ordinary values if the schema has changed nothing yet': [
    '{}',
    withSchema(({ on, at, list }) => ({
      ...(on && { on: on.trim(), at: new Date(at) }),
      ...(list && { list: list.map((one: Value) => ({ n: 1, ...one })) }),
    })),
    () => ({ on: ' b ', at: new Date(0), list: [{}] }),
    '{"on":" b ","at":"1970-01-01T00:00:00.000Z","list":[{}]}',
  ],
  'refuses to change a converted field that is 0': ['{"wait":0}', mayWait, () => ({ wait: 5_000 })],
  'refuses to add a converted field': ['{}', mayWait, () => ({ wait: 5_000 })],
  'keeps a converted field of an element': [
    '[{"wait":9}]',
    withSchema((list) => list.map(({ on, wait }: Value) => ({ wait: wait * 1_000, on }))),
    (list) => list.map(switchOn),
    '[{"wait":9,"on":true}]',
  ],
  'keeps a bigint': [
    '{"n":"5"}',
    withSchema((one) => ({ ...one, n: BigInt(one.n) })),
    switchOn,
    '{"n":"5","on":true}',
  ],
  'keeps an object without fields that the schema has made': [
    '[{"tz":"UTC","on":1},{"tz":"Asia/Tokyo","on":2}]',
    zones,
    ([a, b]) => [
      { ...a, on: 2 },
      { ...b, on: 1 },
    ],
    '[{"tz":"UTC","on":2},{"tz":"Asia/Tokyo","on":1}]',
  ],
  'removes the right one of them': [
    '[{"tz":"UTC"},{"tz":"Asia/Tokyo"}]',
    zones,
    (list) => list.slice(1),
    '[{"tz":"Asia/Tokyo"}]',
  ],
  'keeps the digits of a large number': [
    `[{"id":${LARGE}},${LARGE}]`,
    json(),
    ([first, last]) => [switchOn(first), 1, last],
    `[{"id":${LARGE},"on":true},1,${LARGE}]`,
  ],
  'keeps them if the number moves': [
    `{"todo":[${LARGE},{"id":-${LARGE}}]}`,
    json(),
    ({ todo }) => ({ done: [switchOn(todo[1]), todo[0]] }),
    `{"done":[{"id":-${LARGE},"on":true},${LARGE}]}`,
  ],
  'refuses to move one of two numbers that are read as the same': [
    `{"a":${LARGE},"b":9007199254740992}`,
    json(),
    ({ a, b }) => ({ b, c: a }),
  ],
  'refuses a value that the schema rejects': ['"a"', withSchema((one) => one.trim()), () => 1],
  'refuses to remove another element than was meant': [
    '[2,1]',
    withSchema((list) => list.toSorted()),
    (list) => list.slice(1),
  ],
  'refuses a stored value that is invalid': ['{"on":false,}', json(), switchOn],
  'refuses a change that would be ignored': ['{"s":900}', renamed, () => ({ ms: 5_000 })],
  'refuses a change that would be unreadable': ['{"n":"5"}', parsed, () => ({ n: 6 })],
  'refuses to move a part of an object': [
    '{"db":{"host":"a","port":1}}',
    withSchema(({ db, old }) => ({ db: db && { host: db.host }, old })),
    ({ db }) => ({ old: db }),
  ],
  'refuses to rename and change it': [
    '{"a":{"n":1,"x":1}}',
    counts,
    ({ a }) => ({ b: { n: a.n + 1 } }),
  ],
  'renames and changes an object that it has seen whole': [
    '{"a":{"n":1},"c":{"n":5,"x":1}}',
    counts,
    ({ a, c }) => ({ b: { n: a.n + 1 }, c }),
    '{"b":{"n":2},"c":{"n":5,"x":1}}',
  ],
  'refuses to move it to another list': [
    '[[{"id":1,"x":1}],[]]',
    withSchema((lists) => lists.map((list: Value) => list.map(({ id }: Value) => ({ id })))),
    ([todo]) => [[], [{ ...todo[0], on: true }]],
  ],
}

const readText = async () => (await client.kv.get('k'))?.text()

describe.each(Object.entries(CALLS))('%s', (_, call) => {
  test.each(Object.entries(ROWS))('%s', async (_, [stored, codec, change, expected]) => {
    await client.kv.put('k', stored)
    const outcome = await call(codec, change).then(
      () => 'changed',
      ({ code }) => code,
    )
    expect([outcome, await readText()]).toEqual(
      expected === undefined ? ['invalid-value', stored] : ['changed', expected],
    )
  })

  test.each<[string, Change]>([
    ['replaces', (list) => Object.assign(list[0], { tz: createFormat('Europe/Rome') }) && list],
    [
      'moves',
      ([a, b]) => [
        { ...a, tz: b.tz },
        { ...b, tz: a.tz },
      ],
    ],
  ])('refuses a change that %s an object without fields', async (_, change) => {
    const stored = '[{"tz":"UTC","on":1},{"tz":"Asia/Tokyo","on":2}]'
    await client.kv.put('k', stored)
    await expect(call(zones, change)).rejects.toMatchObject({ code: 'invalid-argument' })
    expect(await readText()).toBe(stored)
  })
})

test('config.update stores no default that the schema would convert', async () => {
  const update = openConfig(scaled, { wait: 900_000 }).update(switchOn)
  await expect(update).rejects.toThrow(/Could not change the key.*converts a changed field/)
  expect(await readText()).toBeUndefined()
})

test('in stm, a second put changes the first, and a put after a delete replaces', async () => {
  const run = async (isDeleted: boolean) => {
    await client.kv.put('k', '{"on":1,"x":1}')
    await stm(client, async (tx) => {
      const view = tx.withCodec(onlyOn)
      view.put('k', { on: (await view.get('k')).on + 1 })
      if (isDeleted) view.delete('k')
      view.put('k', { on: 1 })
    })
    return readText()
  }
  expect([await run(false), await run(true)]).toEqual(['{"on":1,"x":1}', '{"on":1}'])
})
