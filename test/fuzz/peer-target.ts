/**
 * Fuzzes the peer protocol: a member receives invalid messages, forged messages and damaged
 * snapshots from its peers. Checks:
 *
 *     invalid bytes have no effect
 *     a well-formed forged message is accepted, ignored, or stops the member with a reason;
 *     there are no uncaught errors and no hangs
 *     linearizable reads return what was written before the forged messages
 *
 * Forged messages are sent only to the first member.
 */

import type { MessageStream } from '../../client/host/calls/stream.js'
import { encodeBytes, type Init, InvalidMessage } from '../../client/wire/codec.js'
import { Command } from '../../client/wire/generated/command.js'
import {
  type EntryType,
  type Message,
  MessageType,
  type SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import { KV, Peer } from '../../client/wire/methods.js'
import { RpcError } from '../../client/wire/status.js'
import { SnapshotEncoder } from '../../server/storage/snapshot-format.js'
import { fromHex, toHex } from '../support/bytes/mutate.js'
import type { SeededRandom } from '../support/random.js'
import {
  ClusterSimulation,
  type MemberMachine,
} from '../support/simulated-cluster/cluster-simulation.js'
import { defineTarget } from './target.js'

/** A number relative to the state of the member: a base and an offset. */
type RelativeNumber = readonly ['zero' | 'term' | 'last' | 'commit' | 'max', number]

/** Index of a member; 3 is an unknown one. */
type MemberIndex = 0 | 1 | 2 | 3

type ForgedMessage = {
  readonly type: number
  readonly from: MemberIndex
  readonly to: MemberIndex
  readonly term: RelativeNumber
  readonly index: RelativeNumber
  readonly logTerm: RelativeNumber
  readonly commit: RelativeNumber
  readonly context: RelativeNumber
  readonly reject: boolean
  readonly hasSnapshot: boolean
  /** Data of entries as hexadecimal text; 'put' stands for a valid put. */
  readonly entries: readonly string[]
  readonly entryType: number
}

type PeerAction =
  | {
      readonly kind: 'messages'
      readonly isForeign: boolean
      readonly messages: readonly ForgedMessage[]
    }
  | { readonly kind: 'bytes'; readonly bytes: string }
  | {
      readonly kind: 'snapshot'
      readonly message: ForgedMessage
      /** The parts to send, in order. */
      readonly parts: readonly ('header' | 'data' | 'damaged' | 'nothing')[]
      readonly end: 'end' | 'cancel'
    }

type PeerCase = {
  readonly seed: number
  readonly acts: readonly PeerAction[]
  /** Virtual milliseconds after each message. */
  readonly pauseMs: number
}

const SETTLE_MS = 3_000
const ANSWER_MS = 5_000
const OPTIONS = { heartbeatIntervalMs: 50, electionTimeoutMs: 250 }
/**
 * Probability of a number close to the maximum. It is low, because a member that receives the
 * highest possible term shuts down: no election could follow.
 */
const FAR_SHARE = 0.03
const BASES: readonly RelativeNumber[0][] = ['zero', 'term', 'last', 'commit']

/** Fuzzes the peer protocol. */
export const peerTarget = defineTarget<PeerCase>({
  name: 'peer',
  about:
    'invalid and forged messages from peers: rejected, ignored, or a clean shutdown; never a wrong read',

  draw(random, known) {
    const seed = random.between(1, 1000)
    if (known.length > 0 && random.chance(0.2)) return { ...random.pick(known), seed }
    const acts = Array.from({ length: random.between(1, 6) }, () => drawAction(random))
    return { seed, acts, pauseMs: random.pick([0, 10, 300]) }
  },

  async run({ seed, acts, pauseMs }) {
    const sim = await ClusterSimulation.start(3, OPTIONS, seed)
    try {
      await sim.put(await sim.leader(), 'k', 'v')
      await sim.run(500)
      for (const act of acts) {
        await perform(sim, act)
        await sim.run(pauseMs)
      }
      await sim.run(SETTLE_MS)
      for (const machine of sim.machines) await checkMember(sim, machine)
    } finally {
      await sim.stop()
    }
  },
})

async function checkMember(sim: ClusterSimulation, machine: MemberMachine): Promise<void> {
  const { member, failure, name } = machine
  if (member === undefined) throw new Error(`${name} is missing`)
  if (failure !== undefined) {
    if (member.isRunning) throw new Error(`${name} failed but is still running`)
    return
  }
  const call = sim
    .client(machine)
    .call(KV.range, { key: Buffer.from('k') }, { timeoutMs: ANSWER_MS })
  try {
    const { kvs } = await sim.runUntilSettled(call)
    const found = kvs.map(({ value }) => Buffer.from(value).toString()).join()
    if (found !== 'v') throw new Error(`${name} returns "${found}"`)
  } catch (error) {
    if (!(error instanceof RpcError)) throw error
  }
}

async function perform(sim: ClusterSimulation, act: PeerAction): Promise<void> {
  const [target] = sim.machines
  const { member } = target!
  if (member === undefined || !member.isRunning) return
  const channel = sim.network.createView('m2').connect(target!.peerUrl)
  if (act.kind === 'snapshot') {
    const stream = channel.stream(Peer.sendSnapshot)
    stream.receive({ message: () => {}, close: () => {} })
    await sendSnapshot(sim, stream, act)
    return
  }
  const stream = channel.stream(Peer.exchange)
  stream.receive({ message: () => {}, close: () => {} })
  if (act.kind === 'bytes') sendInvalidBytes(stream, fromHex(act.bytes))
  else {
    const clusterId = member.clusterId + (act.isForeign ? 1n : 0n)
    const from = getMemberId(sim, 1)
    stream.send({
      clusterId,
      from,
      messages: act.messages.map((forged) => createMessage(sim, forged)),
    })
  }
  await sim.run(1)
  stream.end()
}

/** Within one process, the sender gets the decoding error. http2-target.ts covers sockets. */
function sendInvalidBytes(stream: MessageStream<unknown, never>, bytes: Uint8Array): void {
  try {
    stream.sendBytes(bytes)
  } catch (error) {
    if (!(error instanceof InvalidMessage)) throw error
  }
}

async function sendSnapshot(
  sim: ClusterSimulation,
  stream: MessageStream<unknown, Init<{ header: unknown; data: Uint8Array }>>,
  { message: forged, parts, end }: Extract<PeerAction, { kind: 'snapshot' }>,
): Promise<void> {
  const message = createMessage(sim, { ...forged, type: MessageType.SNAPSHOT, hasSnapshot: true })
  const encoder = new SnapshotEncoder()
  const data = Buffer.concat([encoder.encodeMetadata(message.snapshot!), encoder.encodeFooter()])
  const damaged = Buffer.from(data)
  damaged[damaged.length >> 1] = damaged[damaged.length >> 1]! ^ 1
  const header = {
    clusterId: sim.machines[0]!.member!.clusterId,
    from: getMemberId(sim, 1),
    message,
  }
  for (const part of parts) {
    if (part === 'header') stream.send({ header })
    // Cut off the last byte, because the member would accept a complete valid snapshot.
    else if (part === 'data') stream.send({ data: data.subarray(0, -1) })
    else if (part === 'damaged') stream.send({ data: damaged })
    else stream.send({})
    await sim.run(1)
  }
  if (end === 'end') stream.end()
  else stream.fail(new RpcError(1, 'cancelled'))
  await sim.run(1)
}

function getMemberId(sim: ClusterSimulation, member: MemberIndex): bigint {
  return sim.machines[member]?.member?.id ?? 0xdeadn
}

function createMessage(sim: ClusterSimulation, forged: ForgedMessage): Message {
  const { raft } = sim.machines[0]!.member!
  const bases = {
    ...{ zero: 0, term: raft.term, last: raft.lastIndex, commit: raft.commit },
    max: Number.MAX_SAFE_INTEGER,
  }
  const number = ([base, plus]: RelativeNumber) =>
    Math.max(0, Math.min(Number.MAX_SAFE_INTEGER, bases[base] + plus))
  const [index, term] = [number(forged.index), number(forged.term)]
  const entries = forged.entries.map((data, i) => ({
    ...{ index: Math.min(Number.MAX_SAFE_INTEGER, index + 1 + i), term },
    type: forged.entryType as EntryType,
    data: data === 'put' ? FORGED_PUT : fromHex(data),
  }))
  const snapshot: SnapshotMetadata = {
    ...{ index, term },
    confState: {
      voters: [0, 1, 2].map((member) => getMemberId(sim, member as MemberIndex)),
      ...{ learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
    },
  }
  return {
    ...{
      type: forged.type as Message['type'],
      to: getMemberId(sim, forged.to),
      from: getMemberId(sim, forged.from),
    },
    ...{ term, index, logTerm: number(forged.logTerm), commit: number(forged.commit), entries },
    ...{
      reject: forged.reject,
      rejectHint: index,
      context: number(forged.context),
      transfer: false,
      isCommitNotice: false,
      hasNoClients: false,
    },
    ...{
      transferee: getMemberId(sim, forged.to),
      snapshot: forged.hasSnapshot ? snapshot : undefined,
    },
  }
}

const FORGED_PUT = encodeBytes(Command, {
  put: { key: Buffer.from('forged'), value: Buffer.from('x') },
})

function drawAction(random: SeededRandom): PeerAction {
  const kind = random.weighted({ messages: 6, bytes: 1, snapshot: 2 })
  if (kind === 'bytes') return { kind, bytes: toHex(random.bytes(random.between(1, 40))) }
  if (kind === 'snapshot') {
    const names = ['header', 'header', 'data', 'damaged', 'nothing'] as const
    const parts = Array.from({ length: random.between(0, 4) }, () => random.pick(names))
    return {
      kind,
      message: drawForgedMessage(random),
      parts,
      end: random.pick(['end', 'cancel'] as const),
    }
  }
  const messages = Array.from({ length: random.between(1, 4) }, () => drawForgedMessage(random))
  return { kind, isForeign: random.chance(0.1), messages }
}

function drawForgedMessage(random: SeededRandom): ForgedMessage {
  const near = (): RelativeNumber => [
    random.chance(FAR_SHARE) ? 'max' : random.pick(BASES),
    random.pick([-5, -1, 0, 0, 0, 1, 2, 1000]),
  ]
  const usual = (base: RelativeNumber[0]): RelativeNumber =>
    random.chance(0.6) ? [base, random.pick([0, 0, 1, -1])] : near()
  const data = () => random.pick(['put', '', toHex(random.bytes(9))])
  return {
    type: random.chance(0.97) ? random.between(0, 13) : random.pick([14, 99, -1]),
    from: random.pick([1, 1, 1, 2, 0, 3] as const),
    to: random.pick([0, 0, 0, 0, 1, 3] as const),
    term: usual('term'),
    index: usual('last'),
    logTerm: usual('term'),
    commit: usual('commit'),
    context: near(),
    reject: random.chance(0.3),
    hasSnapshot: random.chance(0.2),
    entries: Array.from({ length: random.pick([0, 0, 1, 2]) }, data),
    entryType: random.pick([0, 0, 0, 1, 7]),
  }
}
