/**
 * `authority/issued.txt`: a line for each certificate, with its serial number, key and holder. With
 * it, a key can be revoked after its subfolder is gone. Lines are only appended, so commands that
 * run at the same time lose none.
 */

import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { syncDirectory, syncFile, withFile } from '../../../client/host/files/file-system.js'
import type { CertificateId } from '../../../server/host/tls/revocation-list.js'
import type { ClusterFolder } from './cluster-folder.js'
import { findCertificate, listHolders, readId } from './holders.js'

/** A certificate that the authority has signed. */
export interface Issued extends CertificateId {
  readonly holder: string
}

const toPath = (folder: ClusterFolder) => join(folder.path, 'authority', 'issued.txt')
const toLine = ({ serial, keyPrefix, holder }: Issued) => `${serial} ${keyPrefix} ${holder}\n`

/** Returns the recorded certificates. Version 0.3 recorded none. @throws system errors. */
export function readIssued(folder: ClusterFolder): Issued[] {
  const text = existsSync(toPath(folder)) ? readFileSync(toPath(folder), 'utf8') : ''
  return [...text.matchAll(/^([\da-f]+) ([\da-f]+) (.+)$/gm)].map(
    ([, serial, keyPrefix, holder]) => ({
      serial: serial!,
      keyPrefix: keyPrefix!,
      holder: holder!,
    }),
  )
}

/** Records the current certificates of these holders; by default, of all. @throws system errors. */
export async function recordIssued(
  folder: ClusterFolder,
  holders: readonly string[] = listHolders(folder),
): Promise<void> {
  const recorded = new Set(readIssued(folder).map(toLine))
  const lines = holders
    .flatMap((holder) => {
      const cert = findCertificate(folder, holder)
      return cert === undefined ? [] : toLine({ ...readId(cert), holder })
    })
    .filter((line) => !recorded.has(line))
  if (lines.length === 0) return
  await withFile(toPath(folder), 'a', async (file) => {
    // The empty line ends one that a full disk or an editor has left open.
    await file.appendFile(`\n${lines.join('')}`)
    await syncFile(file)
  })
  await syncDirectory(dirname(toPath(folder)))
}
