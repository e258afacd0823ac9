/** Users, roles, members and maintenance. */

import { connect } from '../../../client/index.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { ROOT } from '../bed.js'
import { nothing, rows } from '../row.js'
import type { Scene, Side } from '../scene.js'
import { collect } from './kv.js'

const EARLIER_VERSION = '3.6'
/** An address in the simulated network at which no member listens. */
const FREE_PEER_URL = 'http://127.0.0.1:2999'

const endpoint = (s: Side) => s.client.endpoints[0]!
const putKey = (s: Scene) => s.other.keyspace.kv.put(s.name, 'v')
const enableDowngrade = (s: Scene) => s.other.client.maintenance.enableDowngrade(EARLIER_VERSION)

/** For each call, adds a user with a role of the same name, which may read that key. */
async function addUsers(s: Scene) {
  const { users, roles } = s.other.client.auth
  await roles.add(s.name)
  await s.each(async (id) => {
    await Promise.all([users.add(id, 'secret'), roles.add(id)])
    await Promise.all([users.grantRole(id, id), roles.grant(id, 'read', id)])
  })
}

/** Adds the user as whom the other process logs in. */
export async function addRoot({ client: { auth } }: Pick<Side, 'client'>): Promise<void> {
  await auth.users.add(ROOT.username, ROOT.password)
  await auth.users.grantRole(ROOT.username, 'root')
}

/** Enables authentication, and returns a second client in the process under test. */
async function logInAsRoot({ other, client: { endpoints, timeoutMs }, worker: { clock } }: Scene) {
  await addRoot(other)
  await other.client.auth.enable()
  return connect({ endpoints, clock, timeoutMs, transport: clock.transport, auth: ROOT })
}

/** Returns the id of a follower, once the leader counts all members as healthy. */
async function findFollower(s: Scene) {
  await s.bed.sleep(6_000)
  const { leader } = await s.other.client.maintenance.status()
  return (await s.other.client.cluster.list()).find(({ id }) => id !== leader)!.id
}

async function startLearner({ bed, other }: Scene) {
  const machine = bed.sim.members.addMachine()
  const { member } = await other.client.cluster.addLearner(machine.peerUrl)
  await bed.takeOverTime(() => bed.sim.members.boot(machine))
  await bed.sleep(6_000)
  return member.id
}

async function raiseAlarm({ other: { client } }: Scene) {
  const { leader: memberID } = await client.maintenance.status()
  const request = { action: AlarmAction.ACTIVATE, alarm: AlarmType.CORRUPT, memberID }
  await client.rpc(Maintenance.alarm, request)
}

export const ADMIN_ROWS = [
  ...rows('Users', 'writes timeoutMs', addUsers, {
    add: (_, c) => c.client.auth.users.add(`${c.id}-new`, 'secret', c.options),
    delete: (_, c) => c.client.auth.users.delete(c.id, c.options),
    changePassword: (_, c) => c.client.auth.users.changePassword(c.id, 'new', c.options),
    grantRole: (_, c) => c.client.auth.users.grantRole(c.id, c.name, c.options),
    revokeRole: (_, c) => c.client.auth.users.revokeRole(c.id, c.id, c.options),
  }),
  ...rows('Users', 'reads timeoutMs', addUsers, {
    list: (_, c) => c.client.auth.users.list(c.options),
    get: (_, c) => c.client.auth.users.get(c.id, c.options),
  }),
  ...rows('Roles', 'writes timeoutMs', addUsers, {
    add: (_, c) => c.client.auth.roles.add(`${c.id}-new`, c.options),
    delete: (_, c) => c.client.auth.roles.delete(c.id, c.options),
    grant: (_, c) => c.client.auth.roles.grant(c.id, 'write', { prefix: c.id }, c.options),
    revoke: (_, c) => c.client.auth.roles.revoke(c.id, c.id, c.options),
  }),
  ...rows('Roles', 'reads timeoutMs', addUsers, {
    list: (_, c) => c.client.auth.roles.list(c.options),
    get: (_, c) => c.client.auth.roles.get(c.id, c.options),
  }),
  ...rows('AuthClient', 'reads timeoutMs', nothing, {
    status: (_, c) => c.client.auth.status(c.options),
  }),
  ...rows('AuthClient', 'writes timeoutMs alone single', (s) => addRoot(s.other), {
    enable: (_, c) => c.client.auth.enable(c.options),
  }),
  ...rows('AuthClient', 'writes timeoutMs alone single', logInAsRoot, {
    disable: (root, c) => root.auth.disable(c.options),
  }),

  ...rows('ClusterClient', 'reads timeoutMs', nothing, {
    list: (_, c) => c.client.cluster.list(c.options),
    sync: (_, c) => c.client.cluster.sync(c.options),
  }),
  ...rows('ClusterClient', 'writes timeoutMs alone single threeMembers', findFollower, {
    add: (_, c) => c.client.cluster.add(FREE_PEER_URL, c.options),
    remove: (id, c) => c.client.cluster.remove(id, c.options),
    update: (id, c) => c.client.cluster.update(id, FREE_PEER_URL, c.options),
  }),
  ...rows('ClusterClient', 'writes timeoutMs alone single', nothing, {
    addLearner: (_, c) => c.client.cluster.addLearner(FREE_PEER_URL, c.options),
  }),
  ...rows('ClusterClient', 'writes timeoutMs alone single', startLearner, {
    promote: (id, c) => c.client.cluster.promote(id, c.options),
  }),

  ...rows('MaintenanceClient', 'reads timeoutMs', putKey, {
    status: (_, c) => c.client.maintenance.status(undefined, c.options),
    alarms: (_, c) => c.client.maintenance.alarms(c.options),
    hash: (_, c) => c.client.maintenance.hash(undefined, c.options),
    hashKv: (_, c) => c.client.maintenance.hashKv(undefined, c.options),
    defragment: (_, c) => c.client.maintenance.defragment(endpoint(c), c.options),
    revisionTimes: ({ revision }, c) => c.client.maintenance.revisionTimes([revision], c.options),
    revisionAt: (_, c) => c.client.maintenance.revisionAt(c.client.clock.wall(), c.options),
    validateDowngrade: (_, c) => c.client.maintenance.validateDowngrade(EARLIER_VERSION, c.options),
  }),
  ...rows('MaintenanceClient', 'reads timeoutMsIfSet alone single', putKey, {
    snapshot: (_, c) => collect(c.client.maintenance.snapshot(c.options)),
  }),
  ...rows('MaintenanceClient', 'writes timeoutMs alone', raiseAlarm, {
    disarm: (_, c) => c.client.maintenance.disarm(undefined, c.options),
  }),
  ...rows('MaintenanceClient', 'writes timeoutMs alone single threeMembers', findFollower, {
    moveLeader: (id, c) => c.client.maintenance.moveLeader(id, c.options),
  }),
  ...rows('MaintenanceClient', 'writes timeoutMs alone single', nothing, {
    enableDowngrade: (_, c) => c.client.maintenance.enableDowngrade(EARLIER_VERSION, c.options),
  }),
  ...rows('MaintenanceClient', 'writes timeoutMs alone', enableDowngrade, {
    cancelDowngrade: (_, c) => c.client.maintenance.cancelDowngrade(c.options),
  }),
]
