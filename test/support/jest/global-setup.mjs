/** Sets the variables that all workers of a test run inherit, and builds the renewal thread. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeRenewalThread } from '../../../scripts/renewal-thread.mjs'

export default async function setUpRun() {
  await writeRenewalThread(join(import.meta.dirname, '../../..'))

  const { env } = process
  // See test/support/processes/environment.ts.
  if (env.NODE_EXTRA_CA_CERTS) env.REGISTRY_CA_CERTS = env.NODE_EXTRA_CA_CERTS
  delete env.NODE_EXTRA_CA_CERTS
  // If the run was started with nohup, the commands under test would ignore SIGHUP.
  delete env._

  // Test files share what they build here.
  const directory = mkdtempSync(join(tmpdir(), 'conclave-run-'))
  env.TEST_RUN_DIR = directory
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
}
