/**
 * Takes a member's scheduled backups.
 *
 * The wall clock is divided into periods of `backupIntervalMs`, and a backup is due while the folder
 * has none from the current period. So a restart neither skips nor repeats one. The periods of the
 * members start at different times, so that they take turns.
 */

import { type Clock, sleep, type Timer } from '../../client/host/clock.js'
import { messageOf } from '../../client/thrown-value.js'
import { AlarmType } from '../../client/wire/generated/rpc.js'
import type { Host } from '../host/host.js'
import type { Member } from '../member/member.js'
import { readMark } from '../mvcc/store-meta.js'
import { BackupFolder, type StoredBackup } from './backup-folder.js'
import { BACKUP_STALL_MS_MAX, streamBackup } from './backup-stream.js'
import { REVISIONS_PER_MS } from './restored-revision.js'

/** Longest time between two looks at the folder, and so until a failed backup is retried. */
const CHECK_INTERVAL_MS_MAX = 60_000

/** What the metrics report about a member's backups. */
export interface BackupState {
  /** Time of the newest backup in milliseconds since 1970; 0 if the folder has none. */
  lastSuccessMs: number
  /** Failed attempts since the member started. */
  failures: number
  /** Whether the last attempt failed. */
  isFailing: boolean
}

/** Takes backups from when the member is ready until it stops. A failure never stops the member. */
export class BackupSchedule {
  readonly state: BackupState = { lastSuccessMs: 0, failures: 0, isFailing: false }
  readonly #member: Member
  readonly #clock: Clock
  readonly #folder: BackupFolder

  constructor(member: Member, host: Host) {
    this.#member = member
    this.#clock = host.clock
    this.#folder = new BackupFolder(host, member.config.backupDir, member.config.name)
    void this.#run()
  }

  async #run(): Promise<void> {
    const member = this.#member
    const stopped = new AbortController()
    member.onStop(() => stopped.abort())
    // The metrics show the age of the last backup even if the member finds no leader.
    await Promise.all([this.#list().catch(() => {}), member.ready()])
    while (member.isRunning) {
      const { fromMs, toMs } = this.#findPeriod()
      try {
        const backups = await this.#list()
        const current = backups.filter(({ atMs }) => atMs >= fromMs && atMs < toMs)
        if (current.every((backup) => this.#isFromBeforeRestore(backup))) await this.#takeBackup()
        this.state.isFailing = false
      } catch (error) {
        if (member.isRunning) this.#reportFailure(messageOf(error))
      }
      const waitMs = Math.min(Math.max(1, toMs - this.#clock.wall()), CHECK_INTERVAL_MS_MAX)
      await sleep(this.#clock, waitMs, stopped.signal)
    }
  }

  async #list(): Promise<StoredBackup[]> {
    const backups = await this.#folder.list()
    const nowMs = this.#clock.wall()
    this.state.lastSuccessMs = backups.findLast(({ atMs }) => atMs <= nowMs)?.atMs ?? 0
    return backups
  }

  /** Only a restore raises the revision to a time after the backup, whose own is in whole seconds. */
  #isFromBeforeRestore({ atMs, revision }: StoredBackup): boolean {
    const laterRevision = (atMs + 1000) * REVISIONS_PER_MS
    return revision < laterRevision && laterRevision <= this.#member.machine.store.revision
  }

  /** Returns the current period. Its bounds are whole seconds, like the times of backups. */
  #findPeriod(): { fromMs: number; toMs: number } {
    const { machine, config, id } = this.#member
    const lengthMs = config.backupIntervalMs
    const members = machine.members.list()
    const share = members.filter(({ ID }) => ID < id).length / Math.max(1, members.length)
    const offsetMs = 1000 * Math.floor((share * lengthMs) / 1000)
    const fromMs = offsetMs + lengthMs * Math.floor((this.#clock.wall() - offsetMs) / lengthMs)
    return { fromMs, toMs: fromMs + lengthMs }
  }

  async #takeBackup(): Promise<void> {
    const member = this.#member
    const startedAtMs = this.#clock.now()
    // Old or wrong data must not replace good backups.
    await member.readBarrier().catch((cause) => {
      throw new Error('the member cannot reach a majority, so its data may be old', { cause })
    })
    member.assertReadable()
    if (member.machine.alarms.get(AlarmType.CORRUPT).length > 0)
      throw new Error('the cluster has a CORRUPT alarm: replace the member that it names')
    const backup = await this.#save().catch(async (error: unknown) => {
      const paths = await this.#folder.makeRoom(member.machine.store.revision)
      if (paths.length === 0) throw error
      member.log.warn('deleted old backups: the disk is too small for --backup-count', { paths })
      return this.#save()
    })
    this.state.lastSuccessMs = backup.atMs
    const tookMs = Math.round(this.#clock.now() - startedAtMs)
    member.log.info('saved a backup', { path: backup.path, tookMs })
    await this.#folder.prune(backup, member.config.backupCount)
  }

  async #save(): Promise<StoredBackup> {
    const member = this.#member
    const { machine } = member
    const atMs = this.#clock.wall()
    const view = await member.openDatabaseView()
    let watchdog: Timer | undefined
    let isStalled = false
    const close = (): void => {
      watchdog?.cancel()
      view.close()
    }
    const release = member.onStop(close)
    const recordProgress = (): void => {
      member.assertReadable()
      if (member.machine !== machine) throw new Error('a snapshot has replaced the database')
      if (isStalled) throw new Error('the disk was too slow')
      watchdog?.cancel()
      // While the view is open, the database cannot reuse free pages.
      watchdog = this.#clock.after(BACKUP_STALL_MS_MAX, () => {
        isStalled = true
        close()
        this.#reportFailure(`the disk has not responded for ${BACKUP_STALL_MS_MAX / 1000} s`)
      })
    }
    async function* stream() {
      recordProgress()
      yield* streamBackup(view, () => member.nextTurn().then(recordProgress))
      close()
    }
    try {
      recordProgress()
      return await this.#folder.add(atMs, readMark(view, 'mvcc/revision') ?? 1, stream())
    } finally {
      release()
      close()
    }
  }

  #reportFailure(reason: string): void {
    this.state.failures++
    this.state.isFailing = true
    const { log, config } = this.#member
    log.warn('could not save a backup, will retry', { folder: config.backupDir, reason })
  }
}
