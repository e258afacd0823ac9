/** Moves the pipeline from a follower to the leader without sending any call twice. */

import type { SharedStream } from '../connection/shared-stream.js'
import type { PipelineRequest, PipelineResponse } from '../wire/generated/pipeline.js'
import type { LeaderEndpoint } from './leader-preference.js'
import type { PipelineBatcher } from './pipeline-batcher.js'
import type { PipelineSession } from './pipeline-session.js'

/** Time limit for the leader to accept a stream, in milliseconds. New calls wait meanwhile. */
export const MOVE_TIMEOUT_MS = 200

/** Options for {@link moveToLeader}. */
export interface LeaderMoveOptions {
  readonly leader: LeaderEndpoint
  readonly stream: SharedStream<PipelineRequest, PipelineResponse>
  /** Batcher of the stream on the follower. The move is abandoned if that stream closes. */
  readonly batcher: PipelineBatcher
  readonly session: PipelineSession
  /** Called when the leader's stream has replaced the follower's, before its welcome is handled. */
  readonly onMoved: () => void
}

/**
 * Waits until all sent calls have responses, and then opens a stream on the leader. A read that was
 * sent again could see later writes. If the leader does not accept the stream, calls continue on
 * the follower.
 */
export function moveToLeader(options: LeaderMoveOptions): void {
  const { leader, stream, batcher, session, onMoved } = options
  batcher.pause(() =>
    stream.move({
      endpoint: leader.endpoint,
      // Without `answered`, the member first confirms with a majority that its state is current.
      request: {
        hello: { session: session.id, grantedIndex: session.grantedIndex, acceptsRangeParts: true },
      },
      timeoutMs: MOVE_TIMEOUT_MS,
      // Behind a load balancer, the stream may reach another member than the status request did.
      accepts: ({ welcome, memberId }) =>
        memberId === leader.memberId && welcome?.applied === session.answeredSequence,
      onMoved,
      onFailed: () => batcher.resume(),
    }),
  )
}
