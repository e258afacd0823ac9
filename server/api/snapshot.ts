/** `Maintenance.Snapshot`: streams a backup of this member, as fast as the client reads it. */

import { toRpcError } from '../../client/host/calls/failure.js'
import type { Route } from '../../client/host/calls/service.js'
import type { MessageStream } from '../../client/host/calls/stream.js'
import type { Clock } from '../../client/host/clock.js'
import type { Init } from '../../client/wire/codec.js'
import { etcdErrors } from '../../client/wire/etcd-errors.js'
import type { SnapshotRequest, SnapshotResponse } from '../../client/wire/generated/rpc.js'
import { Maintenance } from '../../client/wire/methods.js'
import { RpcError, Status } from '../../client/wire/status.js'
import { BACKUP_STALL_MS_MAX, streamBackup } from '../backup/backup-stream.js'
import { STORAGE_VERSION } from '../config/version.js'
import type { Member } from '../member/member.js'
import { createCheckedStreamRoute } from './checked-routes.js'

/** Upper bound on the backups that a member sends at the same time. */
export const BACKUPS_MAX = 4

type BackupStream = MessageStream<SnapshotRequest, Init<SnapshotResponse>>

/** Creates the route for `Maintenance.Snapshot`. */
export function createSnapshotRoute(member: Member, clock: Clock): Route {
  let running = 0
  return createCheckedStreamRoute(member, clock, Maintenance.snapshot, (stream, { peer }) => {
    const sender = new BackupSender(member, clock, stream)
    if (running >= BACKUPS_MAX) {
      stream.fail(etcdErrors.requestTooManyRequests.error())
      return
    }
    running++
    const startedAtMs = clock.now()
    sender.send().then(
      (bytes) => {
        running--
        stream.end()
        const tookMs = Math.round(clock.now() - startedAtMs)
        member.log.info('sent a snapshot to a client', { peer, bytes, tookMs })
      },
      (error: Error) => {
        running--
        stream.fail(toRpcError(error))
        member.log.warn('could not send a snapshot to a client', { peer, error: error.message })
      },
    )
  })
}

/** One call of the method. */
class BackupSender {
  readonly #member: Member
  readonly #clock: Clock
  readonly #stream: BackupStream
  #isClosed = false
  #onDrain: (() => void) | undefined

  constructor(member: Member, clock: Clock, stream: BackupStream) {
    this.#member = member
    this.#clock = clock
    this.#stream = stream
    stream.receive({
      // The request has no fields.
      message: () => {},
      drain: () => this.#onDrain?.(),
      close: () => {
        this.#isClosed = true
        this.#onDrain?.()
      },
    })
  }

  /** Sends all messages. Returns the size of the file in bytes. */
  async send(): Promise<number> {
    const member = this.#member
    const { machine } = member
    const assertActive = (): void => {
      member.assertReadable()
      // A snapshot from the leader has replaced the database.
      if (member.machine !== machine) throw etcdErrors.timeout.error()
      if (this.#isClosed) throw new RpcError(Status.CANCELLED, 'the client has closed the stream')
    }
    assertActive()
    const view = await member.openDatabaseView()
    try {
      let bytes = 0
      for await (const chunk of streamBackup(view, () => member.nextTurn().then(assertActive))) {
        assertActive()
        bytes += chunk.blob.length
        if (!this.#stream.send({ ...chunk, version: STORAGE_VERSION })) await this.#waitForDrain()
      }
      return bytes
    } finally {
      view.close()
    }
  }

  async #waitForDrain(): Promise<void> {
    if (this.#isClosed) return
    await new Promise<void>((resolve, reject) => {
      const timer = this.#clock.after(BACKUP_STALL_MS_MAX, () => {
        const text = `the client has not read from the snapshot for ${BACKUP_STALL_MS_MAX / 1000} s: request a new one`
        reject(new RpcError(Status.ABORTED, text))
      })
      this.#onDrain = () => {
        timer.cancel()
        resolve()
      }
    })
  }
}
