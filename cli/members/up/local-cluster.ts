/** The members that `conclave up` starts: their addresses, and their data from an earlier run. */

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { MemberRecord } from '../../../client/wire/generated/command.js'
import { LmdbDatabases } from '../../../server/host/database/lmdb.js'
import { Members } from '../../../server/state/members/members.js'
import { Backend } from '../../../server/storage/backend.js'
import { TABLES } from '../../../server/storage/tables.js'

/** Size and addresses of a local cluster. */
export interface LocalClusterOptions {
  /** Number of members: 1, 3 or 5. */
  readonly size: number
  /** First of consecutive ports, two for each member. Default: the ports in etcd's Procfile. */
  readonly port: number | undefined
}

/** Name and addresses of a member. */
export interface LocalMember {
  readonly name: string
  readonly clientUrl: string
  readonly peerUrl: string
}

/** Chooses the names and addresses of the members. */
export function createLocalMembers({ size, port }: LocalClusterOptions): LocalMember[] {
  return Array.from({ length: size }, (_, i) => {
    const clientPort = port === undefined ? (i === 0 ? 2379 : 12379 + 10_000 * i) : port + 2 * i
    const peerPort = port === undefined ? 12380 + 10_000 * i : port + 2 * i + 1
    return {
      name: `infra${i + 1}`,
      clientUrl: `http://127.0.0.1:${clientPort}`,
      peerUrl: `http://127.0.0.1:${peerPort}`,
    }
  })
}

/**
 * Checks whether a directory holds the data of a cluster with a different size or different ports.
 * Such data cannot be used, because members keep the peer URLs that they were created with.
 *
 * @returns the options that match the data, or undefined if there is no conflict.
 */
export async function findDataConflict(
  dataDir: string,
  members: readonly LocalMember[],
): Promise<LocalClusterOptions | undefined> {
  const names = listMembersWithData(dataDir)
  if (names.length === 0) return undefined
  const records = await readMembers(getDatabasePath(dataDir, names[0]!))
  const stored = records.filter(({ name }) => names.includes(name))
  if (stored.length === 0) return undefined
  const isPlanned = ({ name, peerUrls }: MemberRecord) =>
    members.some((member) => member.name === name && peerUrls.includes(member.peerUrl))
  // A member that has been removed from the cluster still has its data.
  const isKnown = ({ name }: LocalMember) =>
    names.includes(name) || records.some((record) => record.name === name)
  if (stored.every(isPlanned) && members.every(isKnown)) return undefined
  return findOptions(stored)
}

/**
 * Finds members without data in a directory where other members have data. A member that has lost
 * its data must not start: it cannot know how it voted and which entries it has acknowledged, so
 * the cluster could lose writes.
 */
export function findMembersWithoutData(dataDir: string, members: readonly LocalMember[]): string[] {
  const names = listMembersWithData(dataDir)
  if (names.length === 0) return []
  return members.map(({ name }) => name).filter((name) => !names.includes(name))
}

function listMembersWithData(dataDir: string): string[] {
  if (!existsSync(dataDir)) return []
  return readdirSync(dataDir)
    .filter((name) => /^infra\d$/.test(name) && existsSync(getDatabasePath(dataDir, name)))
    .sort()
}

function getDatabasePath(dataDir: string, name: string): string {
  return join(dataDir, name, 'member', 'db')
}

async function readMembers(databasePath: string): Promise<MemberRecord[]> {
  const database = await new LmdbDatabases().open(databasePath, TABLES)
  try {
    const onFatal = (error: Error) => {
      throw error
    }
    return new Members(new Backend({ database, clock: nodeClock, onFatal })).list()
  } finally {
    await database.close()
  }
}

/** Finds the options with which {@link createLocalMembers} created these members. */
function findOptions(stored: readonly MemberRecord[]): LocalClusterOptions {
  const [{ name, peerUrls }] = stored as [MemberRecord]
  const index = Number(name.slice('infra'.length)) - 1
  const peerPort = Number(new URL(peerUrls[0]!).port)
  const isDefault = peerPort === 12380 + 10_000 * index
  return { size: stored.length, port: isDefault ? undefined : peerPort - 1 - 2 * index }
}
