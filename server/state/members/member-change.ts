/**
 * Encodes membership changes for the log.
 *
 * Raft reads the steps of a ConfigChange and ignores its context. The context holds a
 * length-delimited Command (only request id and proposer), the learner limit, and
 * length-delimited MemberRecords:
 *
 *   ADD_VOTER    with a record     adds a voter
 *   ADD_VOTER    without a record  promotes a learner
 *   ADD_LEARNER  with a record     adds a learner
 *   REMOVE                         removes a member permanently
 *   UPDATE       with a record     changes the member's peer URLs
 */

import { type Init, NO_BYTES, Reader, Writer } from '../../../client/wire/codec.js'
import { Command, MemberRecord } from '../../../client/wire/generated/command.js'
import { ConfigChange, Kind } from '../../../client/wire/generated/raft.js'

/** The request that a change belongs to. */
export interface ChangeOrigin {
  readonly proposer: bigint
  readonly requestId: number
}

/** Decoded context of a ConfigChange. */
export interface ChangeContext extends ChangeOrigin {
  /**
   * Maximum number of learners when one is added; infinite means no limit. This is the proposer's
   * setting. It is part of the change so that all members make the same decision.
   */
  readonly learnersMax: number
  /** The members that the steps add or update, by id. */
  readonly records: ReadonlyMap<bigint, MemberRecord>
}

/** This limit and higher ones mean no limit, because the number is encoded in 32 bits. */
const LEARNERS_UNLIMITED = 2 ** 31

export function encodeChangeContext(
  origin: ChangeOrigin,
  records: readonly Init<MemberRecord>[],
  learnersMax = Number.POSITIVE_INFINITY,
): Uint8Array {
  const writer = Writer.create()
  Command.encode({ requestId: origin.requestId, proposer: origin.proposer }, writer.fork()).ldelim()
  writer.uint32(learnersMax < LEARNERS_UNLIMITED ? learnersMax + 1 : 0)
  for (const record of records) MemberRecord.encode(record, writer.fork()).ldelim()
  return writer.finish()
}

/** @throws {InvalidMessage} if the bytes are not a context. */
export function decodeChangeContext(bytes: Uint8Array): ChangeContext {
  const records = new Map<bigint, MemberRecord>()
  const noLimit = Number.POSITIVE_INFINITY
  if (bytes.length === 0) return { proposer: 0n, requestId: 0, learnersMax: noLimit, records }
  const reader = Reader.create(bytes)
  const { proposer, requestId } = Command.decode(reader, reader.uint32())
  const limit = reader.uint32()
  const learnersMax = limit === 0 ? noLimit : limit - 1
  while (reader.pos < reader.len) {
    const record = MemberRecord.decode(reader, reader.uint32())
    records.set(record.ID, record)
  }
  return { proposer, requestId, learnersMax, records }
}

function createChange(kind: Kind, member: bigint, context: Uint8Array): ConfigChange {
  return ConfigChange.create({ steps: [{ kind, member }], context })
}

/**
 * Creates a change that adds a voter or, if `record.isLearner` is set, one of at most `learnersMax`
 * learners.
 */
export function createAddMemberChange(
  origin: ChangeOrigin,
  record: MemberRecord,
  learnersMax?: number,
): ConfigChange {
  const kind = record.isLearner ? Kind.ADD_LEARNER : Kind.ADD_VOTER
  return createChange(kind, record.ID, encodeChangeContext(origin, [record], learnersMax))
}

/** Creates a change that promotes a learner. */
export function createPromoteMemberChange(origin: ChangeOrigin, id: bigint): ConfigChange {
  return createChange(Kind.ADD_VOTER, id, encodeChangeContext(origin, []))
}

/** Creates a change that removes a member. */
export function createRemoveMemberChange(origin: ChangeOrigin, id: bigint): ConfigChange {
  return createChange(Kind.REMOVE, id, encodeChangeContext(origin, []))
}

/** Creates a change to a member's peer URLs. */
export function createUpdateMemberChange(
  origin: ChangeOrigin,
  id: bigint,
  peerUrls: readonly string[],
): ConfigChange {
  return createChange(Kind.UPDATE, id, encodeChangeContext(origin, [{ ID: id, peerUrls }]))
}

/**
 * Returns a change that has no effect on the voters. Raft gets it in place of a rejected change.
 */
export function toNoOpChange(rejected: ConfigChange): ConfigChange {
  const steps = rejected.steps.map(({ member }) => ({ kind: Kind.UPDATE, member }))
  return ConfigChange.create({ steps, context: NO_BYTES })
}
