/**
 * Finds the process that opened a loopback connection. Linux only.
 *
 *     /proc/net/tcp       local and remote address of every connection, and its inode
 *     /proc/<pid>/fd/*    the inodes that a process has open, as `socket:[<inode>]`
 */

import { readFileSync } from 'node:fs'
import { readdir, readlink } from 'node:fs/promises'

const LOCAL = 1
const REMOTE = 2
const INODE = 9

/**
 * Returns the name of the process that has opened the connection from `port` to `toPort`, or
 * undefined if none of them has. @param processes process ids by name.
 */
export async function findSocketOwner(
  port: number,
  toPort: number,
  processes: ReadonlyMap<string, number>,
): Promise<string | undefined> {
  const inode = findInode(port, toPort)
  if (inode === undefined) return undefined
  for (const [name, pid] of processes)
    if ((await listSockets(pid)).includes(`socket:[${inode}]`)) return name
  return undefined
}

/**
 * An asynchronous read would take a turn of the event loop for every 4 KiB. On a busy machine with
 * many sockets, that is longer than a member waits for a connection.
 */
function findInode(port: number, toPort: number): string | undefined {
  const rows = readFileSync('/proc/net/tcp', 'utf8').split('\n').slice(1)
  const columns = rows.map((row) => row.trim().split(/\s+/))
  return columns.find(
    (column) => parsePort(column[LOCAL]) === port && parsePort(column[REMOTE]) === toPort,
  )?.[INODE]
}

/** `0100007F:1F90`: address and port in hexadecimal. */
function parsePort(address: string | undefined): number {
  return Number.parseInt(address?.split(':')[1] ?? '', 16)
}

async function listSockets(pid: number): Promise<string[]> {
  const directory = `/proc/${pid}/fd`
  try {
    const names = await readdir(directory)
    return await Promise.all(names.map((name) => readlink(`${directory}/${name}`).catch(() => '')))
  } catch {
    // The process has exited.
    return []
  }
}
