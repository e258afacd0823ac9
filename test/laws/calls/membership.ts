/** Groups, partitioners and persistent nodes. */

import { json } from '../../../client/index.js'
import {
  GroupMembership,
  Partitioner,
  type PartitionMove,
  PersistentNode,
} from '../../../recipes/index.js'
import { type Call, nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'

const group = (s: Side, memberId = 'own') =>
  new GroupMembership<unknown>(s.keyspace, s.name, { memberId })

async function join(s: Side, memberId?: string) {
  const one = group(s, memberId)
  await one.join('first')
  await one.ready()
  return one
}

const joinOne = (s: Scene) => join(s)
const readPayload = async (c: Call, memberId: string) =>
  (await group(c.other).members({ consistent: true })).find(({ id }) => id === memberId)?.payload

async function partition(s: Scene) {
  const partitioner = new Partitioner(await join(s))
  await partitioner.ready()
  return partitioner
}

async function move(s: Scene) {
  const partitioner = await partition(s)
  const moved = new Promise<PartitionMove>((resolve) => partitioner.on('moved', resolve))
  await join(s.other, 'other')
  return moved
}

function node(s: Side, key: string, value: unknown = 'first') {
  const mode = s.choose().pick(['ephemeral', 'persistent'] as const)
  return new PersistentNode(s.keyspace, key, value, { mode, codec: json() })
}

async function startNode(s: Scene) {
  const one = node(s, s.name)
  await one.start()
  return one
}

const pauseNodes = (s: Scene) =>
  s.each(async (name) => {
    const one = await startNode({ ...s, name })
    await one.pause()
    return one
  })

const readKey = async (c: Call, key: string) => (await c.other.keyspace.kv.get(key))?.json()

const readJoined = (_: unknown, c: Call) => readPayload(c, c.id)
const readUpdated = (_: unknown, c: Call) => readPayload(c, 'own')
const readOwn = (_: unknown, c: Call) => readKey(c, c.id)
const readShared = (_: unknown, c: Call) => readKey(c, c.name)

export const MEMBERSHIP_ROWS = [
  ...rows('GroupMembership', 'writes timeoutMsIfSet input', nothing, readJoined, {
    join: (_, c) => group(c, c.id).join(c.value, c.options),
  }),
  ...rows('GroupMembership', 'writes timeoutMs input', joinOne, readUpdated, {
    update: (one, c) => one.update(c.value, c.options),
  }),
  ...rows('GroupMembership', 'reads timeoutMsIfSet', nothing, {
    ready: (_, c) => group(c).ready(c.options),
  }),
  ...rows('GroupMembership', 'reads timeoutMs', joinOne, {
    'members (consistent)': (one, c) => one.members({ consistent: true, ...c.options }),
  }),
  ...rows('GroupMembership', 'local', joinOne, {
    members: (one) => one.members(),
    guard: (one) => one.guard(),
  }),
  ...rows('GroupMembership', 'writes 3s', joinOne, { leave: (one) => one.leave() }),
  ...rows('GroupMembership', 'writes', joinOne, { close: (one) => one.close() }),

  ...rows('Partitioner', 'reads timeoutMsIfSet', nothing, {
    ready: (_, c) => new Partitioner(group(c)).ready(c.options),
  }),
  ...rows('Partitioner', 'local', partition, {
    ownerOf: (one, c) => one.ownerOf(c.id),
    ownersOf: (one, c) => one.ownersOf(c.id, 2),
    mine: (one, c) => one.mine(c.id),
    close: (one) => one.close(),
  }),
  ...rows('PartitionMove', 'local', move, { of: (moved, c) => moved.of(c.id) }),

  ...rows('PersistentNode', 'writes timeoutMsIfSet input', nothing, readOwn, {
    start: (_, c) => node(c, c.id, c.value).start(c.options),
  }),
  ...rows('PersistentNode', 'writes timeoutMs input', startNode, readShared, {
    update: (one, c) => one.update(c.value, c.options),
  }),
  ...rows('PersistentNode', 'writes timeoutMsIfSet', startNode, {
    // It has something to wait for only after a change.
    ready: (one, c) => {
      one.update(c.id).catch(nothing)
      return one.ready(c.options)
    },
  }),
  ...rows('PersistentNode', 'writes timeoutMsIfSet', pauseNodes, {
    resume: (nodes, c) => nodes[c.i]!.resume(c.options),
  }),
  ...rows('PersistentNode', 'local', startNode, { guard: (one) => one.guard() }),
  ...rows('PersistentNode', 'writes', startNode, { pause: (one) => one.pause() }),
  ...rows('PersistentNode', 'writes 6s', startNode, { close: (one) => one.close() }),
]
