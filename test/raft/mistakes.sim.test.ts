/**
 * Checks that the Raft simulation finds known bugs within a limited number of seeds. Each bug is
 * inserted from outside, by altering the core's inputs, outputs or internal state.
 */

import { describe, expect, test } from '@jest/globals'
import { type Message, MessageType } from '../../client/wire/generated/raft.js'
import type { Core } from '../../server/raft/core.js'
import { Raft, type RaftConfig, type RaftInitialState, type Ready } from '../../server/raft/raft.js'
import { InvariantViolation } from '../checkers/invariant-violation.js'
import type { Faults } from './faults.js'
import type { CoreFactory } from './node.js'
import { runRaftSimulation } from './raft-simulation.js'

function coreOf(raft: Raft): Core {
  return raft.state as Core
}

/** Creates cores that receive altered messages. */
function alterMessages(alter: (core: Core, message: Message) => Message): CoreFactory {
  return (config, initial) => {
    class BuggyRaft extends Raft {
      override step(message: Message): void {
        super.step(alter(coreOf(this), message))
      }
    }
    return new BuggyRaft(config, initial)
  }
}

/** Creates cores whose output is altered. */
function alterOutput(alter: (core: Core, ready: Ready) => Ready): CoreFactory {
  return (config, initial) => {
    class BuggyRaft extends Raft {
      override ready(): Ready | undefined {
        const ready = super.ready()
        return ready && alter(coreOf(this), ready)
      }
    }
    return new BuggyRaft(config, initial)
  }
}

/** Creates cores that start from an altered state. */
function alterInitialState(alter: (initial: RaftInitialState) => RaftInitialState): CoreFactory {
  return (config, initial) => new Raft(config, alter(initial))
}

/** Creates cores whose internal state is altered after each message. */
function alterStateAfterStep(alter: (core: Core, message: Message) => void): CoreFactory {
  return (config, initial) => {
    class BuggyRaft extends Raft {
      override step(message: Message): void {
        super.step(message)
        alter(coreOf(this), message)
      }
    }
    return new BuggyRaft(config, initial)
  }
}

/** Treats each write as durable as soon as it is requested. */
class AcknowledgesEarly extends Raft {
  override ready(): Ready | undefined {
    const ready = super.ready()
    if (ready?.persist !== undefined) super.reportPersisted(ready.persist.sequence)
    return ready
  }

  override reportPersisted(): void {}
}

/** As the leader, serves reads at its commit index without confirming its leadership. */
class ReadsWithoutQuorum extends Raft {
  private early: { context: number; index: number }[] = []

  override readIndex(context: number): void {
    if (this.state.role !== 'leader') super.readIndex(context)
    else this.early.push({ context, index: this.state.commit })
  }

  override ready(): Ready | undefined {
    const ready = super.ready()
    const reads = this.early
    this.early = []
    if (reads.length === 0) return ready
    return { messages: [], committed: [], ...ready, reads: [...(ready?.reads ?? []), ...reads] }
  }
}

/** Creates a core that assumes from the start that its commit index is up to date. */
function createReadingBeforeCommit(config: RaftConfig, initial: RaftInitialState): Raft {
  const raft = new Raft(config, initial)
  Object.defineProperty(raft.state, 'firstIndexInTerm', { get: () => 0, set: () => {} })
  return raft
}

const commitByCounting = alterStateAfterStep((core, { type }) => {
  if (core.role !== 'leader' || type !== MessageType.APPEND_RESPONSE) return
  core.log.commitTo(Math.max(core.tracker.committedIndex(), core.log.commit))
})

/**
 * Five voters that hold frequent elections and replicate one entry at a time, as in figure 8 of the
 * Raft paper.
 */
const frequentElections: Partial<Faults> = {
  voters: 5,
  preVote: false,
  checkQuorum: false,
  appendBytesMax: 1,
  inflightMessagesMax: 1,
  lossRate: 0.3,
  slowRate: 0,
  delayMin: 0.1,
  delayMean: 0.3,
  diskDelayMean: 0.05,
  applyDelayMean: 0,
  readEvery: Infinity,
  chaosTicks: 600,
  partitionEvery: 4,
  partitionMean: 6,
  crashEvery: 8,
  downMean: 6,
  electionTicks: 5,
  heartbeatTicks: 2,
  proposeEvery: 4,
  membershipEvery: Infinity,
  compactEvery: Infinity,
}

/** Three voters with frequent reads on all nodes, and partitions that isolate old leaders. */
const frequentReads: Partial<Faults> = {
  voters: 3,
  partitionEvery: 15,
  partitionMean: 25,
  lossRate: 0,
  delayMin: 0.1,
  delayMean: 0.3,
  readEvery: 0.1,
  proposeEvery: 0.3,
  membershipEvery: Infinity,
  pauseEvery: Infinity,
  clockSkew: 0,
  chaosTicks: 600,
}

interface Mistake {
  readonly name: string
  readonly createCore: CoreFactory
  /** Maximum number of seeds to try. */
  readonly seeds: number
  /** First seed to try, default 1. To save time, it is a seed that is known to find the bug. */
  readonly from?: number
  readonly faults?: Partial<Faults>
  readonly outcomesOnly?: boolean
}

const mistakes: readonly Mistake[] = [
  {
    name: 'loses its vote in a crash',
    createCore: alterInitialState((initial) => {
      return { ...initial, hardState: { ...initial.hardState, vote: 0n } }
    }),
    seeds: 100,
  },
  {
    name: 'loses its term in a crash',
    createCore: alterInitialState((initial) => {
      return { ...initial, hardState: { ...initial.hardState, term: 1, vote: 0n } }
    }),
    seeds: 100,
  },
  {
    name: 'votes twice in a term',
    createCore: alterMessages((core, message) => {
      if (message.type === MessageType.VOTE && message.term === core.term) core.vote = 0n
      return message
    }),
    seeds: 100,
    from: 6,
  },
  {
    name: "votes without checking the candidate's log",
    createCore: alterMessages((_, message) => {
      return message.type === MessageType.VOTE ? { ...message, logTerm: 2 ** 40 } : message
    }),
    seeds: 100,
    from: 19,
  },
  {
    name: 'acknowledges data before it is on disk',
    createCore: (config, initial) => new AcknowledgesEarly(config, initial),
    seeds: 100,
  },
  {
    name: 'acknowledges data before it is on disk (found without checks of internal invariants)',
    createCore: (config, initial) => new AcknowledgesEarly(config, initial),
    seeds: 100,
    from: 10,
    outcomesOnly: true,
  },
  {
    name: 'writes votes and entries without a sync',
    createCore: alterOutput((_, ready) => {
      return ready.persist ? { ...ready, persist: { ...ready.persist, mustSync: false } } : ready
    }),
    seeds: 100,
  },
  {
    name: 'commits an entry from an older term by counting replicas',
    createCore: commitByCounting,
    seeds: 100,
    from: 10,
  },
  {
    name: 'commits an entry from an older term by counting replicas (found without checks of internal invariants)',
    createCore: commitByCounting,
    seeds: 400,
    from: 1104,
    faults: frequentElections,
    outcomesOnly: true,
  },
  {
    name: 'accepts entries without checking the entry before them',
    createCore: alterMessages((core, message) => {
      if (message.type !== MessageType.APPEND) return message
      return { ...message, logTerm: core.log.term(message.index) ?? message.logTerm }
    }),
    seeds: 100,
    from: 183,
  },
  {
    name: "sends a commit index beyond the follower's log",
    createCore: alterOutput((core, ready) => {
      const messages = ready.messages.map((message) => {
        return message.type === MessageType.HEARTBEAT
          ? { ...message, commit: core.log.commit }
          : message
      })
      return { ...ready, messages }
    }),
    seeds: 100,
  },
  {
    name: 'serves reads without a quorum',
    createCore: (config, initial) => new ReadsWithoutQuorum(config, initial),
    seeds: 100,
    from: 3,
    faults: { ...frequentReads, preVote: false, checkQuorum: false },
  },
  {
    name: 'counts responses to older heartbeat rounds towards the newest one',
    createCore: alterMessages((core, message) => {
      if (message.type !== MessageType.HEARTBEAT_RESPONSE) return message
      return { ...message, context: core.reads.newestRound }
    }),
    seeds: 200,
    from: 123,
    faults: {
      ...frequentReads,
      preVote: false,
      checkQuorum: false,
      slowRate: 0.3,
      slowFactor: 100,
    },
  },
  {
    name: 'serves reads before it has committed an entry in its term',
    createCore: createReadingBeforeCommit,
    seeds: 100,
    from: 121,
  },
]

/** Runs seeds until one violates an invariant, and returns the seed and the invariant. */
function findViolation({ createCore, seeds, from = 1, faults, outcomesOnly }: Mistake) {
  for (let seed = from; seed < from + seeds; seed++) {
    try {
      runRaftSimulation(seed, {
        createCore,
        ...(faults && { faults }),
        ...(outcomesOnly !== undefined && { outcomesOnly }),
      })
    } catch (error) {
      const { cause } = error as Error
      const invariant = cause instanceof InvariantViolation ? cause.invariant : 'the core throws'
      return { seed, invariant }
    }
  }
  return undefined
}

describe('the simulation detects a core that', () => {
  test.each(mistakes)('$name', (mistake) => {
    const violation = findViolation(mistake)
    if (process.env['RAFT_VIOLATIONS']) console.log(mistake.name, violation)
    expect(violation).toBeDefined()
  })
})
