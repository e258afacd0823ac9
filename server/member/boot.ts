/**
 * Opens the data directory of a member, or founds or joins a cluster.
 *
 *     no log, state new        members from --initial-cluster, log starts at index 1
 *     no log, state existing   members from a running peer, no data, log starts at index 0
 *     log                      finish an interrupted snapshot install, open the state, replay
 *                              the log from its applied index
 *
 * `state` is the value of `--initial-cluster-state`. The log is created last. A directory without
 * one counts as empty, so if the first start crashes, the next one starts over.
 */

import { recognizeCopies } from '../../client/copies.js'
import { ConclaveError } from '../../client/errors.js'
import type { MemberRecord } from '../../client/wire/generated/command.js'
import type { DescribeResponse } from '../../client/wire/generated/peer.js'
import type {
  ConfState,
  Entry,
  HardState,
  SnapshotMetadata,
} from '../../client/wire/generated/raft.js'
import type { Member } from '../../client/wire/generated/rpc.js'
import { computeClusterId, computeMemberId } from '../cluster/identity.js'
import { describeCluster, describeRunningPeers } from '../cluster/join.js'
import { PeerUrlComparer } from '../cluster/peer-url-comparer.js'
import { ConfigError, checkInitialCluster, type MemberConfig } from '../config/config.js'
import { formatInitialCluster } from '../config/initial-cluster.js'
import type { Tuning } from '../config/tuning.js'
import { DATA_LOSS_REMEDY } from '../host/disk/disk-remedy.js'
import type { Host } from '../host/host.js'
import type { StateMachine } from '../state/machine.js'
import type { Members } from '../state/members/members.js'
import { DataDirectory, findEtcdData } from '../storage/data-directory.js'
import { findSnapshots, removeSnapshots } from '../storage/snapshot-file.js'
import { installSnapshot, toNextPath } from '../storage/snapshot-install.js'
import { TABLES } from '../storage/tables.js'
import { Wal, type WalContents, WalDamaged } from '../storage/wal.js'
import { logLossRemedy } from './log-loss-remedy.js'
import { MemberState } from './member-state.js'
import { findForceProblem, forceNewCluster } from './membership/force-new-cluster.js'

/** The member refuses to start on its data directory. The message says why and what to do. */
export class BootError extends ConclaveError {
  override readonly name = 'BootError'
  declare readonly code: 'BOOT_REFUSED'

  constructor(message: string, options?: ErrorOptions) {
    super('BOOT_REFUSED', message, options)
  }
}
recognizeCopies({ BootError })

/** The opened data of a member. */
export interface BootResult {
  readonly clusterId: bigint
  readonly memberId: bigint
  readonly directory: DataDirectory
  readonly wal: Wal
  readonly state: MemberState
  readonly hardState: HardState
  /** Position of the log entry before the first one in `entries`, and the configuration there. */
  readonly snapshot: SnapshotMetadata
  readonly entries: Entry[]
  /** Whether this start created the data. */
  readonly isFirstStart: boolean
}

/**
 * Opens or creates the data of a member. Releases the data directory if it fails.
 *
 * @param onLocked runs once the data directory is locked, before data is written.
 */
export async function boot(
  host: Host,
  config: MemberConfig,
  tuning: Tuning,
  onLocked?: () => Promise<void>,
): Promise<BootResult> {
  await assertNoEtcdData(host, config)
  const directory = await DataDirectory.open(host.disk, config.dataDir, onLocked)
  try {
    if (directory.hasUnfinishedRestore)
      throw new BootError(
        `${config.dataDir} holds an unfinished restore. Run "conclave snapshot restore" or "conclave import" again; or move the directory away to start without data`,
      )
    if (config.walDir !== '') await directory.useWalDirectory(host.disk, config.walDir)
    await warnIfAccessible(host, directory)
    const known = await Wal.exists(host.disk, directory.walDirectory)
    return known
      ? await bootFromLog(host, config, directory, tuning)
      : await bootWithoutLog(host, config, directory, tuning)
  } catch (error) {
    await directory.close()
    throw error
  }
}

/**
 * Refuses a directory with etcd data: etcd and conclave would delete each other's files.
 *
 * @throws {BootError}
 */
async function assertNoEtcdData({ disk }: Host, { dataDir }: MemberConfig): Promise<void> {
  const found = await findEtcdData(disk, dataDir)
  if (found === undefined) return
  throw new BootError(
    found.isShared
      ? `${dataDir} holds data of both etcd (${found.path}) and conclave. The data of conclave is intact: to use it, move the directories member/wal and member/snap of etcd elsewhere`
      : `${dataDir} holds data of etcd (${found.path}), which conclave cannot read. Choose another \`dataDir\`. To copy the data there, use "conclave import --from-etcd" while etcd runs, or "conclave snapshot restore" with a snapshot of etcd`,
  )
}

/** Only warns, as etcd does: the mode of a mounted volume often cannot be changed. */
async function warnIfAccessible({ disk, log }: Host, { path }: DataDirectory): Promise<void> {
  const mode = (await disk.readMode?.(path)) ?? 0
  if ((mode & 0o077) === 0) return
  log.warn('other users can access the data directory; restrict it with chmod 700', {
    path,
    mode: mode.toString(8),
  })
}

function createWalOptions(host: Host, directory: DataDirectory, tuning: Tuning) {
  return {
    segmentBytes: tuning.walSegmentBytes,
    reserveBytes: host.isVolatile ? 0 : tuning.walReserveBytes,
    disk: host.disk,
    directory: directory.walDirectory,
    log: host.log,
    meter: host.meters?.walSync,
    onFatal: (reason: Error) => host.exit(reason),
  }
}

async function bootWithoutLog(
  host: Host,
  config: MemberConfig,
  directory: DataDirectory,
  tuning: Tuning,
): Promise<BootResult> {
  if (config.forceNewCluster)
    host.log.warn('--force-new-cluster has no effect without data', { path: config.dataDir })
  const joining = config.initialClusterState === 'existing'
  const { name, initialAdvertisePeerUrls: peerUrls, discoverCluster } = config
  const initialCluster = discoverCluster
    ? await discoverCluster({ name, peerUrls, isJoining: joining, log: host.log })
    : config.initialCluster
  const bootstrap = joining
    ? await joinExistingCluster(host, { ...config, initialCluster })
    : await bootstrapNewCluster(host, { ...config, initialCluster })
  await assertNoDataWithoutLog(host, config, directory, tuning)
  await host.databases.remove(directory.databasePath)
  const state = await MemberState.open(host, config, directory, tuning)
  const confState = bootstrap.confState
  const snapshot: SnapshotMetadata = joining
    ? { index: 0, term: 0, confState }
    : { index: 1, term: 1, confState }
  state.machine.bootstrap({
    clusterId: bootstrap.clusterId,
    members: bootstrap.members,
    index: snapshot.index,
    term: snapshot.term,
    confState,
    hasAuth: config.initialClusterAuth && !joining,
  })
  const wal = await closeOnError(state, async () => {
    await state.commit()
    return Wal.create({
      ...createWalOptions(host, directory, tuning),
      clusterId: bootstrap.clusterId,
      memberId: bootstrap.memberId,
      snapshot,
    })
  })
  const hardState = { term: snapshot.term, vote: 0n, commit: snapshot.index }
  return {
    clusterId: bootstrap.clusterId,
    memberId: bootstrap.memberId,
    directory,
    wal,
    state,
    hardState,
    snapshot,
    entries: [],
    isFirstStart: true,
  }
}

/**
 * Refuses a directory that has lost its log. The log contained votes and entries that other members
 * rely on, so the member must not start as if it were new. An interrupted first start leaves at
 * most a state with applied index 1.
 *
 * @throws {BootError}
 */
async function assertNoDataWithoutLog(
  host: Host,
  config: MemberConfig,
  directory: DataDirectory,
  tuning: Tuning,
): Promise<void> {
  const snapshots = await findSnapshots(host.disk, directory.snapshotDirectory)
  const state = await MemberState.open(host, config, directory, tuning)
  const { appliedIndex } = state.machine
  const remedy = logLossRemedy(config, state.machine)
  await state.close()
  if (appliedIndex <= 1 && snapshots.length === 0) return
  throw new BootError(
    `${directory.walDirectory} holds no log, but the database next to it has applied ${appliedIndex} entries: the log was deleted or moved. Put it back, or check \`walDir\`. The following applies if the log is lost. ${remedy}`,
  )
}

/** The identity and the members with which a member starts for the first time. */
export interface ClusterBootstrap {
  readonly clusterId: bigint
  readonly memberId: bigint
  readonly members: MemberRecord[]
  readonly confState: ConfState
}

async function bootstrapNewCluster(host: Host, config: MemberConfig): Promise<ClusterBootstrap> {
  const bootstrap = await planNewCluster(host, config)
  await assertNotInRunningCluster(host, config, bootstrap)
  return bootstrap
}

/** Computes the ids and founders from `initialCluster`. @throws {ConfigError} */
export async function planNewCluster(host: Host, config: MemberConfig): Promise<ClusterBootstrap> {
  const ownUrls = checkInitialCluster(config)
  await checkAdvertisedUrls(host, config, ownUrls)
  const members = Object.entries(config.initialCluster).map(([name, peerUrls]) => ({
    ID: computeMemberId(peerUrls, config.initialClusterToken),
    name,
    peerUrls: [...peerUrls],
    clientUrls: [],
    isLearner: false,
  }))
  members.sort((a, b) => (a.ID < b.ID ? -1 : 1))
  const ids = members.map((member) => member.ID)
  return {
    // Founders must have the same first state. With different ids, they refuse each other.
    clusterId: computeClusterId(config.initialClusterAuth ? [...ids, 0n] : ids),
    memberId: computeMemberId(ownUrls, config.initialClusterToken),
    members,
    confState: createConfState(ids),
  }
}

/**
 * Refuses to found a cluster if the other members already run one that includes this member.
 *
 * If this member has run before, it has lost its data, including its votes, and founding the
 * cluster again could lose acknowledged entries. If it has been added to the running cluster, it
 * must join that cluster instead.
 *
 * @throws {BootError}
 */
async function assertNotInRunningCluster(
  host: Host,
  config: MemberConfig,
  { clusterId, memberId, members }: ClusterBootstrap,
): Promise<void> {
  if (host.isVolatile) return
  const { name, dataDir, initialAdvertisePeerUrls } = config
  const comparer = new PeerUrlComparer(host)
  const others = members.filter(({ ID }) => ID !== memberId).flatMap(({ peerUrls }) => peerUrls)
  for (const response of await describeRunningPeers(host, others)) {
    if (response.clusterId === clusterId) {
      const self = response.members.find(({ ID }) => ID === memberId)
      // Founders are in the member list from the start. A founder with client URLs has run before,
      // because members publish their client URLs when they start.
      if ((self?.clientURLs.length ?? 0) > 0)
        throw new BootError(
          `member ${memberId.toString(16)} has already been bootstrapped, but ${dataDir} is empty: its data and the votes it gave are lost. Restore the data; or remove the member from the cluster, add it again, and start it with \`initialClusterState\` existing`,
        )
      continue
    }
    // A member without a name has been added to the running cluster but has not started yet.
    const isExpected = response.members.some(
      (member) =>
        member.name === '' && comparer.areSameAsWritten(member.peerURLs, initialAdvertisePeerUrls),
    )
    if (isExpected)
      throw new BootError(
        `member ${name} has been added to the running cluster ${response.clusterId.toString(16)}: start it with \`initialClusterState\` existing`,
      )
  }
}

/**
 * Checks that `--initial-cluster` contains this member's advertised peer URLs.
 *
 * @throws {ConfigError}
 */
async function checkAdvertisedUrls(
  host: Host,
  config: MemberConfig,
  ownUrls: readonly string[],
): Promise<void> {
  const { name, initialAdvertisePeerUrls: advertised, initialCluster } = config
  const comparer = new PeerUrlComparer(host)
  if (await comparer.areSame(ownUrls, advertised)) return
  const cause = comparer.failures === '' ? '' : ` (could not look up ${comparer.failures})`
  const missing = ownUrls.find((url) => !advertised.includes(url))
  throw new ConfigError(
    missing === undefined
      ? `\`initialAdvertisePeerUrls\` has ${advertised.find((url) => !ownUrls.includes(url))}, which is missing from \`initialCluster\`=${formatInitialCluster(initialCluster)}${cause}`
      : `\`initialCluster\` has ${name}=${missing}, which is missing from \`initialAdvertisePeerUrls\`=${advertised.join(',')}${cause}`,
  )
}

/** Asks a running peer for the member list, and finds this member in it by its peer URLs. */
async function joinExistingCluster(host: Host, config: MemberConfig): Promise<ClusterBootstrap> {
  const ownUrls = checkInitialCluster(config)
  const others = Object.entries(config.initialCluster)
    .filter(([name]) => name !== config.name)
    .flatMap(([, urls]) => urls)
  const comparer = new PeerUrlComparer(host)
  const findSelf = async ({ members }: Pick<DescribeResponse, 'members'>) =>
    members.find(({ peerURLs }) => comparer.areSameAsWritten(peerURLs, ownUrls)) ??
    (await findAsync(members, ({ peerURLs }) => comparer.areSame(peerURLs, ownUrls)))
  const expectsMember = async (response: DescribeResponse) =>
    (await findSelf(response))?.name === ''
  const response = await describeCluster(host, others, expectsMember)
  const self = await findSelf(response)
  comparer.close()
  if (self === undefined) {
    const cause = comparer.failures === '' ? '' : ` (could not look up ${comparer.failures})`
    throw new BootError(
      `the cluster has no member with peer URLs ${ownUrls.join()}${cause}: add it with "member add", or start a new cluster with \`initialClusterState\` new`,
    )
  }
  if (self.name !== '')
    throw new BootError(
      `member ${self.ID.toString(16)} with peer URLs ${ownUrls.join()} has run before, but ${config.dataDir} is empty: its data and the votes it gave are lost. Restore the data; or remove the member from the cluster and add it again`,
    )
  return {
    clusterId: response.clusterId,
    memberId: self.ID,
    // Used only to connect to these members. The replicated member list comes from the log or a
    // snapshot.
    members: response.members.map(toMemberRecord),
    confState: createConfState([]),
  }
}

/** Finds the first item that passes an asynchronous test. All tests run concurrently. */
function findAsync<T>(
  items: readonly T[],
  test: (item: T) => Promise<boolean>,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const tests = items.map(async (item) => {
      if (await test(item)) resolve(item)
    })
    Promise.all(tests).then(() => resolve(undefined), reject)
  })
}

function toMemberRecord({ ID, name, peerURLs, clientURLs, isLearner }: Member): MemberRecord {
  return { ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner }
}

async function bootFromLog(
  host: Host,
  config: MemberConfig,
  directory: DataDirectory,
  tuning: Tuning,
): Promise<BootResult> {
  const { wal, contents: stored } = await openLog(host, config, directory, tuning)
  try {
    const state = await openRecoveredState(host, config, directory, stored, tuning)
    const { machine } = state
    const contents = await closeOnError(state, async () => {
      if (config.walDir !== '') assertSameCluster(directory, stored, machine.members)
      assertLogReachesState(config, directory, stored, machine)
      // Received snapshot files are no longer needed: the one that the log refers to is installed.
      await removeSnapshots(host.disk, directory.snapshotDirectory)
      await host.databases.remove(toNextPath(directory.databasePath))
      if (!config.forceNewCluster) return stored
      const problem = findForceProblem(state, stored.memberId)
      if (problem === undefined) return forceNewCluster(host.log, wal, state, stored)
      throw new BootError(
        `cannot force a new cluster: the member in ${config.dataDir} ${problem}. Use \`forceNewCluster\` on another member, or restore a snapshot`,
      )
    })
    warnAboutInitialCluster(host, config, machine.members)
    warnAboutPeerUrls(host, config, machine.members, contents.memberId)
    return {
      clusterId: contents.clusterId,
      memberId: contents.memberId,
      directory,
      wal,
      state,
      hardState: {
        ...contents.hardState,
        commit: Math.max(contents.hardState.commit, machine.appliedIndex),
      },
      snapshot: contents.snapshot,
      entries: contents.entries,
      isFirstStart: false,
    }
  } catch (error) {
    await wal.close()
    throw error
  }
}

/** @throws {WalDamaged} with advice that fits the members in the database. */
async function openLog(host: Host, config: MemberConfig, directory: DataDirectory, tuning: Tuning) {
  try {
    return await Wal.open(createWalOptions(host, directory, tuning))
  } catch (error) {
    if (!(error instanceof WalDamaged)) throw error
    // The database may be the only copy of the data, so it is not rewritten.
    const unchanged = { ...config, bootstrapDefragThresholdMegabytes: 0 }
    const state = await MemberState.open(host, unchanged, directory, tuning).catch(() => undefined)
    const remedy = logLossRemedy(config, state?.machine)
    await state?.abandon()
    throw new WalDamaged(error.file, error.offset, error.reason, remedy)
  }
}

/**
 * Warns if `--initial-cluster` lists members that are not in the stored data. The flag has no
 * effect on a member with data, so the listed members do not join its cluster.
 */
function warnAboutInitialCluster({ log }: Host, config: MemberConfig, members: Members): void {
  const { name: ownName, initialCluster, initialClusterToken, dataDir } = config
  const known = members.list()
  const names = new Set(known.map(({ name }) => name))
  const urls = new Set(known.flatMap(({ peerUrls }) => peerUrls))
  const unknown = Object.entries(initialCluster).filter(
    ([name, peerUrls]) =>
      name !== ownName &&
      !names.has(name) &&
      !peerUrls.some((url) => urls.has(url)) &&
      !members.isRemoved(computeMemberId(peerUrls, initialClusterToken)),
  )
  if (unknown.length === 0) return
  log.warn(
    '--initial-cluster has no effect on a member with data, and names members that are not in its cluster',
    {
      unknownMembers: formatInitialCluster(Object.fromEntries(unknown)),
      members: known.map(({ name, peerUrls }) => `${name}=${peerUrls.join()}`).join(),
      cluster: members.clusterId.toString(16),
      remedy: `add members with "member add"; or, to start a new cluster without this data, use an empty directory instead of ${dataDir}`,
    },
  )
}

/**
 * Warns if `--initial-advertise-peer-urls` differs from the stored URLs, to which peers connect.
 * Does not resolve host names, because that could delay the start.
 */
function warnAboutPeerUrls(host: Host, config: MemberConfig, members: Members, id: bigint): void {
  const stored = members.list().find(({ ID }) => ID === id)?.peerUrls
  if (!config.hasExplicitPeerUrls || stored === undefined) return
  const configured = config.initialAdvertisePeerUrls
  if (new PeerUrlComparer(host).areSameAsWritten(stored, configured)) return
  host.log.warn(
    '--initial-advertise-peer-urls has no effect on a member with data, and differs from its stored peer URLs',
    {
      stored: stored.join(),
      configured: configured.join(),
      remedy: `run "conclave member update ${id.toString(16)} --peer-urls=${configured.join()}"; or, if the stored URLs are correct, set the flag to them`,
    },
  )
}

/** Runs a startup step. Closes the state if the step fails. */
async function closeOnError<T>(state: MemberState, step: () => Promise<T>): Promise<T> {
  try {
    return await step()
  } catch (error) {
    await state.abandon()
    throw error
  }
}

function assertSameCluster(directory: DataDirectory, log: WalContents, members: Members): void {
  if (log.clusterId === members.clusterId) return
  throw new BootError(
    `the log in ${directory.walDirectory} does not belong to the database in ${directory.path}: check \`walDir\` and \`dataDir\``,
  )
}

function assertLogReachesState(
  config: MemberConfig,
  directory: DataDirectory,
  contents: WalContents,
  machine: StateMachine,
): void {
  const applied = machine.appliedIndex
  const last = contents.entries.at(-1)?.index ?? contents.snapshot.index
  if (last >= applied) return
  throw new BootError(
    `the log in ${directory.walDirectory} ends at index ${last} but the database has applied entries up to ${applied}: the log has lost acknowledged entries. ${logLossRemedy(config, machine)}`,
  )
}

/**
 * Opens the state. If a crash interrupted the install of the log's last snapshot, completes that
 * first.
 */
async function openRecoveredState(
  host: Host,
  config: MemberConfig,
  directory: DataDirectory,
  contents: WalContents,
  tuning: Tuning,
): Promise<MemberState> {
  const state = await MemberState.open(host, config, directory, tuning)
  if (state.machine.appliedIndex >= contents.snapshot.index) return state
  await state.close()
  const snapshots = await findSnapshots(host.disk, directory.snapshotDirectory)
  const wanted = snapshots.find((found) => found.metadata.index === contents.snapshot.index)
  if (wanted === undefined)
    throw new BootError(
      `the log refers to a snapshot at index ${contents.snapshot.index} that is neither in ${directory.snapshotDirectory} nor in the database: the data is incomplete. ${DATA_LOSS_REMEDY}`,
    )
  await installSnapshot({
    disk: host.disk,
    databases: host.databases,
    path: wanted.path,
    databasePath: directory.databasePath,
    tables: TABLES,
  })
  return MemberState.open(host, config, directory, tuning)
}

function createConfState(voters: readonly bigint[]): ConfState {
  return {
    voters: [...voters],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  }
}
