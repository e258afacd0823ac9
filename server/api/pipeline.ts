/**
 * The Pipeline service: one stream carries many calls from a client, and their responses in the
 * same order. See docs/internals/protocol.md.
 */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { CallContext, ServiceTable } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock } from '../../client/host/clock.js'
import { type Init, InvalidMessage } from '../../client/wire/codec.js'
import type {
  PipelineHello,
  PipelineRequest,
  PipelineResponse,
} from '../../client/wire/generated/pipeline.js'
import { Pipeline } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { PIPELINE_CALLS_MAX } from '../config/limits.js'
import type { Credentials } from '../member/auth/authentication.js'
import type { Holding } from '../member/isolation/client-memory.js'
import type { Member } from '../member/member.js'
import type { QueuedCall } from '../member/pipeline/pipeline-call-queue.js'
import {
  createProtocolError,
  type PipelineClient,
  type ServerPipelineStream,
} from '../member/pipeline/server-pipeline-stream.js'
import { ANONYMOUS, type Caller, isRevoked } from '../state/auth/authorize.js'
import { identifyUser } from './authorize-read.js'
import { createCheckedStreamRoute } from './checked-routes.js'
import { createCallMeters, PipelineMeter } from './metering/pipeline-meter.js'
import { PipelineReader } from './pipeline-reader.js'
import { validatePipelineCall } from './validate-pipeline-call.js'

type Stream = MessageStream<PipelineRequest, Init<PipelineResponse>>

/** Heap in bytes of a call whose response has not been sent. */
const CALL_BYTES = 550

/** Creates the route for the Pipeline service. */
export function createPipelineService(member: Member, clock: Clock): ServiceTable {
  const meters = createCallMeters(member)
  return [
    createCheckedStreamRoute(member, clock, Pipeline.open, (stream, context, holding) =>
      serve(
        member,
        stream,
        context,
        holding,
        new PipelineMeter(member.monitor, meters, context.peer),
      ),
    ),
  ]
}

function serve(
  member: Member,
  stream: Stream,
  context: CallContext,
  holding: Holding,
  meter: PipelineMeter,
): void {
  let pipeline: ServerPipelineStream | undefined
  let user = ANONYMOUS
  let hasHello = false
  let hasEnded = false
  let isClosed = false

  const open = (hello: PipelineHello, caller: Caller): void => {
    if (isClosed) return
    member.assertReadable()
    const { session, grantedIndex: expectedIndex } = hello
    const reader = new PipelineReader(member, caller, hello.acceptsRangeParts, context)
    const client = createPipelineClient(member, stream, reader, meter, holding)
    const opened = member.pipelines.open(session, client, expectedIndex, caller)
    pipeline = opened.stream
    user = caller
    const { applied, grantedIndex } = opened
    const welcome = { applied, grantedIndex, ...member.pipelines.window }
    const { clusterId, memberId, raftTerm } = member.header()
    stream.send({ welcome, clusterId, memberId, raftTerm })
    stream.resume()
    if (hasEnded) pipeline.onClientEnd()
  }

  stream.receive({
    message(request) {
      if (pipeline !== undefined) {
        // A certificate stays valid when its user is replaced. The client repeats the calls on a new
        // stream, which belongs to the new user.
        if (isRevoked(member.machine.auth, user) && context.commonName)
          return stream.fail(
            new RpcError(Status.UNAVAILABLE, 'the user of the pipeline has changed'),
          )
        checkToken(member, stream, context)
        holding.add(request.calls.length * CALL_BYTES)
        return handleRequest(member, stream, pipeline, meter, user, request)
      }
      if (hasHello || request.hello === undefined || request.calls.length > 0)
        return stream.fail(
          createProtocolError('the first message of a pipeline must contain only a hello'),
        )
      hasHello = true
      // Receive no more messages until the welcome, the response to the hello, has been sent.
      stream.pause()
      const { hello } = request
      const isCurrent = member.pipelines.isCurrent(hello)
      const ready = isCurrent ? Promise.resolve() : member.readBarrier()
      ready
        .then(() => identifyUser(member, context))
        .then((caller) => open(hello, caller))
        .catch((error: unknown) => stream.fail(toRpcError(error)))
    },
    drain: () => pipeline?.onDrain(),
    end() {
      hasEnded = true
      if (pipeline !== undefined) pipeline.onClientEnd()
      else if (!hasHello) stream.end()
    },
    close(error) {
      meter.onClose(error?.code ?? Status.CANCELLED)
      isClosed = true
      pipeline?.close()
    },
  })
}

/**
 * Fails the stream if its token has expired. The calls in the current message are still authorized:
 * their user had a valid token when the stream was opened.
 */
function checkToken(member: Member, stream: Stream, credentials: Credentials): void {
  if (!member.authentication.isEnabled) return
  identifyUser(member, credentials).catch((error: unknown) => stream.fail(toRpcError(error)))
}

function handleRequest(
  member: Member,
  stream: Stream,
  pipeline: ServerPipelineStream,
  meter: PipelineMeter,
  { username }: Caller,
  { hello, calls, acknowledged }: PipelineRequest,
): void {
  if (hello !== undefined) {
    stream.fail(createProtocolError('a pipeline accepts only one hello'))
    return
  }
  if (calls.length > PIPELINE_CALLS_MAX) {
    stream.fail(createProtocolError(`a message has more than ${PIPELINE_CALLS_MAX} calls`))
    return
  }
  const queuedCalls: QueuedCall[] = []
  meter.onMessage(calls)
  try {
    for (const bytes of calls)
      queuedCalls.push(validatePipelineCall(member, bytes, meter, username))
  } catch (error) {
    if (!(error instanceof InvalidMessage)) throw error
    stream.fail(
      createProtocolError(`call ${queuedCalls.length + 1} of a message cannot be decoded`),
    )
    return
  }
  pipeline.receiveCalls(queuedCalls, acknowledged)
}

function createPipelineClient(
  member: Member,
  stream: Stream,
  reader: PipelineReader,
  meter: PipelineMeter,
  holding: Holding,
): PipelineClient {
  return {
    send(answers) {
      meter.onAnswers(answers)
      holding.add(-answers.length * CALL_BYTES)
      const { clusterId, memberId, raftTerm } = member.header()
      const leaderId = member.isLeader ? 0n : member.raft.leader
      return stream.send({ answers, clusterId, memberId, raftTerm, leaderId })
    },
    sendRangePart: (part) => stream.send(part),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    end: () => stream.end(),
    fail: (error) => stream.fail(error),
    revision: () => member.machine.store.revision,
    read: (call, revision) => reader.read(call, revision),
  }
}
