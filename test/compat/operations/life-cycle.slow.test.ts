/**
 * etcdctl operates a cluster of our processes from its first member to its recovery from a backup.
 * Each test continues with the cluster of the previous one. A checked load runs until the restore.
 */

import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { connect } from '../../../client/index.js'
import { AlarmAction, AlarmType } from '../../../client/wire/generated/rpc.js'
import { Maintenance } from '../../../client/wire/methods.js'
import { CheckedLoad } from '../../support/processes/checked-load.js'
import {
  COMMAND,
  ProcessCluster,
  type ProcessMember,
  waitFor,
} from '../../support/processes/process-cluster.js'
import { describeWithTools } from '../../support/skip.js'
import { run } from '../../support/tools/command-run.js'
import { findTool } from '../../support/tools/find-tool.js'
import { Operator } from './operator.js'

jest.setTimeout(120_000)

const etcdctl = findTool('etcdctl', 'ETCDCTL_BIN')

/** Runs our command, for what etcdctl 3.4 cannot do. */
async function conclave(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run({ program: process.execPath, first: [COMMAND] }, args)
  if (code !== 0) throw new Error(`conclave ${args.join(' ')} failed: ${stderr}`)
  return stdout
}

describeWithTools({ etcdctl }, 'a cluster under load', () => {
  let cluster: ProcessCluster
  let operator: Operator
  let load: CheckedLoad
  let m1: ProcessMember, m2: ProcessMember, m3: ProcessMember, m4: ProcessMember
  let backup: { path: string; kvs: { lease?: number }[] }

  beforeAll(async () => {
    cluster = await ProcessCluster.start(1)
    m1 = cluster.members[0]!
    m2 = await cluster.prepareMember()
    m3 = await cluster.prepareMember()
    m4 = await cluster.prepareMember()
    operator = new Operator(etcdctl ?? 'etcdctl', [m1])
    load = new CheckedLoad(cluster.endpoints)
  })
  afterAll(async () => {
    await load?.close()
    await cluster?.stop()
  })

  /** Defines a test after which the cluster must still acknowledge writes. */
  const step = (name: string, operate: () => Promise<void>) =>
    test(name, async () => {
      await operate()
      await load.waitForWrites()
    })

  async function readAll(member: ProcessMember, revision = 0) {
    const args = ['get', '', '--prefix', `--rev=${revision}`, '--write-out=json']
    return (JSON.parse(await operator.run(args, [member])) as Pick<typeof backup, 'kvs'>).kvs
  }

  step('grows to two members', async () => {
    await load.waitForWrites()
    await operator.add(m2)
    await operator.waitForVoters(m1, m2)
  })

  step('gets a learner', async () => {
    await operator.add(m3, '--learner')
    await waitFor('the learner', async () => (await m3.status())?.isLearner === true)
    expect((await operator.attempt(['move-leader', await operator.findId(m3)])).stderr).toContain(
      'bad leader transferee',
    )
  })

  step('promotes the learner', async () => {
    expect(await operator.run(['member', 'promote', await operator.findId(m3)])).toContain(
      'promoted',
    )
    await operator.waitForVoters(m1, m2, m3)
  })

  step('replaces its first member after a crash', async () => {
    await m1.end('SIGKILL')
    await cluster.leader()
    await operator.remove(m1)
    await operator.add(m4)
    await operator.waitForVoters(m2, m3, m4)
  })

  step('moves the leader', async () => {
    await operator.run(['move-leader', await operator.findId(m4)])
    expect((await cluster.leader()).name).toBe(m4.name)
  })

  step('is compacted', async () => {
    const revision = load.allowCompaction()
    expect(await operator.run(['compaction', '--physical', `${revision}`])).toBe(
      `compacted revision ${revision}\n`,
    )
    await expect(readAll(m2, revision - 1)).rejects.toThrow('has been compacted')
  })

  step('is defragmented', async () => {
    const output = await operator.run(['defrag', '--cluster'])
    expect(output.match(/Finished defragmenting/g)).toHaveLength(3)
  })

  step('refuses writes until an alarm is disarmed', async () => {
    // etcdctl cannot raise an alarm.
    const client = connect({ endpoints: m2.endpoint })
    const alarm = {
      action: AlarmAction.ACTIVATE,
      memberID: await m2.id(),
      alarm: AlarmType.NOSPACE,
    }
    await client.rpc(Maintenance.alarm, alarm).finally(() => client.close())
    expect(await operator.run(['alarm', 'list'])).toContain('alarm:NOSPACE')
    await expect(operator.run(['put', 'k', 'v'])).rejects.toThrow('database space exceeded')
    await operator.run(['alarm', 'disarm'])
    expect(await operator.run(['alarm', 'list'])).toBe('')
  })

  step('enables and cancels a downgrade', async () => {
    const downgrade = (...args: string[]) =>
      conclave(`--endpoints=${m2.endpoint}`, 'downgrade', ...args)
    const readVersions = async () => (await fetch(`${m2.endpoint}/version`)).json()
    expect(await downgrade('enable', '3.6')).toBe('Downgrade enable success, cluster version 3.7\n')
    expect(await readVersions()).toMatchObject({ etcdcluster: '3.6.0', storage: '3.6.0' })
    expect(JSON.parse(await downgrade('cancel', '-w', 'json'))).toMatchObject({ version: '3.6' })
    expect(await readVersions()).toMatchObject({ etcdcluster: '3.7.0', storage: '3.7.0' })
  })

  step('is saved to a snapshot', async () => {
    const path = join(dirname(m2.dataDir), 'backup.db')
    const before = (await m2.status())!.header!.revision
    await operator.run(['snapshot', 'save', path], [m2])
    const status = await conclave('snapshot', 'status', path, '--write-out=json')
    const { revision } = JSON.parse(status) as { revision: number }
    expect(revision).toBeGreaterThanOrEqual(before)
    backup = { path, kvs: await readAll(m3, revision) }
    expect(backup.kvs).not.toHaveLength(0)
  })

  step('shrinks by its leader', async () => {
    await operator.remove(m4)
    expect(m4.exitCode).toBe(0)
    await operator.waitForVoters(m2, m3)
  })

  // Each of two members has all acknowledged writes, so the checkers must find no loss.
  step('is forced to continue with one member after a crash of both', async () => {
    await Promise.all([m2.end('SIGKILL'), m3.end('SIGKILL')])
    m2.start({ flags: ['--force-new-cluster'] })
    await cluster.leader()
    operator.voters = [m2]
    await operator.waitForVoters(m2)
  })

  step('grows again with a learner that is promoted automatically', async () => {
    await m2.end('SIGTERM')
    m2.start({ flags: ['--auto-promote-learners'] })
    await cluster.leader()
    await rm(m3.dataDir, { recursive: true })
    await operator.add(m3, '--learner')
    await operator.waitForVoters(m2, m3)
  })

  test('has given its clients a correct history', async () => {
    expect(await load.check(operator.voters)).toEqual([])
  })

  test('is restored into three members', async () => {
    await load.close()
    await Promise.all(cluster.members.map((member) => member.end('SIGKILL')))
    const members = [m1, m2, m3]
    const initialCluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()
    const ranUntil = `--ran-until=${new Date().toISOString()}`
    for (const { name, dataDir, peerUrl } of members) {
      await rm(dataDir, { recursive: true })
      await conclave(
        ...['snapshot', 'restore', backup.path, `--name=${name}`, `--data-dir=${dataDir}`],
        ...[`--initial-cluster=${initialCluster}`, `--initial-advertise-peer-urls=${peerUrl}`],
        ranUntil,
      )
    }
    for (const member of members) member.start()
    await cluster.leader()
    await operator.waitForVoters(...members)
    // The load's leases expire, and the restore has compacted the history.
    const withoutLeased = (kvs: typeof backup.kvs) => kvs.filter(({ lease }) => !lease)
    for (const member of members)
      expect(withoutLeased(await readAll(member))).toEqual(withoutLeased(backup.kvs))
    expect(await operator.run(['put', 'restored', 'yes'], [m1])).toBe('OK\n')
    for (const member of members) {
      expect(await operator.run(['get', 'restored'], [member])).toBe('restored\nyes\n')
    }
  })
})
