/** The programs of etcd 3.7, which conclave follows. Debian has only those of 3.4. */

import { join } from 'node:path'
import { describeWithTools } from '../skip.js'

const directory = process.env['ETCD37_DIR']
const find = (name: string) => join(directory ?? 'ETCD37_DIR is not set', name)

/** Paths of the programs in the directory that `ETCD37_DIR` names. */
export const currentEtcd = {
  etcd: find('etcd'),
  etcdctl: find('etcdctl'),
  etcdutl: find('etcdutl'),
}

/** Returns the path of the server, or undefined without `ETCD37_DIR`. */
export function findCurrentEtcd(): string | undefined {
  return directory === undefined ? undefined : currentEtcd.etcd
}

/** Groups tests that need these programs. Without `ETCD37_DIR` they are skipped. */
export function describeWithCurrentEtcd(title: string, declare: () => void): void {
  describeWithTools({ ETCD37_DIR: directory }, title, declare)
}
