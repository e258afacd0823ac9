/** Status of members, alarms, checksums, and snapshots that etcd's own tool restores. */

import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { subject } from '../support/client/subject.js'
import { expectFailure } from '../support/outcome.js'
import { testWithTools } from '../support/skip.js'
import { run, type Tool } from '../support/tools/command-run.js'
import { findTool } from '../support/tools/find-tool.js'

const etcdctl = findTool('etcdctl', 'ETCDCTL_BIN')

subject('maintenance', (server) => {
  test('a member reports its status', async () => {
    const { maintenance } = server.client
    const status = await maintenance.status(server.endpoints[0])
    expect(status).toMatchObject({ isLearner: false, errors: [] })
    expect(status.header.memberId).toBe(status.leader)
    expect(status.dbSizeInUseBytes).toBeLessThanOrEqual(status.dbSizeBytes)
  })

  test('the checksum at a revision is not affected by later writes', async () => {
    const { kv, maintenance } = server.client
    const [endpoint] = server.endpoints
    const { revision } = await kv.put(`${server.keyPrefix}a`, '1')
    const first = await maintenance.hashKv(endpoint, { revision })
    await kv.put(`${server.keyPrefix}a`, '2')
    const again = await maintenance.hashKv(endpoint, { revision })
    const other = await maintenance.hashKv(endpoint)
    expect(again).toMatchObject({ hash: first.hash, compactRevision: first.compactRevision })
    expect(other.hash).not.toBe(first.hash)
    const error = await expectFailure(maintenance.hashKv(endpoint, { revision: 1_000_000 }))
    expect(error.code).toBe('future-revision')
  })

  test('the checksum of the database comes from a single member', async () => {
    const { maintenance } = server.client
    const { hash, header } = await maintenance.hash(server.endpoints[0])
    expect(hash).toBeGreaterThan(0)
    expect(header.memberId).not.toBe(0n)
  })

  test('a defragmented database keeps its keys', async () => {
    const { kv, maintenance } = server.client
    await kv.put(`${server.keyPrefix}a`, 'stays')
    await maintenance.defragment(server.endpoints[0]!, { timeoutMs: 20_000 })
    expect((await kv.get(`${server.keyPrefix}a`))?.text()).toBe('stays')
  })

  if (server.kind.missingFeatures.includes('downgrade'))
    test('a call that the server does not support fails with an error that names it', async () => {
      const error = await expectFailure(server.client.maintenance.validateDowngrade('3.4'))
      expect(error).toMatchObject({ code: 'unimplemented', outcomeUnknown: false })
      expect(error.message).toContain('Downgrade')
    })

  describe('a snapshot', () => {
    let directory: string
    beforeEach(() => {
      directory = mkdtempSync(join(tmpdir(), 'conclave-snapshot-'))
    })
    afterEach(() => rmSync(directory, { recursive: true, force: true }))

    testWithTools({ etcdctl }, 'can be restored by etcdctl', async () => {
      const tool: Tool = { program: etcdctl!, first: ['snapshot'] }
      const { kv, maintenance } = server.client
      let written = 0
      for (let i = 0; i < 200; i++)
        written = (await kv.put(`${server.keyPrefix}${i}`, 'x'.repeat(1_000))).revision
      const path = join(directory, 'backup.db')
      const remaining: number[] = []
      const { bytes } = await maintenance.saveSnapshot(path, {
        onProgress: ({ remainingBytes }) => remaining.push(remainingBytes),
      })
      expect(statSync(path).size).toBe(bytes)
      // The file ends with a SHA-256 checksum.
      expect(bytes % 512).toBe(32)
      expect(remaining.length).toBeGreaterThan(3)
      expect(remaining).toEqual([...remaining].sort((a, b) => b - a))
      const status = await run(tool, ['status', path, '-w', 'json'])
      const { revision, totalKey } = JSON.parse(status.stdout) as Record<string, number>
      expect(revision).toBe(written)
      expect(totalKey).toBeGreaterThanOrEqual(200)
      const restored = await run(tool, ['restore', path, '--data-dir', join(directory, 'data')])
      expect(restored).toMatchObject({ code: 0 })
      expect(readdirSync(join(directory, 'data'))).toEqual(['member'])
    })

    test('can be read in part, and the client still works afterwards', async () => {
      const { kv, maintenance } = server.client
      for await (const { receivedBytes } of maintenance.snapshot()) {
        expect(receivedBytes).toBeGreaterThan(0)
        break
      }
      await kv.put(`${server.keyPrefix}a`, '1')
    })

    test('can be aborted', async () => {
      const aborted = server.client.maintenance.snapshot({ signal: AbortSignal.abort() })
      expect((await expectFailure(aborted.next())).code).toBe('cancelled')
    })
  })
})

/** A value so large that only a few fit into the database. */
const LARGE = Buffer.alloc(64 * 1024, 7)
/** Number of puts, more than fit into the database. */
const LARGE_MAX = 200

subject(
  'a full database',
  (server) => {
    test('raises an alarm that can be disarmed, and accepts writes once space has been freed', async () => {
      const { kv, maintenance } = server.client
      const fill = async () => {
        for (let i = 0; i < LARGE_MAX; i++) await kv.put(`${server.keyPrefix}${i}`, LARGE)
      }
      expect(await expectFailure(fill())).toMatchObject({ code: 'no-space' })
      const { leader } = await maintenance.status()
      expect(await maintenance.alarms()).toEqual([{ memberId: leader, kind: 'no-space' }])
      // Before space is freed, because conclave then disarms the alarm by itself.
      expect(await maintenance.disarm()).toEqual([{ memberId: leader, kind: 'no-space' }])
      expect(await maintenance.alarms()).toEqual([])
      const { revision } = await kv.delete({ prefix: server.keyPrefix })
      await kv.compact(revision, { physical: true })
      await maintenance.defragment(server.endpoints[0]!)
      await kv.put(`${server.keyPrefix}small`, 'fits')
    })
  },
  { flags: ['--quota-backend-bytes=4000000'] },
)
