/** All fuzz targets. */

import { backupTarget } from './backup-target.js'
import { cliTarget } from './cli-target.js'
import { codecTarget } from './codec-target.js'
import { connectionTarget } from './connection-target.js'
import { hpackTarget } from './hpack-target.js'
import { http2Target } from './http2-target.js'
import { jsonTarget } from './json-target.js'
import { peerTarget } from './peer-target.js'
import { snapshotTarget } from './snapshot-target.js'
import type { FuzzTarget } from './target.js'
import { walTarget } from './wal-target.js'

/** The targets, in the order in which they run. */
export const targets: readonly FuzzTarget[] = [
  codecTarget,
  walTarget,
  snapshotTarget,
  backupTarget,
  cliTarget,
  hpackTarget,
  connectionTarget,
  http2Target,
  peerTarget,
  jsonTarget,
]
