/** Runs a plan on a simulated cluster, and checks each step against the model. */

import { deepEqual, ok } from 'node:assert'
import { silentLog } from '../../../client/host/log.js'
import type { ConclaveError } from '../../../client/index.js'
import { sleep } from '../../../client/internal.js'
import { BACKLOG_REFUSED } from '../../../client/wire/backlog.js'
import type { TxnRequest } from '../../../client/wire/generated/rpc.js'
import { RpcError, Status } from '../../../client/wire/status.js'
import {
  Coordinator,
  Topic,
  type TopicMessage,
  UnrecoverableError,
} from '../../../recipes/index.js'
import { readFindings } from '../../support/simulated-cluster/findings.js'
import { RecipeSimulation, type Worker } from '../../support/simulated-cluster/recipe-simulation.js'
import { type Publication, ReaderModel, type Receipt, TopicModel } from './model.js'
import { type Action, type Behavior, type Plan, PROCESSES, type Settings } from './plans.js'

const NAME = 'conclave/topics/t'
/** Virtual time in which calls, retries and acknowledgements end; and the same after an outage. */
const REST_MS = 300
const REST_AFTER_OUTAGE_MS = 6_000
const DISTANCES_MS = [1, 0, 20]
const FAULTS: readonly Action['kind'][] = ['crash', 'cut', 'restartMember']

/** A message is the index of its publication, and a behavior. */
const codec = {
  encode: (text: string) => text,
  decode(bytes: Uint8Array): string {
    const text = Buffer.from(bytes).toString()
    if (text.endsWith('undecodable')) throw new Error('Not a message')
    return text
  },
}

interface Process {
  readonly worker: Worker
  readonly app: Coordinator | undefined
  readonly topic: Topic<string>
  readonly logged: string[]
  isEnded?: true
}

interface Reader {
  readonly model: ReaderModel
  readonly process: Process
  readonly from: Action['from']
  readonly cursor: string | undefined
  isOpen: boolean
  /** Undefined once it reads, and for a listener. */
  read?: (() => void) | undefined
  close(drainMs: number): Promise<unknown>
}

/** @throws if the topic does something that the model forbids. */
export async function runPlan({ settings, steps }: Plan): Promise<void> {
  const sim = await RecipeSimulation.start()
  try {
    const run = new PlanRun(sim, settings)
    await run.start()
    for (const actions of steps) await run.step(actions)
    await run.finish()
  } finally {
    await sim.stop()
  }
}

class PlanRun {
  readonly #sim: RecipeSimulation
  readonly #settings: Settings
  readonly #model: TopicModel
  readonly #observer: Process
  readonly #processes: Process[]
  readonly #publications: Publication[] = []
  readonly #floorsAtCreation = new Map<string, number | undefined>()
  #readers: Reader[] = []
  /** The cursors that an action of this step has. The next step finds them at rest. */
  readonly #busyCursors = new Set<string>()
  #forgotten: string[] = []
  #turn = 0
  #seenRevision = 0

  constructor(sim: RecipeSimulation, settings: Settings) {
    this.#sim = sim
    this.#settings = settings
    this.#model = new TopicModel(settings.retention)
    this.#observer = this.#createProcess()
    this.#processes = Array.from({ length: PROCESSES }, () => this.#createProcess())
  }

  async start(): Promise<void> {
    if (!this.#settings.isLong) return
    const { topic } = this.#observer
    const subscription = topic.subscribe({ from: topic.cursor('a') })
    await this.#sim.settle(subscription.ready().then(() => subscription.return()))
    await this.#sim.settle(this.#publish(this.#observer, Array(1_100).fill('plain')))
    await this.#observe(1)
    await this.step([])
  }

  async step(actions: readonly Action[]): Promise<void> {
    const [sim, model] = [this.#sim, this.#model]
    const [firstCall, cursorsBefore] = [this.#publications.length, new Map(model.cursors)]
    const isDisturbed = actions.some(({ kind }) => FAULTS.includes(kind))
    this.#busyCursors.clear()
    this.#forgotten = []
    const acting = Promise.all(actions.map((action) => this.#act(action)))
    const restart = actions.find(({ kind }) => kind === 'restartMember')
    if (restart) await this.#restartMember(restart)
    await sim.settle(acting)
    for (const worker of sim.workers) worker.clearFaults()
    await sim.run(isDisturbed ? REST_AFTER_OUTAGE_MS : REST_MS)

    const calls = this.#publications.slice(firstCall)
    const areRefused = calls.every(({ result }) => result === 'refused')
    await this.#readMessages()
    await this.#waitForReaders()
    await this.#observe(areRefused && this.#forgotten.length === 0 ? 1.05 : 1, cursorsBefore)
    for (const call of this.#publications) model.checkResult(call)
    const isCalm = !isDisturbed && actions.every(({ fault }) => fault === 'none')
    if (isCalm && calls.length === 0 && this.#forgotten.length > 0 && actions.length === 1)
      model.checkForgotten(sim.now)
    if (isCalm && calls.length > 0 && actions.length === 1) model.checkPublished()
    for (const reader of this.#readers) this.#checkReader(reader, isDisturbed)
    this.#readers = this.#readers.filter(({ isOpen }) => isOpen)
  }

  /** Lets all subscribers read the rest, and asks `doctor` about the cursors. */
  async finish(): Promise<void> {
    for (const reader of this.#readers) reader.read?.()
    await this.step([])
    const floors = this.#floorsAtCreation
    if ([...floors.values()].includes(undefined)) return
    const findings = await this.#sim.settle(readFindings(this.#observer.worker.client))
    const named = findings.flatMap(({ detail }) => /^The cursor '(.)'/.exec(detail)?.[1] ?? [])
    deepEqual(named.sort(), this.#model.listFarBehind(floors as Map<string, number>))
  }

  #createProcess(): Process {
    const { retention, hasCoordinator, pipeline } = this.#settings
    const [instance, logged] = [`process${this.#sim.workers.length}`, [] as string[]]
    const log = { ...silentLog, warn: (line: string) => logged.push(line) }
    const worker = this.#sim.worker(instance, log, pipeline)
    worker.link.distanceMs = DISTANCES_MS[this.#sim.workers.length % DISTANCES_MS.length]!
    const [{ client }, options] = [worker, { retention, codec }]
    const app = hasCoordinator ? new Coordinator({ service: 's', instance, client }) : undefined
    return {
      worker,
      app,
      logged,
      topic: app?.topic('t', options) ?? new Topic(client, NAME, options),
    }
  }

  /** Gives the model the messages that were stored, from the history of their keys. */
  async #readMessages(): Promise<void> {
    const { client } = this.#observer.worker
    const read = async () => {
      const { revision } = await client.kv.put(`${NAME}/message.end`, '')
      const options = { startRevision: this.#seenRevision + 1, filters: ['no-delete' as const] }
      for await (const { kv } of client.watch({ prefix: `${NAME}/message` }, options)) {
        if (kv.modRevision === revision) break
        const publication = this.#publications[Number.parseInt(kv.text(), 10)]
        if (publication) this.#model.append(publication, kv.modRevision)
      }
      this.#seenRevision = revision
    }
    await this.#sim.settle(read())
  }

  /** Gives the model the cursors and the length. @param share of its count that the topic must keep. */
  async #observe(share: number, cursorsBefore = new Map([['a', 0]])): Promise<void> {
    const [sim, model, { topic, worker }] = [this.#sim, this.#model, this.#observer]
    await this.#readMessages()
    const { kvs } = await sim.settle(worker.client.kv.getAll({ prefix: `${NAME}/cursor/` }))
    const cursors = kvs.map((kv) => [kv.keyString.at(-1)!, Number(kv.text())] as const)
    model.cursors.clear()
    for (const [name, position] of cursors)
      if (cursorsBefore.has(name)) model.cursors.set(name, position)
    const floorBefore = model.floor
    model.shrink(await sim.settle(topic.length()), model.countExpired(sim.now, share))
    for (const [name, position] of cursors) {
      model.cursors.set(name, position)
      // It is unknown whether a drop in the same step came first.
      if (!this.#floorsAtCreation.has(name))
        this.#floorsAtCreation.set(name, floorBefore === model.floor ? floorBefore : undefined)
    }
    for (const name of this.#floorsAtCreation.keys())
      if (!model.cursors.has(name)) this.#floorsAtCreation.delete(name)
  }

  async #waitForReaders(): Promise<void> {
    const [sim, model] = [this.#sim, this.#model]
    const length = await sim.settle(this.#observer.topic.length())
    const droppedBefore = model.droppedCount
    model.droppedCount = model.messages.length - length
    for (const { model: reader, from } of this.#readers)
      if (from !== 'new' && reader.readyTurn <= this.#turn)
        reader.owedFrom = Math.min(reader.owedFrom, Math.max(reader.after, model.floor) + 1)
    const isDone = ({ isOpen, read, model }: Reader) => !isOpen || read || model.isDone
    for (let waitedMs = 0; !this.#readers.every(isDone); waitedMs += REST_MS) {
      ok(waitedMs < 200_000, 'A reader does not get the last message')
      await sim.run(REST_MS)
    }
    await sim.run(REST_MS)
    model.droppedCount = droppedBefore
  }

  #checkReader({ model, cursor, process, isOpen }: Reader, isDisturbed: boolean): void {
    model.check()
    if (!model.acks || this.#forgotten.includes(cursor!)) return
    model.checkPosition(this.#model.cursors.get(cursor!) ?? 0, isOpen || !isDisturbed)
    const skipped = model.receipts.find(({ ending }) => ending === 'unrecoverable')
    const isReported = process.logged.some((line) =>
      line.includes(`${skipped?.revision} is skipped`),
    )
    const isLimited = process.logged.some((line) => line.includes('others are not logged'))
    ok(!skipped || process.isEnded || isReported || isLimited, 'A skip is not reported')
  }

  async #act(action: Action): Promise<unknown> {
    const [sim, { clock }] = [this.#sim, this.#observer.worker]
    await sleep(clock, action.offsetMs)
    const process = this.#processes[action.process]!
    const { worker, topic } = process
    const own = this.#readers.filter((one) => one.process === process && one.isOpen)
    if (process.isEnded) return
    this.#injectFault(worker, action)
    switch (action.kind) {
      case 'publish':
        return this.#publish(process, action.messages)
      case 'subscribe':
      case 'listen':
        return Promise.all([this.#open(process, action), this.#publish(process, action.messages)])
      case 'read':
        return own.map((reader) => reader.read?.())
      case 'ack': {
        const reader = own.find(({ cursor, model }) => cursor && !model.acks)
        const last = reader?.model.receipts.at(-1)
        return (
          last && this.#take(reader!.cursor!) && topic.cursor(reader!.cursor!).ack(last).catch(noop)
        )
      }
      case 'leave':
        return own[0] && this.#close(own[0], action.isHarsh ? 0 : 10_000)
      case 'forget': {
        if (!this.#take(action.cursor)) return
        this.#forgotten.push(action.cursor)
        const readers = this.#readers.filter(({ cursor }) => cursor === action.cursor)
        await Promise.all(readers.map((reader) => this.#close(reader, 0)))
        return topic.cursor(action.cursor).forget().catch(noop)
      }
      case 'deploy':
      case 'crash':
        process.isEnded = true
        if (action.kind === 'deploy')
          await (process.app?.close() ?? Promise.all(own.map((one) => this.#close(one, 10_000))))
        else sim.cut(worker)
        for (const reader of this.#readers) if (reader.process === process) reader.isOpen = false
        worker.client.close()
        this.#processes[action.process] = this.#createProcess()
        return
      case 'cut':
        sim.cut(worker)
        await sleep(clock, action.isHarsh ? 7_000 : 200)
        return sim.heal()
      case 'wait':
        return sleep(clock, 12_000)
      case 'compact':
        return worker.client.kv.compact(this.#seenRevision).catch(noop)
    }
  }

  #injectFault(worker: Worker, { fault }: Action): void {
    const isMessage = (txn: object) => Boolean((txn as TxnRequest).backlogPrefix?.length)
    // A late write of a cursor would arrive when the model takes it to be at rest.
    const resendLater = (send: () => Promise<void>) =>
      sleep(worker.clock, 100).then(send).catch(noop)
    if (fault === 'answerLost') void worker.injectFault('Txn', fault)
    if (fault === 'arrivesLate') void worker.injectFault('Txn', fault, isMessage).then(resendLater)
    // The injected fault `refused` stands for an alarm, after which the outcome is unknown.
    const refuse = (txn: object) => {
      if (!isMessage(txn)) return false
      throw new RpcError(Status.FAILED_PRECONDITION, `${BACKLOG_REFUSED}Data fills the store.`)
    }
    if (fault === 'full') void worker.injectFault('Txn', 'refused', refuse)
  }

  async #restartMember({ offsetMs, isHarsh }: Action): Promise<void> {
    const { members } = this.#sim
    await members.run(offsetMs)
    await members.kill(members.machines[0]!)
    await members.run(isHarsh ? 7_000 : 200)
    await members.boot(members.machines[0]!)
  }

  /** Returns whether no other action of this step has the cursor. */
  #take(cursor: string): boolean {
    return !this.#busyCursors.has(cursor) && Boolean(this.#busyCursors.add(cursor))
  }

  #publish({ topic, worker }: Process, behaviors: readonly Behavior[]): Promise<unknown> {
    const calls = behaviors.map(async (behavior) => {
      const [calledTurn, calledMs] = [++this.#turn, this.#sim.now]
      const call: Publication = { behavior, client: worker.name, calledTurn, calledMs }
      call.result = await topic
        .publish(`${this.#publications.push(call) - 1} ${behavior}`)
        .catch((error: ConclaveError) => (error.outcomeUnknown ? 'unknown' : 'refused'))
    })
    return Promise.all(calls)
  }

  #close(reader: Reader, drainMs: number): Promise<unknown> {
    reader.isOpen = false
    return reader.close(drainMs)
  }

  /** Starts a subscriber or a listener in this turn. Each cursor has at most one. */
  async #open(process: Process, action: Action): Promise<void> {
    const [{ topic, worker }, { messages, cursors }] = [process, this.#model]
    const isFree = () =>
      this.#readers.every(({ cursor }) => cursor !== action.cursor) && this.#take(action.cursor)
    const kind = action.from === 'cursor' && !isFree() ? 'new' : action.from
    const cursor = kind === 'cursor' ? action.cursor : undefined
    const revision = messages.at(-5)?.revision ?? 1
    const afters = { new: messages.at(-1)?.revision, revision: revision - 1, oldest: 0 }
    const after = (kind === 'cursor' ? cursors.get(action.cursor) : afters[kind]) ?? 0
    const from = kind === 'cursor' ? topic.cursor(cursor!) : kind === 'revision' ? revision : kind
    const acks = action.kind === 'listen' && cursor !== undefined
    const model = new ReaderModel(this.#model, worker.name, ++this.#turn, after, acks)
    if (kind === 'revision' || (cursor && after > 0)) model.owedFrom = after + 1
    const reader: Reader = {
      model,
      process,
      from: kind,
      cursor,
      isOpen: true,
      close: async () => {},
    }
    this.#readers.push(reader)
    const receive = ({ revision, missed }: TopicMessage<string>): Receipt =>
      model.receipts[model.receipts.push({ revision, missed, atMs: this.#sim.now }) - 1]!
    try {
      if (action.kind === 'listen') {
        const listening = topic.listen(createHandler(worker, receive), { from })
        reader.close = (drainMs) => listening.then((one) => one.close({ drainMs }), noop)
        await listening
      } else {
        const subscription = topic.subscribe({ from })
        reader.close = () => subscription.return()
        reader.read = async () => {
          reader.read = undefined
          const ended = async () => {
            for await (const message of subscription) receive(message).ending = 'returned'
          }
          await ended().catch(noop)
        }
        if (action.isHarsh) await sleep(worker.clock, 50)
        else reader.read()
        await subscription.ready()
      }
      model.readyTurn = ++this.#turn
    } catch (error) {
      if (reader.isOpen && !process.isEnded) throw error
    }
  }
}

function createHandler({ clock }: Worker, receive: (message: TopicMessage<string>) => Receipt) {
  const failures = new Map<string, number>()
  return async (message: TopicMessage<string>, signal: AbortSignal) => {
    const receipt = Object.assign(receive(message), { ending: 'threw' as Receipt['ending'] })
    const { value } = message
    failures.set(value, (failures.get(value) ?? 0) + 1)
    if (value.endsWith('flaky') && failures.get(value)! <= 2) throw new Error('Try again')
    receipt.ending = value.endsWith('unrecoverable') ? 'unrecoverable' : undefined
    if (receipt.ending) throw new UnrecoverableError('Give up')
    if (value.endsWith('slow')) await sleep(clock, 300, signal)
    receipt.ending = signal.aborted ? 'aborted' : 'returned'
  }
}

function noop(): void {}
