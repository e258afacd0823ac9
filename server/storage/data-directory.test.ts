/** Data directories: layout, durability, locking and errors. */

import { expect, test } from '@jest/globals'
import { FaultDisk } from '../../test/support/disk/fault-disk.js'
import { DataDirectory } from './data-directory.js'

test('the created directories survive a power failure', async () => {
  for (let seed = 1; seed <= 50; seed++) {
    const disk = new FaultDisk({ seed })
    const directory = await DataDirectory.open(disk.mount(), '/var/lib/member1')
    expect(directory).toMatchObject({
      path: '/var/lib/member1',
      walDirectory: '/var/lib/member1/member/log',
      snapshotDirectory: '/var/lib/member1/member/snapshots',
      databasePath: '/var/lib/member1/member/db',
    })
    disk.crash()
    expect(await disk.mount().list('/var/lib/member1/member')).toEqual(['log', 'snapshots'])
  }
})

test('a directory created by the first release keeps its layout', async () => {
  const disk = new FaultDisk().mount()
  await disk.makeDirectory('/data/member/wal')
  const directory = await DataDirectory.open(disk, '/data')
  expect(directory).toMatchObject({
    walDirectory: '/data/member/wal',
    snapshotDirectory: '/data/member/snap',
  })
  expect(await disk.list('/data/member')).toEqual(['snap', 'wal'])
})

test('the error for a directory in use names the process that uses it', async () => {
  const disk = new FaultDisk().mount()
  const directory = await DataDirectory.open(disk, '/data')
  const second = DataDirectory.open(disk, '/data')
  await expect(second).rejects.toMatchObject({ name: 'DataDirectoryError', code: 'ELOCKED' })
  await expect(second).rejects.toThrow(
    /^The data directory \/data is in use \(.*process 0.*\)\. Stop that process, or choose another directory\.$/,
  )
  await directory.close()
  await directory.close()
  await (await DataDirectory.open(disk, '/data')).close()
})

test('if opening fails, the error says why and the lock is released', async () => {
  const faultDisk = new FaultDisk()
  const disk = faultDisk.mount()
  await (await disk.open('/data', 'create')).close()
  await expect(DataDirectory.open(disk, '/data')).rejects.toThrow('a file is in its place')
  faultDisk.faults = ({ path, operation }) =>
    operation === 'makeDirectory' && path.endsWith('log') ? 'ENOSPC' : undefined
  await expect(DataDirectory.open(disk, '/other')).rejects.toThrow(
    'cannot be written because the disk is full',
  )
  faultDisk.faults = () => undefined
  const taken = Object.assign(new Error('port in use'), { code: 'EADDRINUSE' })
  const onLocked = () => Promise.reject(taken)
  await expect(DataDirectory.open(disk, '/other', onLocked)).rejects.toBe(taken)
  await (await DataDirectory.open(disk, '/other')).close()
})
