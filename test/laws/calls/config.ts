/** Configurations and trees of them. */

import { Config, ConfigTree } from '../../../recipes/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

type Readable = Config<unknown> | ConfigTree<Record<string, unknown>>

const config = (s: Side, name = s.name): Config<unknown> => {
  const options = { default: { stock: 0 } as unknown }
  return s.isStandalone ? new Config(s.keyspace, name, options) : s.app.config(name, options)
}
const tree = (s: Side, name = s.name) => new ConfigTree<Record<string, unknown>>(s.keyspace, name)

async function load<T extends Readable>(one: T): Promise<T> {
  await one.ready()
  return one
}

async function loadConfig(s: Scene) {
  if (s.random.chance(0.5)) await config(s.other).set({ stock: 1 })
  return load(config(s))
}

const loadConfigs = (s: Scene) => s.each((id) => load(config(s, id)))

async function read<T extends Readable>(one: T) {
  await load(one)
  const value = one.get() as ReturnType<T['get']>
  one.close()
  return value
}

// A closed configuration of a coordinator is replaced, so the next one reads the store again.
async function readConfig({ other }: Call, name: string) {
  config(other, name).close()
  return read(config(other, name))
}

const createReadRows = (owner: string, open: (s: Side, name?: string) => Readable) => [
  ...rows(owner, 'reads timeoutMsIfSet', nothing, {
    ready: (_, c) => open(c, c.id).ready(c.options),
  }),
  ...rows(owner, 'local', (s) => load(open(s)), {
    get: (one) => one.get(),
    close: (one) => one.close(),
  }),
]

const readOwn = (_: unknown, c: Call) => readConfig(c, c.id)
const readShared = (_: unknown, c: Call) => readConfig(c, c.name)
const readLeaf = async (_: unknown, c: Call) => (await read(tree(c.other)))[c.id]

export const CONFIG_ROWS = [
  ...createReadRows('Config', config),
  ...rows('Config', 'writes timeoutMs input', loadConfigs, readOwn, {
    set: (configs, c) => configs[c.i]!.set(c.value, c.options),
  }),
  ...rows('Config', 'writes timeoutMs input', nothing, readOwn, {
    'set (before the first read)': (_, c) => config(c, c.id).set(c.value, c.options),
  }),
  ...rows('Config', 'writes timeoutMs edit input', loadConfig, readShared, {
    update: (one, c) => one.update(c.callback, c.options),
  }),
  ...rows('Config', 'writes timeoutMs edit input', nothing, readShared, {
    'update (before the first read)': (_, c) => config(c).update(c.callback, c.options),
  }),

  ...createReadRows('ConfigTree', tree),
  ...rows('ConfigTree', 'writes timeoutMs input', (s) => load(tree(s)), readLeaf, {
    set: (one, c) => one.set(c.id, c.value, c.options),
  }),
]
