/** The operations that `operations.ts` measures. */

import type { Channel } from '../client/host/transport.js'
import { Cluster, KV, Maintenance } from '../client/wire/methods.js'
import {
  type ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../test/support/processes/process-cluster.js'
import { fillStore, type StoreContents } from './fill-store.js'

/** Time limit of an operation in milliseconds. */
export const TIMEOUT_MS = 600_000
const CALL_OPTIONS = { timeoutMs: TIMEOUT_MS }

/** A cluster with one voter. */
export interface OperationTarget {
  readonly cluster: ProcessCluster
  readonly member: ProcessMember
  readonly channel: Channel
  readonly contents: StoreContents
}

/** Something that an operator does to a cluster. */
export interface Operation {
  readonly name: string
  /** Runs before the measurement. */
  readonly prepare?: (target: OperationTarget) => Promise<unknown>
  readonly run: (target: OperationTarget) => Promise<unknown>
  /** Whether the member serves no calls meanwhile. Default false. */
  readonly isOffline?: boolean
}

/** All operations in the order in which they run: the compaction leaves space to defragment. */
export const OPERATIONS: readonly Operation[] = [
  { name: 'load', run: putAllKeys },
  { name: 'restart', prepare: ({ member }) => member.end('SIGTERM'), run: start, isOffline: true },
  { name: 'snapshot', run: readSnapshot },
  { name: 'compaction', prepare: putAllKeys, run: compact },
  {
    name: 'defragment',
    run: ({ channel }) => channel.call(Maintenance.defragment, {}, CALL_OPTIONS),
  },
  { name: 'catch-up', run: addLearner },
]

function putAllKeys({ channel, contents }: OperationTarget): Promise<void> {
  return fillStore([channel], contents)
}

function start({ member }: OperationTarget): Promise<void> {
  return startAndCatchUp(member, 1)
}

/** Receives a snapshot and discards it. */
function readSnapshot({ channel }: OperationTarget): Promise<void> {
  return new Promise((resolve, reject) => {
    const stream = channel.stream(Maintenance.snapshot, CALL_OPTIONS)
    stream.receive({ message: () => {}, close: (error) => (error ? reject(error) : resolve()) })
    stream.send({})
    stream.end()
  })
}

async function compact({ channel }: OperationTarget): Promise<void> {
  const revision = await readRevision(channel)
  await channel.call(KV.compact, { revision, physical: true }, CALL_OPTIONS)
}

async function addLearner({ cluster, channel }: OperationTarget): Promise<void> {
  const learner = await cluster.prepareMember()
  const request = { peerURLs: [learner.peerUrl], isLearner: true }
  await channel.call(Cluster.memberAdd, request, CALL_OPTIONS)
  await startAndCatchUp(learner, await readRevision(channel))
}

async function readRevision(channel: Channel): Promise<number> {
  return (await channel.call(Maintenance.status, {}, CALL_OPTIONS)).header!.revision
}

/** Starts a member, and waits until it knows the leader and has reached a revision. */
async function startAndCatchUp(member: ProcessMember, revision: number): Promise<void> {
  member.start()
  const isReady = async () => {
    member.assertUp()
    const status = await member.status()
    return status !== undefined && status.leader !== 0n && status.header!.revision >= revision
  }
  await waitFor(`${member.name} to reach revision ${revision}`, isReady, TIMEOUT_MS)
}
