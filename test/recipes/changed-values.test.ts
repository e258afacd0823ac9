/** Each call that reads, changes and writes a value through a codec writes only the change. */

import { describe, expect, test } from '@jest/globals'
import { type Client, json, text, type ValueCodec } from '../../client/index.js'
import { Config, stm } from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { useSingleMember } from '../support/client/use-single-member.js'
import fc from '../support/fast-check.js'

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
  'stm with get': (codec, change) =>
    stm(client, async (tx) => {
      tx.withCodec(codec).put('k', change(await tx.withCodec(codec).get('k')))
    }),
  'stm with getAll': (codec, change) =>
    stm(client, async (tx) => {
      const view = tx.withCodec(codec)
      for (const { key, value } of await view.getAll('k')) view.put(key, change(value))
    }),
}

const withSchema = (convert: Change): Codec =>
  json({
    '~standard': { version: 1, vendor: 'test', validate: (input) => ({ value: convert(input) }) },
  })
const onlyOn = withSchema(({ on }) => ({ on }))
const nested = withSchema(({ db }) => ({ db: { host: db.host } }))
const scaled = withSchema(({ on, wait }) => ({ on, wait: wait * 1_000 }))
const renamed = withSchema(({ on, s }) => ({ on, ms: s * 1_000 }))
const rules = withSchema((list) => list.map(({ id, on = false }: Value) => ({ id, on })))
const parsed = withSchema(({ n }) => ({ n: BigInt(n.trim()) }))
const own: Codec = { encode: JSON.stringify, decode: (bytes) => onlyOn.decode(bytes) }
const switchOn: Change = (value) => ({ ...value, on: true })
const LARGE = '9007199254740993'

/** The stored text, the codec, the change, and the new text; none if the call must fail. */
const ROWS: Record<string, [string, Codec, Change, string?]> = {
  'keeps an unknown field': ['{"on":false,"x":1}', onlyOn, switchOn, '{"on":true,"x":1}'],
  'keeps it with any codec': ['{"on":false,"x":1}', own, switchOn, '{"on":true,"x":1}'],
  'keeps a field named __proto__': [
    '{"__proto__":1}',
    onlyOn,
    switchOn,
    '{"__proto__":1,"on":true}',
  ],
  'keeps a nested one after a change in place': [
    '{"db":{"host":"a","port":1}}',
    nested,
    (value) => Object.assign(value.db, { host: 'b' }) && value,
    '{"db":{"host":"b","port":1}}',
  ],
  'deletes a field': ['{"on":true,"x":1}', onlyOn, () => ({}), '{"x":1}'],
  'keeps a converted field': ['{"wait":900}', scaled, switchOn, '{"wait":900,"on":true}'],
  'keeps a renamed field': ['{"s":900}', renamed, switchOn, '{"s":900,"on":true}'],
  'stores no default': ['{}', withSchema((one) => ({ n: 3, ...one })), switchOn, '{"on":true}'],
  'keeps the elements that a list keeps': [
    '[{"id":1,"x":1},{"id":2,"x":2}]',
    rules,
    (list) => [{ id: 0, on: true }, ...list.reverse()],
    '[{"id":0,"on":true},{"id":2,"x":2},{"id":1,"x":1}]',
  ],
  'removes an element': ['[{"id":1,"x":1},{"id":2}]', rules, (list) => list.slice(1), '[{"id":2}]'],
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
  'counts large numbers as text': [LARGE, text, (n) => String(BigInt(n) - 1n), '9007199254740992'],
  'refuses a stored value that is invalid': ['{"on":false,}', json(), switchOn],
  'refuses a change that would be scaled': ['{"wait":900}', scaled, () => ({ wait: 5_000 })],
  'refuses it also from zero': ['{"wait":0}', scaled, () => ({ wait: 5_000 })],
  'refuses a change that would be ignored': ['{"s":900}', renamed, () => ({ ms: 5_000 })],
  'refuses a change that would be unreadable': ['{"n":"5"}', parsed, () => ({ n: 6 })],
  'refuses to edit a part of an element': ['[{"id":1,"x":1}]', rules, (one) => one.map(switchOn)],
  'refuses to move a part of an object': [
    '{"db":{"host":"a","port":1}}',
    withSchema(({ db, old }) => ({ db: db && { host: db.host }, old })),
    ({ db }) => ({ old: db }),
  ],
  'refuses to move it to another list': [
    '[[{"id":1,"x":1}],[]]',
    withSchema((lists) => lists.map((list: Value) => list.map(({ id }: Value) => ({ id })))),
    ([todo]) => [[], [{ ...todo[0], id: 2 }]],
  ],
  'refuses to round a number': [`{"id":${LARGE}}`, json(), switchOn],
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
})

test('without a schema, an update stores what it returns, however the old value was written', () =>
  fc.assert(
    fc.property(fc.json(), fc.json(), async (before, after) => {
      await client.kv.put('k', JSON.stringify(JSON.parse(before), null, 1))
      await CALLS['kv.update']!(json(), () => JSON.parse(after))
      expect(JSON.parse((await readText())!)).toEqual(JSON.parse(after))
    }),
  ))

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
