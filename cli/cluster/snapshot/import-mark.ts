/**
 * Marks the file of `import --save-snapshot` with the members that are yet to be restored from it.
 *
 * They take over from an etcd whose clients have stopped, so they repeat nothing. The mark lies
 * between the database's last page and the digest, where etcd's tools ignore it.
 */

import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { appendFile, stat, truncate } from 'node:fs/promises'
import { withFile } from '../../../client/host/files/file-system.js'
import { DIGEST_BYTES } from '../../../server/backup/backup-file.js'
import { parseInitialCluster } from '../../../server/config/initial-cluster.js'

/** Has room for 128 members. */
const MARK_BYTES = 4096

/** The flags that identify a member of a new cluster. */
interface MemberFlags {
  readonly name?: string
  readonly initialCluster?: string
}

/** Marks a backup for all members of `initialCluster` except the importing one. @throws system errors. */
export async function markForOtherMembers(path: string, flags: MemberFlags): Promise<void> {
  const others = listNames(flags).filter((name) => name !== (flags.name ?? 'default'))
  if (others.length === 0) return
  const entries = others.map((name) => hashMember({ ...flags, name }))
  await truncate(path, (await stat(path)).size - DIGEST_BYTES)
  await appendFile(path, Buffer.concat(entries, MARK_BYTES))
  const hash = createHash('sha256')
  for await (const chunk of createReadStream(path)) hash.update(chunk)
  await appendFile(path, hash.digest())
}

/** Whether `import` has saved this file for the member. @throws system errors. */
export function isMarkedFor(path: string, flags: MemberFlags): Promise<boolean> {
  return withFile(path, 'r', async (file) => {
    const position = Math.max(0, (await file.stat()).size - DIGEST_BYTES - MARK_BYTES)
    const { buffer } = await file.read(Buffer.alloc(MARK_BYTES), 0, MARK_BYTES, position)
    return buffer.includes(hashMember(flags))
  })
}

function hashMember(flags: MemberFlags): Buffer {
  const member = ['conclave import', flags.name ?? 'default', listNames(flags)]
  return createHash('sha256').update(JSON.stringify(member)).digest()
}

function listNames({ initialCluster = '' }: MemberFlags): string[] {
  return Object.keys(parseInitialCluster(initialCluster)).sort()
}
