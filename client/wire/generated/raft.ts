/**
 * Raft's log entries, messages and persistent state. See chapters 3, 4, 6 and 9 of Ongaro's thesis.
 *
 * Terms and indexes never reach 2^53, so they are numbers. Member ids are random 64-bit integers,
 * so they are bigints; 0 means no member.
 *
 * Generated from proto/raft.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  NO_BYTES,
  openReader,
  type Reader,
  readBytes,
  readUint53,
  readUint64,
  Writer,
  writeBigint,
  writeNumber,
} from '../codec.js'

/** Enum `conclavepb.EntryType`. */
export const EntryType = {
  /** `data` is a Command (command.proto). It is empty in a new leader's first entry. */
  NORMAL: 0,
  /** `data` is a ConfigChange. */
  CONFIG_CHANGE: 1,
} as const
/** A value of {@link EntryType}. Other programs may send numbers that are not listed there. */
export type EntryType = (typeof EntryType)[keyof typeof EntryType]

/** Message `conclavepb.Entry`. */
export interface Entry {
  term: number
  index: number
  type: EntryType
  /** Encoded once, by the proposer. The same bytes go to the log and to the followers. */
  data: Uint8Array
}
/** Codec for `conclavepb.Entry`. */
export const Entry: Codec<Entry> = {
  name: 'conclavepb.Entry',
  create(init: Init<Entry> = {}): Entry {
    return {
      term: init.term ?? 0,
      index: init.index ?? 0,
      type: init.type ?? 0,
      data: init.data ?? NO_BYTES,
    }
  },
  encode(message: Init<Entry>, w: Writer = Writer.create()): Writer {
    if (message.term) writeNumber(w.uint32(8), message.term)
    if (message.index) writeNumber(w.uint32(16), message.index)
    if (message.type) w.uint32(24).int32(message.type)
    if (message.data?.length) w.uint32(34).bytes(message.data)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: Entry): Entry {
    const reader = openReader(source, depth, 'conclavepb.Entry')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: Entry = into ?? {
        term: 0,
        index: 0,
        type: 0,
        data: NO_BYTES,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.term = readUint53(reader)
            break
          case 16:
            message.index = readUint53(reader)
            break
          case 24:
            message.type = reader.int32() as EntryType
            break
          case 34:
            message.data = readBytes(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.Entry', error)
    }
  },
}

/** State that must survive a crash ("persistent state" in figure 2 of the Raft paper). */
export interface HardState {
  term: number
  vote: bigint
  commit: number
}
/** Codec for `conclavepb.HardState`. */
export const HardState: Codec<HardState> = {
  name: 'conclavepb.HardState',
  create(init: Init<HardState> = {}): HardState {
    return {
      term: init.term ?? 0,
      vote: init.vote ?? 0n,
      commit: init.commit ?? 0,
    }
  },
  encode(message: Init<HardState>, w: Writer = Writer.create()): Writer {
    if (message.term) writeNumber(w.uint32(8), message.term)
    if (message.vote) writeBigint(w.uint32(16), message.vote)
    if (message.commit) writeNumber(w.uint32(24), message.commit)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: HardState): HardState {
    const reader = openReader(source, depth, 'conclavepb.HardState')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: HardState = into ?? {
        term: 0,
        vote: 0n,
        commit: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.term = readUint53(reader)
            break
          case 16:
            message.vote = readUint64(reader)
            break
          case 24:
            message.commit = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.HardState', error)
    }
  },
}

/** Voters and learners. The other fields are reserved for joint consensus and always empty. */
export interface ConfState {
  voters: bigint[]
  learners: bigint[]
  votersOutgoing: bigint[]
  learnersNext: bigint[]
  autoLeave: boolean
}
/** Codec for `conclavepb.ConfState`. */
export const ConfState: Codec<ConfState> = {
  name: 'conclavepb.ConfState',
  create(init: Init<ConfState> = {}): ConfState {
    return {
      voters: init.voters ? [...init.voters] : [],
      learners: init.learners ? [...init.learners] : [],
      votersOutgoing: init.votersOutgoing ? [...init.votersOutgoing] : [],
      learnersNext: init.learnersNext ? [...init.learnersNext] : [],
      autoLeave: init.autoLeave ?? false,
    }
  },
  encode(message: Init<ConfState>, w: Writer = Writer.create()): Writer {
    if (message.voters?.length) {
      w.uint32(10).fork()
      for (const item of message.voters) writeBigint(w, item)
      w.ldelim()
    }
    if (message.learners?.length) {
      w.uint32(18).fork()
      for (const item of message.learners) writeBigint(w, item)
      w.ldelim()
    }
    if (message.votersOutgoing?.length) {
      w.uint32(26).fork()
      for (const item of message.votersOutgoing) writeBigint(w, item)
      w.ldelim()
    }
    if (message.learnersNext?.length) {
      w.uint32(34).fork()
      for (const item of message.learnersNext) writeBigint(w, item)
      w.ldelim()
    }
    if (message.autoLeave) w.uint32(40).bool(message.autoLeave)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: ConfState): ConfState {
    const reader = openReader(source, depth, 'conclavepb.ConfState')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: ConfState = into ?? {
        voters: [],
        learners: [],
        votersOutgoing: [],
        learnersNext: [],
        autoLeave: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.voters.push(readUint64(reader))
            break
          case 10: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.voters.push(readUint64(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          case 16:
            message.learners.push(readUint64(reader))
            break
          case 18: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.learners.push(readUint64(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          case 24:
            message.votersOutgoing.push(readUint64(reader))
            break
          case 26: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.votersOutgoing.push(readUint64(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          case 32:
            message.learnersNext.push(readUint64(reader))
            break
          case 34: {
            const until = reader.size() + reader.pos
            while (reader.pos < until) message.learnersNext.push(readUint64(reader))
            if (reader.pos !== until) throw new InvalidMessage('a list is cut off')
            break
          }
          case 40:
            message.autoLeave = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.ConfState', error)
    }
  },
}

/** The last log entry that a snapshot covers. The data is not sent through Raft. */
export interface SnapshotMetadata {
  index: number
  term: number
  confState: ConfState | undefined
}
/** Codec for `conclavepb.SnapshotMetadata`. */
export const SnapshotMetadata: Codec<SnapshotMetadata> = {
  name: 'conclavepb.SnapshotMetadata',
  create(init: Init<SnapshotMetadata> = {}): SnapshotMetadata {
    return {
      index: init.index ?? 0,
      term: init.term ?? 0,
      confState: init.confState && ConfState.create(init.confState),
    }
  },
  encode(message: Init<SnapshotMetadata>, w: Writer = Writer.create()): Writer {
    if (message.index) writeNumber(w.uint32(8), message.index)
    if (message.term) writeNumber(w.uint32(16), message.term)
    if (message.confState !== undefined)
      ConfState.encode(message.confState, w.uint32(26).fork()).ldelim()
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: SnapshotMetadata,
  ): SnapshotMetadata {
    const reader = openReader(source, depth, 'conclavepb.SnapshotMetadata')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SnapshotMetadata = into ?? {
        index: 0,
        term: 0,
        confState: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.index = readUint53(reader)
            break
          case 16:
            message.term = readUint53(reader)
            break
          case 26:
            message.confState = ConfState.decode(
              reader,
              reader.size(),
              depth + 1,
              message.confState,
            )
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SnapshotMetadata', error)
    }
  },
}

/** Message `conclavepb.ConfigChangeStep`. */
export interface ConfigChangeStep {
  kind: Kind
  member: bigint
}
/** Codec for `conclavepb.ConfigChangeStep`. */
export const ConfigChangeStep: Codec<ConfigChangeStep> = {
  name: 'conclavepb.ConfigChangeStep',
  create(init: Init<ConfigChangeStep> = {}): ConfigChangeStep {
    return {
      kind: init.kind ?? 0,
      member: init.member ?? 0n,
    }
  },
  encode(message: Init<ConfigChangeStep>, w: Writer = Writer.create()): Writer {
    if (message.kind) w.uint32(8).int32(message.kind)
    if (message.member) writeBigint(w.uint32(16), message.member)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: ConfigChangeStep,
  ): ConfigChangeStep {
    const reader = openReader(source, depth, 'conclavepb.ConfigChangeStep')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: ConfigChangeStep = into ?? {
        kind: 0,
        member: 0n,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.kind = reader.int32() as Kind
            break
          case 16:
            message.member = readUint64(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.ConfigChangeStep', error)
    }
  },
}

/** Enum `conclavepb.ConfigChangeStep.Kind`. */
export const Kind = {
  ADD_VOTER: 0,
  ADD_LEARNER: 1,
  REMOVE: 2,
  /** Changes neither voters nor learners, only what `context` describes. */
  UPDATE: 3,
} as const
/** A value of {@link Kind}. Other programs may send numbers that are not listed there. */
export type Kind = (typeof Kind)[keyof typeof Kind]

/** Message `conclavepb.ConfigChange`. */
export interface ConfigChange {
  transition: Transition
  /** Always exactly one. */
  steps: ConfigChangeStep[]
  /** Description of the members that change. Raft does not read it. */
  context: Uint8Array
}
/** Codec for `conclavepb.ConfigChange`. */
export const ConfigChange: Codec<ConfigChange> = {
  name: 'conclavepb.ConfigChange',
  create(init: Init<ConfigChange> = {}): ConfigChange {
    return {
      transition: init.transition ?? 0,
      steps: init.steps?.map((item) => ConfigChangeStep.create(item)) ?? [],
      context: init.context ?? NO_BYTES,
    }
  },
  encode(message: Init<ConfigChange>, w: Writer = Writer.create()): Writer {
    if (message.transition) w.uint32(8).int32(message.transition)
    if (message.steps)
      for (const item of message.steps) ConfigChangeStep.encode(item, w.uint32(18).fork()).ldelim()
    if (message.context?.length) w.uint32(26).bytes(message.context)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: ConfigChange,
  ): ConfigChange {
    const reader = openReader(source, depth, 'conclavepb.ConfigChange')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: ConfigChange = into ?? {
        transition: 0,
        steps: [],
        context: NO_BYTES,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.transition = reader.int32() as Transition
            break
          case 18:
            message.steps.push(ConfigChangeStep.decode(reader, reader.size(), depth + 1))
            break
          case 26:
            message.context = readBytes(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.ConfigChange', error)
    }
  },
}

/** Enum `conclavepb.ConfigChange.Transition`. */
export const Transition = {
  AUTO: 0,
  /** Reserved for joint consensus, which is not supported. */
  JOINT_IMPLICIT: 1,
  JOINT_EXPLICIT: 2,
} as const
/** A value of {@link Transition}. Other programs may send numbers that are not listed there. */
export type Transition = (typeof Transition)[keyof typeof Transition]

/** Enum `conclavepb.MessageType`. */
export const MessageType = {
  APPEND: 0,
  APPEND_RESPONSE: 1,
  HEARTBEAT: 2,
  HEARTBEAT_RESPONSE: 3,
  VOTE: 4,
  VOTE_RESPONSE: 5,
  PRE_VOTE: 6,
  PRE_VOTE_RESPONSE: 7,
  SNAPSHOT: 8,
  /** A follower forwards proposals to the leader. */
  PROPOSE: 9,
  /** A follower asks the leader for a read index. */
  READ_INDEX: 10,
  READ_INDEX_RESPONSE: 11,
  /** The leader tells a follower to start an election at once. */
  TIMEOUT_NOW: 12,
  /** A follower asks the leader to transfer leadership. */
  TRANSFER_LEADER: 13,
} as const
/** A value of {@link MessageType}. Other programs may send numbers that are not listed there. */
export type MessageType = (typeof MessageType)[keyof typeof MessageType]

/** Message `conclavepb.Message`. */
export interface Message {
  type: MessageType
  to: bigint
  from: bigint
  term: number
  /**
   * APPEND: index of the entry before `entries`. VOTE and PRE_VOTE: index of the candidate's last
   * entry. APPEND_RESPONSE: index up to which the logs match, or the rejected index.
   * READ_INDEX_RESPONSE: the read index.
   */
  index: number
  /** Term of the entry at `index`; in VOTE_RESPONSE and PRE_VOTE_RESPONSE, of the entry at `commit`. */
  logTerm: number
  entries: Entry[]
  commit: number
  reject: boolean
  /**
   * APPEND_RESPONSE with `reject`: index at which the follower's log may match. `log_term` is its
   * term.
   */
  rejectHint: number
  snapshot: SnapshotMetadata | undefined
  /**
   * HEARTBEAT and its response: number of the heartbeat round. READ_INDEX and its response: number
   * of the request, which is new for each attempt.
   */
  context: number
  /**
   * VOTE: whether the election belongs to a leadership transfer. If so, members consider the
   * request even if they have a leader.
   */
  transfer: boolean
  /** TRANSFER_LEADER: the new leader. */
  transferee: bigint
  /** APPEND: whether it only announces `commit`. The follower then need not acknowledge it. */
  isCommitNotice: boolean
  /** APPEND_RESPONSE: whether the leader may delay such notices, because no client waits for them. */
  hasNoClients: boolean
}
/** Codec for `conclavepb.Message`. */
export const Message: Codec<Message> = {
  name: 'conclavepb.Message',
  create(init: Init<Message> = {}): Message {
    return {
      type: init.type ?? 0,
      to: init.to ?? 0n,
      from: init.from ?? 0n,
      term: init.term ?? 0,
      index: init.index ?? 0,
      logTerm: init.logTerm ?? 0,
      entries: init.entries?.map((item) => Entry.create(item)) ?? [],
      commit: init.commit ?? 0,
      reject: init.reject ?? false,
      rejectHint: init.rejectHint ?? 0,
      snapshot: init.snapshot && SnapshotMetadata.create(init.snapshot),
      context: init.context ?? 0,
      transfer: init.transfer ?? false,
      transferee: init.transferee ?? 0n,
      isCommitNotice: init.isCommitNotice ?? false,
      hasNoClients: init.hasNoClients ?? false,
    }
  },
  encode(message: Init<Message>, w: Writer = Writer.create()): Writer {
    if (message.type) w.uint32(8).int32(message.type)
    if (message.to) writeBigint(w.uint32(16), message.to)
    if (message.from) writeBigint(w.uint32(24), message.from)
    if (message.term) writeNumber(w.uint32(32), message.term)
    if (message.index) writeNumber(w.uint32(40), message.index)
    if (message.logTerm) writeNumber(w.uint32(48), message.logTerm)
    if (message.entries)
      for (const item of message.entries) Entry.encode(item, w.uint32(58).fork()).ldelim()
    if (message.commit) writeNumber(w.uint32(64), message.commit)
    if (message.reject) w.uint32(72).bool(message.reject)
    if (message.rejectHint) writeNumber(w.uint32(80), message.rejectHint)
    if (message.snapshot !== undefined)
      SnapshotMetadata.encode(message.snapshot, w.uint32(90).fork()).ldelim()
    if (message.context) writeNumber(w.uint32(96), message.context)
    if (message.transfer) w.uint32(104).bool(message.transfer)
    if (message.transferee) writeBigint(w.uint32(112), message.transferee)
    if (message.isCommitNotice) w.uint32(120).bool(message.isCommitNotice)
    if (message.hasNoClients) w.uint32(128).bool(message.hasNoClients)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: Message): Message {
    const reader = openReader(source, depth, 'conclavepb.Message')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: Message = into ?? {
        type: 0,
        to: 0n,
        from: 0n,
        term: 0,
        index: 0,
        logTerm: 0,
        entries: [],
        commit: 0,
        reject: false,
        rejectHint: 0,
        snapshot: undefined,
        context: 0,
        transfer: false,
        transferee: 0n,
        isCommitNotice: false,
        hasNoClients: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.type = reader.int32() as MessageType
            break
          case 16:
            message.to = readUint64(reader)
            break
          case 24:
            message.from = readUint64(reader)
            break
          case 32:
            message.term = readUint53(reader)
            break
          case 40:
            message.index = readUint53(reader)
            break
          case 48:
            message.logTerm = readUint53(reader)
            break
          case 58:
            message.entries.push(Entry.decode(reader, reader.size(), depth + 1))
            break
          case 64:
            message.commit = readUint53(reader)
            break
          case 72:
            message.reject = reader.bool()
            break
          case 80:
            message.rejectHint = readUint53(reader)
            break
          case 90:
            message.snapshot = SnapshotMetadata.decode(
              reader,
              reader.size(),
              depth + 1,
              message.snapshot,
            )
            break
          case 96:
            message.context = readUint53(reader)
            break
          case 104:
            message.transfer = reader.bool()
            break
          case 112:
            message.transferee = readUint64(reader)
            break
          case 120:
            message.isCommitNotice = reader.bool()
            break
          case 128:
            message.hasNoClients = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.Message', error)
    }
  },
}
